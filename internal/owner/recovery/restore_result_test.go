package recovery

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/datastore/bundle"
	"suffrage/internal/owner/unfinished"
	"suffrage/snapshots"
)

func TestRestoreSaysWhatIsMissing(t *testing.T) {
	f := &lostFleet{t: t}
	r := f.restorer(f.newHost(""), "")
	r.state = unfinished.Restore{Maintained: []string{"h2", "h4"}, Bundle: &bundle.Content{Files: map[string][]byte{bundle.K3sToken: []byte("old")}}}
	said := r.describeResult(nil)
	for _, want := range []string{"sudo suffrage config set --local notify -", r.Config + ".from-bundle", filepath.Join(r.s.Dir, "k3s-token.from-bundle"), "kubectl uncordon h2 h4"} {
		if !strings.Contains(said, "\n  "+want+"\n") {
			t.Errorf("no line %q in:\n%s", want, said)
		}
	}

	// A survivor keeps its URLs and its settings.
	must(t, os.WriteFile(filepath.Join(r.s.Dir, "secrets.yaml"), []byte("notify: ['ntfy://ntfy.example/topic']\n"), 0o600))
	r.state = unfinished.Restore{}
	var missing strings.Builder
	if r.describeMissing(&missing); missing.Len() > 0 {
		t.Errorf("a survivor lacks nothing, and reads:\n%s", &missing)
	}
}

func TestPreviewWarnsOfTheProof(t *testing.T) {
	f := newLostFleet(t, "etcd")
	for path, inFleet := range map[string]bool{f.newSurvivor(): true, f.newHost(""): false} {
		preview := f.restorer(path, f.bundle).describePlan(t.Context(), snapshots.Facts{})
		if strings.Contains(preview, "keeps a proof") != inFleet {
			t.Errorf("in a fleet %t:\n%s", inFleet, preview)
		}
	}
}
