package identity

import (
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
)

// Source is where a host reads who belongs to the fleet: the signed list, or the roster while there
// is no list.
type Source struct {
	// Roster is the file that a person writes.
	Roster string
	// List is the signed list. The agent replaces it, so it is in the data directory. Empty: this host
	// takes no lists.
	List string
	// Authority is ca.crt, whose keys sign lists.
	Authority string
}

// accepting is held while a list is compared with the one on disk and replaces it.
var accepting sync.Mutex

// Path is the file that counts now, for messages.
func (s Source) Path() string {
	if s.List != "" {
		if _, err := os.Lstat(s.List); !errors.Is(err, fs.ErrNotExist) {
			return s.List
		}
	}
	return s.Roster
}

// Load reads who belongs to the fleet.
func (s Source) Load() (*Roster, error) {
	l, err := s.LoadList()
	if errors.Is(err, fs.ErrNotExist) {
		return LoadRoster(s.Roster)
	}
	if err != nil {
		return nil, err
	}
	return l.Roster(), nil
}

// LoadList reads the signed list. The error is fs.ErrNotExist where there is none.
func (s Source) LoadList() (*List, error) {
	if s.List == "" {
		return nil, fs.ErrNotExist
	}
	text, err := readBoundedFile(s.List, MaxList)
	if err != nil {
		return nil, fmt.Errorf("identity: read the signed list of hosts: %w", err)
	}
	return s.parse(s.List, text, parseListOrSuccessor)
}

const offeredList = "the list that was offered"

// Parse reads a list that a CA of ca.crt signed. Unlike Accept it follows no handovers, because a CA that was
// replaced must not continue the lists of its successor.
func (s Source) Parse(text []byte) (*List, error) { return s.parse(offeredList, text, ParseList) }

func (s Source) parse(name string, text []byte, verify func([]byte, []ed25519.PublicKey) (*List, error)) (*List, error) {
	ca, err := readPEMFile(s.Authority)
	if errors.Is(err, fs.ErrNotExist) { // a list that cannot be checked is an error, and not a missing list
		return nil, fmt.Errorf("identity: check the signed list of hosts: there is no %s: copy it from another host", s.Authority)
	}
	if err != nil {
		return nil, fmt.Errorf("identity: check the signed list of hosts: %w", err)
	}
	l, err := verify(text, authorityKeys(ca))
	if err != nil {
		return nil, fmt.Errorf("%s: %w: copy the file from another host", name, err)
	}
	return l, nil
}

// Takes reports whether this host can check signed lists.
func (s Source) Takes() bool {
	ca, err := readPEMFile(s.Authority)
	return err == nil && s.List != "" && len(authorityKeys(ca)) > 0
}

// ErrRemoved means that this host was taken out of its fleet.
var ErrRemoved = errors.New("identity: this host was taken out of the fleet")

// Accept keeps a list if its signature is valid and its number is higher than that of the list on disk. An
// older or equal list is no error. The signer may be a successor of the CA in ca.crt, and the list then has the new ca.crt.
func (s Source) Accept(text []byte) (taken bool, err error) {
	accepting.Lock()
	defer accepting.Unlock()
	l, err := s.parse(offeredList, text, parseListOrSuccessor)
	if err != nil {
		return false, err
	}
	old, err := s.LoadList()
	if err == nil && old.Number >= l.Number {
		return false, nil
	}
	return true, s.Write(l)
}

// Write replaces the list on disk. It appears whole, or not at all.
func (s Source) Write(l *List) error {
	err := durable.MkdirPublic(filepath.Dir(s.List))
	if err == nil {
		err = durable.WriteFile(s.List, l.Text(), 0o644)
	}
	if err != nil {
		return fmt.Errorf("identity: keep list %d of the fleet's hosts: %w", l.Number, err)
	}
	return nil
}

// Listed gives ErrRemoved where the signed list does not have this host with its key.
func (s Source) Listed(host string, key *Key) error {
	l, err := s.LoadList()
	if err != nil {
		return nil // no list, or one that Load complains about
	}
	if self, ok := l.Roster().ByName(host); !ok || self.Fingerprint != key.Fingerprint() {
		return advice.Errorf("%w: list %d does not have %s with its key: to clean up use '%s'; to bring the host back run '%s' on a voter",
			ErrRemoved, l.Number, host, advice.Sudo("suffrage leave"), advice.Sudo("suffrage host invite").There())
	}
	return nil
}

// WasRemoved reports whether a host that was taken out is at the other end of a connection.
func (s Source) WasRemoved(state tls.ConnectionState) bool {
	got, err := peerKey(state)
	if err != nil {
		return false
	}
	l, err := s.LoadList()
	return err == nil && slices.Contains(l.Removed, got)
}

// IsAuthority reports whether the fleet's authority is at the other end of a connection.
func (s Source) IsAuthority(state tls.ConnectionState) bool {
	got, err := peerKey(state)
	return err == nil && s.Signs(got)
}

// Signs reports whether a key is that of the fleet's authority.
func (s Source) Signs(got Fingerprint) bool {
	ca, err := readPEMFile(s.Authority)
	if err != nil {
		return false
	}
	for _, key := range authorityKeys(ca) {
		if f, err := FingerprintOf(key); err == nil && f == got {
			return true
		}
	}
	return false
}
