package diagnosis

import (
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/advice"
	"suffrage/membership"
)

func TestShareWarnings(t *testing.T) {
	for _, c := range []struct {
		why      string
		warnings []string // each is "TOPIC:SUBJECT"
		want     []string // the Others of each group
	}{
		{"one topic", []string{"reboot:h1", "reboot:h10", "reboot:pi.lan"}, []string{"The same holds for h10 and pi.lan."}},
		{"other topics", []string{"slow:h1", "full:h2", "slow:h3"}, []string{"The same holds for h3.", ""}},
		{"no topic", []string{":h1", ":h2"}, []string{"", ""}},
		{"no subject", []string{"slow:", "slow:"}, []string{"", ""}},
		{"one host twice", []string{"port:h1", "port:h1"}, []string{"", ""}},
	} {
		var d membership.Decision
		for i, w := range c.warnings {
			topic, subject, _ := strings.Cut(w, ":")
			text := advice.Textf("warning %d", i)
			d.Cautions = append(d.Cautions, membership.Caution{Code: membership.NoteCode(topic), Subject: subject, Text: text})
		}

		var got []string
		for _, s := range ShareCautions(d.Cautions) {
			got = append(got, s.Others)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.why, got, c.want)
		}
	}
}

func TestWithoutConsequences(t *testing.T) {
	about := func(code membership.Code, subject, waiting string) membership.Refusal {
		return membership.Refusal{Code: code, Kind: membership.Hold, Subject: subject, WaitingVoter: waiting}
	}
	rejected := about(membership.Pinned, "h3", "")
	rejected.Kind = membership.Reject

	for _, c := range []struct {
		why     string
		refusal membership.Refusal
		hidden  bool
		waiting string
	}{
		{"its Node", about(membership.HostNotReady, "h3", ""), true, ""},
		{"its lost pings", about(membership.PairUnreachable, "h4,h3", "h2"), true, "h2"},
		{"its successor", about(membership.NoCandidate, "h4", "h3"), true, ""},
		{"another Node", about(membership.HostNotReady, "h30", ""), false, ""},
		{"another pair", about(membership.PairUnreachable, "h4,h1", "h2"), false, ""},
		{"another voter's successor", about(membership.VersionSkew, "h4", "h2"), false, ""},
		{"its own other trouble", about(membership.DatabaseFull, "h3", ""), false, ""},
		{"the answer to a request", rejected, false, ""},
	} {
		if len(WithoutConsequences([]membership.Refusal{c.refusal})) != 1 {
			t.Errorf("%s: hidden while all voters answer", c.why)
		}

		for _, cause := range []membership.Code{membership.VoterDown, membership.VoterNotResponding, membership.DownOnPurpose} {
			all := []membership.Refusal{c.refusal, about(cause, "h3", "")}
			shown, waiting := WithoutConsequences(all), strings.Join(WaitingVoters(all), " ")
			if (len(shown) == 1) != c.hidden || shown[len(shown)-1].Code != cause || waiting != c.waiting {
				t.Errorf("%s, beside %s: shown are %v, and %q waits", c.why, cause, shown, waiting)
			}
		}
	}
}
