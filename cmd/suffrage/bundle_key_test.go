package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"suffrage/internal/base/durable"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/fleet/settings"
)

func TestKeyRemovalPointsToOtherHosts(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "suffrage.yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, "{host: h1, dir: %q, data: %[1]q}", dir), 0o600); err != nil {
		t.Fatal(err)
	}
	_, old, _ := bundle.NewKey()
	_, next, _ := bundle.NewKey()
	var out, errs strings.Builder
	root := newRoot()
	root.SetArgs([]string{"snapshot", "key", "--add", next, "--remove", old, "--config", path})
	root.SetOut(&out)
	root.SetErr(&errs)
	if err := (bundle.Recipients{old}).Save(filepath.Join(dir, "backup-recipients")); err != nil {
		t.Fatal(err)
	}
	switch err := root.Execute(); {
	case os.Geteuid() != 0:
		if !strings.Contains(fmt.Sprint(err), "only root") {
			t.Errorf("without root: %v", err)
		}
	case err != nil || out.String() != next+"\n" || !strings.Contains(errs.String(), "Remove the key on the other hosts too"):
		t.Errorf("%v; stdout has %q, and stderr %q", err, &out, &errs)
	}
}

// keyFile is the file that the shell has opened for a new key.
type keyFile struct {
	*os.File
	onSync func() error
}

func (f keyFile) Sync() error { return f.onSync() }

func TestNewKeyIsOnTheDiskBeforeItIsUsed(t *testing.T) {
	for name, c := range map[string]struct {
		flag    int
		syncErr error
		isUsed  bool
	}{
		"a sound disk":    {flag: os.O_WRONLY, isUsed: true},
		"the write fails": {flag: os.O_RDONLY},
		"the sync fails":  {flag: os.O_WRONLY, syncErr: syscall.EIO},
	} {
		t.Run(name, func(t *testing.T) {
			s := settings.Default()
			s.Dir, s.Data = t.TempDir(), t.TempDir()
			isUsed := func() bool { return durable.Exists(filepath.Join(s.Dir, "backup-recipients")) }
			file, err := os.OpenFile(filepath.Join(t.TempDir(), "backup.key"), c.flag|os.O_CREATE, 0o600)
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close() //nolint:errcheck // the test has read it

			synced := ""
			onSync := func() error {
				if isUsed() {
					t.Error("the public key is stored before the private one")
				}
				text, err := os.ReadFile(file.Name())
				synced = string(text)
				return cmp.Or(err, c.syncErr)
			}
			root := newRoot()
			root.SetOut(&safeWriter{Writer: keyFile{file, onSync}})
			root.SetErr(io.Discard)

			err = addNewKey(root, s, nil, nil)
			if isUsed() != c.isUsed || (err == nil) != c.isUsed {
				t.Errorf("the key is used: %t, want %t: %v", isUsed(), c.isUsed, err)
			}
			if c.isUsed && !strings.Contains(synced, "AGE-SECRET-KEY-") {
				t.Errorf("the file had %q when it was synced", synced)
			}
		})
	}
}
