package action

import (
	"testing"

	"suffrage/membership"
)

func TestEligibilityCountsTheNode(t *testing.T) {
	onNodes := map[string]membership.Mark{"h1": {Eligible: &membership.Say{Value: true}}, "h2": {Eligible: &membership.Say{}}}
	for host, want := range map[string]string{
		"h1": "",
		"h2": "its Node has annotations too, and with them it is ineligible: kubectl describe node h2",
		"h3": "it is unmanaged; to allow it a vote, run: suffrage host eligible h3",
	} {
		if got := describeEligibility(host, membership.Mark{}, onNodes); got != want {
			t.Errorf("%s: %q, want %q", host, got, want)
		}
	}
}
