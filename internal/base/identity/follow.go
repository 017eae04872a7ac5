package identity

import (
	"fmt"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/advice"
)

// Followed is the roster of this host as it is now, for what runs for long.
// Load may be called by anybody, Look by one at a time.
type Followed struct {
	from   Source
	host   string
	key    *Key
	roster atomic.Pointer[Roster]
	files  [3]fileState // as last looked at
	err    error        // why it was not taken up
}

// fileState tells a changed file from the one before. The time of the last write does
// not: some tools give all files the same, and a replaced key has the size of the old one.
type fileState struct {
	device, inode uint64
	size          int64
	changed       unix.Timespec // set by the kernel alone
}

func stateOf(path string) fileState {
	var s unix.Stat_t
	if err := unix.Stat(path, &s); err != nil {
		return fileState{}
	}
	return fileState{s.Dev, s.Ino, s.Size, s.Ctim}
}

// Follow reads who belongs to the fleet. This host has to be among them with its key.
func Follow(from Source, host string, key *Key) (*Followed, error) {
	f := &Followed{from: from, host: host, key: key}
	return f, f.read()
}

func (s Source) states() [3]fileState {
	return [3]fileState{stateOf(s.Roster), stateOf(s.List), stateOf(s.Authority)}
}

// Load gives the roster that was taken up last.
func (f *Followed) Load() *Roster { return f.roster.Load() }

// Look takes the roster up if a file of it changed, and says whether it did. A bad one is an
// error at each look until it is mended, and the roster from before it stays.
func (f *Followed) Look() (taken bool, err error) {
	if f.from.states() == f.files {
		return false, f.err
	}
	if f.err = f.read(); f.err != nil {
		f.err = fmt.Errorf("%w (the previous host list stays)", f.err)
	}
	return f.err == nil, f.err
}

func (f *Followed) read() error {
	f.files = f.from.states()
	if err := f.from.Listed(f.host, f.key); err != nil {
		return err
	}
	path := f.from.Path()
	roster, err := f.from.Load()
	if err != nil {
		return err
	}
	self, ok := roster.ByName(f.host)
	if !ok {
		return advice.Errorf("identity: %s: this host, %s, is not in it: add its entry, as '%s' prints it",
			path, f.host, advice.Run("suffrage identity show"))
	}
	if self.Fingerprint != f.key.Fingerprint() {
		return fmt.Errorf("identity: %s: this host, %s, has the key %s, its entry has %s: correct it in the host list of every host", path, f.host, f.key.Fingerprint(), self.Fingerprint)
	}
	if before := f.roster.Load(); before != nil {
		if old, _ := before.ByName(f.host); old.Address != self.Address {
			return fmt.Errorf("identity: %s: the address of this host, %s, changed from %s to %s: a host keeps its mesh address; start Suffrage's services here again if it is meant", path, f.host, old.Address, self.Address)
		}
	}
	f.roster.Store(roster)
	return nil
}
