package setup

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"suffrage/internal/bundle"
	"suffrage/internal/settings"
)

func TestOwnerChangesInheritedKeys(t *testing.T) {
	s := settings.Default()
	s.Dir, s.Data = t.TempDir(), t.TempDir()
	_, inherited, err := bundle.NewKey()
	must(t, err)
	_, added, err := bundle.NewKey()
	kept := InheritFiles(s).Kept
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
