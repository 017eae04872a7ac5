package install

import (
	"strings"
	"testing"

	"suffrage/membership"
)

func TestDescribeMode(t *testing.T) {
	paused := &membership.Say{Value: true, By: "anna"}
	for _, tt := range []struct {
		policy     membership.Policy
		says, next string
	}{
		{membership.Policy{Mode: membership.DryRun}, "is dry-run", "plan"},
		{membership.Policy{Mode: membership.LeadOnly}, "is lead", "plan"},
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
