package backupfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"suffrage/internal/base/durable"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/machine"
	"suffrage/internal/rules/distro"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestBundleAppearsWholeOrNotAtAll(t *testing.T) {
	path := filepath.Join(t.TempDir(), "fleet.age")
	write := func(text string, err error) error {
		return writeAtomically(path, func(w io.Writer) error {
			if _, failed := io.WriteString(w, text); failed != nil || durable.Exists(path) && text != "second" {
				t.Errorf("it has its name before it is complete: %v", failed)
			}
			return err
		})
	}
	if write("half", io.ErrShortWrite) == nil || durable.Exists(path) || durable.Exists(path+".partial") {
		t.Error("a failed write left a file")
	}
	must(t, os.WriteFile(path+".partial", []byte("what a killed run left"), 0o600), write("whole", nil))
	err := write("second", nil)
	if got, _ := os.ReadFile(path); string(got) != "whole" || err == nil {
		t.Errorf("the file has %q; the second write: %v", got, err)
	}
}

func TestForeignEtcdGetsNoBackupKey(t *testing.T) {
	s := settings.Settings{Flavour: distro.External.Name, Dir: t.TempDir()}
	_, public, _ := bundle.NewKey()
	_, keyErr := ChangeRecipients(s, []string{public}, nil)
	_, backupErr := BackUpNow(t.Context(), s)
	if want := s.Distro().ErrNoMember; !errors.Is(keyErr, want) || !errors.Is(backupErr, want) || durable.Exists(recipientsFile(s)) {
		t.Errorf("a new key: %v; a backup: %v", keyErr, backupErr)
	}
}

func TestOwnerChangesInheritedKeys(t *testing.T) {
	s := settings.Default()
	s.Dir, s.Data = t.TempDir(), t.TempDir()
	_, inherited, err := bundle.NewKey()
	must(t, err)
	_, added, err := bundle.NewKey()
	kept := machine.InheritFiles(s).Kept
	must(t, err, os.Mkdir(kept, 0o755), bundle.Recipients{inherited}.Save(filepath.Join(kept, "inherited-backup-recipients")))
	for _, step := range []struct{ add, remove, want []string }{
		{want: []string{inherited}},
		{add: []string{added}, want: []string{inherited, added}},
		{remove: []string{inherited, added}},
		{}, // the inherited key does not come back
	} {
		got, err := ChangeRecipients(s, step.add, step.remove)
		must(t, err)
		used, err := bundle.LoadRecipients(recipientsFile(s))
		if slices.Sort(step.want); err != nil || !slices.Equal(got, step.want) || !slices.Equal(used, step.want) {
			t.Fatalf("%+v: it lists %v, and bundles are for %v, %v", step, got, used, err)
		}
	}
}
