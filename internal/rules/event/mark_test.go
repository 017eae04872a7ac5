package event

import (
	"strings"
	"testing"

	"suffrage/membership"
)

func TestMarkChanges(t *testing.T) {
	say := func(value bool, at int, reason string) *membership.Say {
		return &membership.Say{Value: value, By: "anna", At: minute(at), Reason: reason}
	}
	pins := func(byCommand, byAnnotation *membership.Say) HostMarks {
		return HostMarks{ByCommand: membership.Mark{Pinned: byCommand}, ByAnnotation: membership.Mark{Pinned: byAnnotation}}
	}
	yes := say(true, 0, "")
	for _, c := range []struct {
		why           string
		before, after HostMarks
		want          string
	}{
		{"nothing changes", pins(yes, yes), pins(say(true, 0, ""), say(true, 0, "")), ""},
		{"a new annotation", pins(nil, nil), pins(nil, say(true, 0, "rack")), "h1 is pinned: pinned=true was set by annotation, by anna: rack"},
		{"a removed annotation", pins(nil, yes), pins(nil, nil), "h1 is unmanaged: the mark pinned, set by annotation, was removed"},
		{"a new reason", pins(nil, yes), pins(nil, say(true, 0, "SSD")), "h1 is pinned: pinned=true was set by annotation, by anna: SSD"},
		{"kubectl has set another annotation", pins(nil, yes), pins(nil, say(true, 1, "")), ""},
		{"the same command again", pins(yes, nil), pins(say(true, 1, ""), nil), "h1 is pinned: pinned=true was set by command, by anna"},
		{"an annotation wins", pins(yes, yes), pins(say(false, 1, ""), yes), "h1 is pinned: pinned=false was set by command, by anna"},
		{"two at once", HostMarks{}, HostMarks{membership.Mark{Witness: yes}, membership.Mark{Eligible: yes}},
			"h1 is eligible: witness=true was set by command, by anna|h1 is eligible: eligible=true was set by annotation, by anna"},
	} {
		var texts []string
		for _, change := range MarkChanges("h1", c.before, c.after) {
			texts = append(texts, change.Event(minute(2)).Text)
		}
		if got := strings.Join(texts, "|"); got != c.want {
			t.Errorf("%s: got %q, want %q", c.why, got, c.want)
		}
	}
}
