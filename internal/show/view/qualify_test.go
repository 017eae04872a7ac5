package view

import (
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
)

// Four looks at a fleet: h4's agent is away in the second and third, and a path of h2 is
// relayed in the last, on which its round trip to h1 is the longest of all.
func TestQualifying(t *testing.T) {
	var told strings.Builder
	q := &Qualification{log: &told, asked: []string{"h2", "h4"}}
	at := time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)
	for i := range 4 {
		in := pagetest.Fleet{}.Look(at.Add(time.Duration(i) * 5 * time.Second)).Inputs
		for j := range in.View.Hosts {
			switch h := &in.View.Hosts[j]; {
			case h.Name == "h4" && (i == 1 || i == 2):
				h.Reachable, h.Error = false, "no answer"
			case h.Name == "h2" && i == 3:
				h.Facts.Paths = []fitness.Path{{Peer: "h1", Kind: "relayed"}}
			}
		}
		for j := range in.Readings {
			if r := &in.Readings[j]; i == 3 && r.Signal == fitness.RTT && r.Host == "h2" && r.Peer == "h1" {
				r.Figure = 0.042
			}
		}
		q.add(in)
	}
	if len(q.Hosts) != 2 {
		t.Fatalf("%d hosts", len(q.Hosts))
	}
	h2, h4 := q.Hosts[0], q.Hosts[1]
	if h2.Looks != 4 || h2.Qualified != 4 || h2.Relayed != 1 || h2.Longest != 0 || h2.Worst == nil || h2.Worst.P99 != 0.042 || h2.Worst.Peer != "h1" {
		t.Errorf("h2: %+v, %+v", h2, h2.Worst)
	}
	if h4.Looks != 4 || h4.Qualified != 2 || h4.Relayed != 0 || h4.Longest != 5 || !h4.Qualifies || h4.Refusal != nil {
		t.Errorf("h4: %+v", h4)
	}
	lines := strings.Split(strings.TrimSpace(told.String()), "\n")
	const silent = "h4 does not qualify: no-candidate(h4): h4 cannot get a vote: Suffrage's agent there does not answer"
	if len(lines) != 2 || !strings.Contains(lines[0], silent) || !strings.HasSuffix(lines[1], "h4 qualifies") {
		t.Errorf("told %q", lines)
	}
	var out strings.Builder
	q.Print(&out, true)
	for _, want := range []string{
		"HOST  ROLE     MARK      NOW  TIME   LONGEST NOT  WORST RTT   RELAYED  ZONE\n",
		"h2    leader   eligible  yes  100 %  -            42.0 ms h1  25 %     zone-b\n",
		"h4    standby  eligible  yes  50 %   5s           3.00 ms h3  never    zone-c\n",
		"\n2 of 2 qualify\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("it prints\n%swithout\n%s", out.String(), want)
		}
	}
}

// Without a member list nothing is known of anybody, and it is said once.
func TestQualifyingWithoutQuorum(t *testing.T) {
	q := &Qualification{log: io.Discard}
	in := pagetest.Fleet{Error: "no quorum"}.Look(time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)).Inputs
	q.add(in)
	var out strings.Builder
	q.Print(&out, false)
	if n := strings.Count(out.String(), "no quorum"); n != 1 || strings.Contains(out.String(), "eligible") || !strings.HasSuffix(out.String(), "\n0 of 5 qualify\n") {
		t.Errorf("said %d times:\n%s", n, out.String())
	}
	if r := q.Hosts[0].Refusal; r.Since != in.Now {
		t.Errorf("since %v", r.Since)
	}
}

// Before there is an etcd the first voters are chosen: those that are the best beside each
// other, in different zones, and ready to be written into the settings.
func TestQualifyingForTheFirstCluster(t *testing.T) {
	is := func(made pagetest.Fleet, want string, first ...string) {
		t.Helper()
		in := made.Look(time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)).Inputs
		in.View.Members, in.View.Error, in.View.Unanswered = nil, "nothing listens", true
		for i := range in.View.Hosts {
			in.View.Hosts[i].Datastore = new(bool)
		}
		var hosts []identity.RosterHost
		for _, h := range in.View.Hosts {
			key, err := identity.GenerateKey()
			if err != nil {
				t.Fatal(err)
			}
			hosts = append(hosts, identity.RosterHost{Name: h.Name, Address: netip.MustParseAddr(h.Address), Fingerprint: key.Fingerprint()})
		}
		roster, err := identity.NewRoster(hosts)
		if err != nil {
			t.Fatal(err)
		}
		q := &Qualification{log: io.Discard, fleet: &fleet.Client{Settings: settings.Default(), Roster: func() *identity.Roster { return roster }}}
		q.add(in)
		var got []string
		for _, h := range q.Hosts {
			if h.First {
				got = append(got, h.Host)
			}
			if h.Worst == nil || h.Role != "standby" {
				t.Errorf("%+v", h)
			}
		}
		var out strings.Builder
		q.PrintFirstVoters(&out)
		if !slices.Equal(got, first) || !strings.Contains(out.String(), want) {
			t.Errorf("first %v, want %v and %q:\n%s", got, first, want, out.String())
		}
	}
	is(pagetest.Fleet{}, "member:\n  initial_cluster:\n    h1: https://100.64.0.1:2380\n", "h1", "h2", "h3")
	is(pagetest.Fleet{Slow: "h2"}, "    h3: https://100.64.0.3:2380\n", "h1", "h3", "h4")
	is(pagetest.Fleet{Hosts: 3}, "suffrage cluster create", "h1", "h2", "h3")
	is(pagetest.Fleet{Hosts: 3, Slow: "h2"}, "3 hosts are needed for its first voters, and 2 qualify:", "h1", "h3")
}

func TestShare(t *testing.T) {
	for _, x := range []struct {
		n, all int
		want   string
	}{{0, 10, "never"}, {10, 10, "100 %"}, {9999, 10000, "over 99 %"}, {1, 1000, "under 1 %"}, {1, 2, "50 %"}} {
		if got := formatPercent(x.n, x.all); got != x.want {
			t.Errorf("%d of %d is %q, want %q", x.n, x.all, got, x.want)
		}
	}
}
