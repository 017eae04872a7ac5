package diagnosis

import (
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/advice"
	"suffrage/membership"
)

func TestShareWarnings(t *testing.T) {
	hosts := []string{"h1", "h2", "h3", "h10", "pi.lan", "1st", "2nd"}
	words := func(warnings ...string) (texts []advice.Text) {
		for _, w := range warnings {
			texts = append(texts, advice.From(w))
		}
		return texts
	}
	reboot := func(host string) advice.Text {
		return advice.Textf("%s needs a reboot: %s", host, advice.Run("suffrage host reboot %s", host))
	}
	remove := func(host, id string) advice.Text {
		return advice.Textf("%s is gone: %s", host, advice.Run("etcdctl member remove %s", id))
	}

	for _, c := range []struct {
		why      string
		warnings []advice.Text
		want     []string // the Others of each group
	}{
		{"equal words", []advice.Text{reboot("h1"), reboot("h10"), reboot("pi.lan")}, []string{"The same holds for h10, pi.lan."}},
		{"other figures", words("h1 waits 61 % of it", "h2 waits 92 % of it", "h3 waits 70 % of it", "h10 waits 92 % of it"),
			[]string{"The same holds for h2, h10 (92 %); h3 (70 %)."}},
		{"other units", words("h1 takes 840 ms, limit 10.0 ms", "h2 takes 1.60 s, limit 10.0 ms"),
			[]string{"The same holds for h2 (1.60 s)."}},
		{"versions", words("h1 runs v1.35.0+k3s1", "h2 runs v1.34.2+k3s1"), []string{"The same holds for h2 (v1.34.2+k3s1)."}},
		{"addresses", words("h1: dial 10.0.0.1:7946: refused", "h2: dial 10.0.0.2:7946: refused"), []string{"The same holds for h2."}},
		{"many figures", words("h1 has 1, 2, 3", "h2 has 4, 5, 6"), []string{"The same holds for h2, with other figures."}},
		{"dates", words("h1 expires on 5 March 2026", "h2 expires on 1 April 2026"), []string{"The same holds for h2 (1 April 2026)."}},
		{"pairs", words("h1 and h2 differ by 2 s", "h2 and h3 differ by 2 s"), []string{"The same holds for h2 and h3."}},
		{"other trouble", words("h1 is slow", "h2 is full", "no host", "no host"), []string{"", "", "", ""}},
		{"one host twice", words("h1 lacks port 2379", "h1 lacks port 2380"), []string{"", ""}},
		{"names are no figures", words("h1 cannot reach 1st", "h2 cannot reach 2nd"), []string{"", ""}},
		{"other commands", []advice.Text{remove("h1", "1a"), remove("h2", "2b")}, []string{"", ""}},
	} {
		var got []string
		for _, s := range ShareWarnings(c.warnings, hosts) {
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
