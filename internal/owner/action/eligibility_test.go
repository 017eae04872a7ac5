package action

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"suffrage/membership"
	"suffrage/membership/kube"
)

func TestEligibilityCountsTheNode(t *testing.T) {
	onNodes := map[string]membership.Mark{"h1": {Eligible: &membership.Say{Value: true}}, "h2": {Eligible: &membership.Say{}}}
	for host, want := range map[string]string{
		"h1": "",
		"h2": "an annotation on its Node makes it ineligible; to remove that: kubectl annotate node h2 suffrage.io/eligible-",
		"h3": "it is unmanaged; to allow it a vote, run: suffrage host eligible h3",
	} {
		if got := describeEligibility(host, membership.Mark{}, onNodes); got != want {
			t.Errorf("%s: %q, want %q", host, got, want)
		}
	}
}

func TestCommandFailsUnderAnAnnotation(t *testing.T) {
	yes, no := &membership.Say{Value: true}, &membership.Say{}
	mistake := membership.Mark{Eligible: no, Pinned: &membership.Say{Value: true, By: kube.ByMistake, Reason: "it is a label"}}
	for _, c := range []struct {
		verb   string
		onNode membership.Mark
		want   string
	}{
		{"unpin", membership.Mark{Pinned: yes}, "kubectl annotate node h1 suffrage.io/pinned-"},
		{"eligible", membership.Mark{Eligible: no}, "kubectl annotate node h1 suffrage.io/eligible-"},
		{"unpin", mistake, "on its Node it is a label"},
		{"eligible", mistake, "on its Node it is a label"},
		{"unpin", membership.Mark{Pinned: no, Eligible: no}, "<nil>"},
		{"eligible", membership.Mark{Pinned: yes}, "<nil>"},
		{"ineligible", membership.Mark{Eligible: yes}, "<nil>"},
		{"pin", mistake, "<nil>"},
	} {
		kind := MarkKinds[slices.IndexFunc(MarkKinds, func(k MarkKind) bool { return k.Verb == c.verb })]
		if got := fmt.Sprint(kind.checkGoal("h1", c.onNode)); !strings.Contains(got, c.want) {
			t.Errorf("host %s under %s: got %s, want %s", c.verb, c.onNode, got, c.want)
		}
	}
}
