package identity_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/identity"
)

// A replaced key is taken up though size and time of the file are as before:
// fingerprints have one length, and some tools give every file the same time.
func TestFollowSeesAReplacedKey(t *testing.T) {
	key := newKey(t)
	self := hostN(1)
	self.Fingerprint = key.Fingerprint()
	put := func(path string, i int) {
		t.Helper()
		peer := hostN(2)
		peer.Fingerprint = printOf(i)
		write(t, path, []byte("hosts:\n"+self.Entry()+peer.Entry()), 0o644)
		if err := os.Chtimes(path, time.Unix(1, 0), time.Unix(1, 0)); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "roster.yaml")
	put(path, 2)
	f, err := identity.Follow(identity.Source{Roster: path}, self.Name, key)
	if err != nil {
		t.Fatal(err)
	}
	look := func(how string, i int) {
		t.Helper()
		taken, err := f.Look()
		if h, _ := f.Load().ByName("h2"); !taken || err != nil || h.Fingerprint != printOf(i) {
			t.Errorf("%s: taken up: %v, %v", how, taken, err)
		}
		if taken, err := f.Look(); taken || err != nil {
			t.Errorf("%s: taken up again: %v, %v", how, taken, err)
		}
	}

	put(path+".new", 3)
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
	look("another file in its place", 3)

	changed := func() unix.Timespec {
		var s unix.Stat_t
		if err := unix.Stat(path, &s); err != nil {
			t.Fatal(err)
		}
		return s.Ctim
	}
	for before := changed(); changed() == before; { // the kernel's clock for it has steps of some ms
		put(path, 4)
	}
	look("written in place", 4)
}
