package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/bundle"
	"suffrage/membership"
)

func TestDescribeMode(t *testing.T) {
	paused := &membership.Say{Value: true, By: "anna"}
	for _, tt := range []struct {
		policy     membership.Policy
		says, next string
	}{
		{membership.Policy{Mode: membership.DryRun}, "is dry-run", "mode active"},
		{membership.Policy{Mode: membership.LeadOnly}, "is lead", "mode active"},
		{membership.Policy{Mode: membership.Active}, "moves votes and etcd's leader by itself", "mode dry-run"},
		{membership.Policy{Mode: membership.Active, Paused: paused}, "paused by anna", "resume"},
		{membership.Policy{Mode: membership.Active, Paused: &membership.Say{By: "anna"}}, "is ACTIVE", "mode dry-run"},
		{membership.Policy{Mode: membership.UnknownMode}, "could not be read", "mode"},
	} {
		if got := describeMode(tt.policy); !strings.Contains(got, tt.says) || !strings.HasSuffix(got, ": sudo suffrage "+tt.next) {
			t.Errorf("want %q and %q in:\n%s", tt.says, tt.next, got)
		}
	}
}

func TestRestoreSaysWhatIsMissing(t *testing.T) {
	f := &lostFleet{t: t}
	r := f.restorer(f.newHost(""), "")
	r.state = restoreState{Maintained: []string{"h2", "h4"}, Bundle: &bundle.Content{Files: map[string][]byte{bundle.K3sToken: []byte("old")}}}
	said := r.describeResult(nil)
	for _, want := range []string{"sudo suffrage config set --local notify -", r.Config + ".from-bundle", filepath.Join(r.s.Dir, "k3s-token.from-bundle"), "kubectl uncordon h2 h4"} {
		if !strings.Contains(said, "\n  "+want+"\n") {
			t.Errorf("no line %q in:\n%s", want, said)
		}
	}

	// A survivor keeps its URLs and its settings.
	must(t, os.WriteFile(filepath.Join(r.s.Dir, "secrets.yaml"), []byte("notify: ['ntfy://ntfy.example/topic']\n"), 0o600))
	r.state = restoreState{}
	var missing strings.Builder
	if r.describeMissing(&missing); missing.Len() > 0 {
		t.Errorf("a survivor lacks nothing, and reads:\n%s", &missing)
	}
}
