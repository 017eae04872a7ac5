package snapshots

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"
)

// bboltAccepts reports whether bbolt's own check passes. Call it only for a sound tree.
func bboltAccepts(path string) bool { return view(path, checkFreelist) == nil }

// etcd computes the checksum from what is on its disk, so a snapshot can have a good one and bad pages.
func TestTreeCheckIsAsStrictAsBbolts(t *testing.T) {
	good, dir, refused := bare(oldSnapshot(t)), t.TempDir(), 0
	if must(readHeader(good)).hasFreelist {
		t.Fatal("with a list of free pages, Verify asks bbolt anyway")
	}
	for page := 2 * 4096; page < len(good); page += 4096 {
		for at := range pageHeader + 2*elementSize {
			damaged := slices.Clone(good)
			damaged[page+at] ^= 1 << (at % 3)
			path := write(t, dir, "x", hashed(damaged))
			switch _, err := Verify(t.Context(), path); {
			case errors.Is(err, ErrBad):
				refused++
			case err != nil || !bboltAccepts(path):
				t.Errorf("byte %d of page %d is changed, and Verify returns %v", at, page/4096, err)
			}
		}
	}
	if refused == 0 {
		t.Error("it refused nothing")
	}
}

func TestListOfFreePagesIsChecked(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	check(t, os.WriteFile(path, bare(oldSnapshot(t)), 0o600))
	check(t, must(bolt.Open(path, 0o600, nil)).Close()) // which stores the list
	data := must(os.ReadFile(path))
	must(Verify(t.Context(), path))

	const freelistPage = 0x10
	for page := 2 * 4096; page < len(data); page += 4096 {
		if native.Uint16(data[page+8:]) == freelistPage {
			native.PutUint64(data[page+pageHeader:], must(readHeader(data)).root)
		}
	}
	if _, err := Verify(t.Context(), write(t, t.TempDir(), "x", hashed(data))); !errors.Is(err, ErrBad) ||
		!strings.Contains(err.Error(), "inconsistent") {
		t.Errorf("the root is listed as free: %v", err)
	}
}
