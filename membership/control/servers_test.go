package control

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/membership"
)

// A K3s server that is started does not join at the voter that leaves, even if that one is
// first by name.
func TestServers(t *testing.T) {
	for _, tt := range []struct{ why, members, want string }{
		{"all are well", "h1 h2 h3", "h2 h3"}, // h1 leaves
		{"one does not answer", "h1 h2:silent h3", "h3"},
		{"one is unfit", "h1 h2 h3:unfit", "h2"},
		{"one is not known", "h1 h2:unknown h3", "h3"},
		{"one is etcd-only", "h1 h2:etcd-only h3", "h3"},
		{"an unfit one that answers goes before a silent one", "h1 h2:silent h3:unfit", "h3"},
		{"none of them answers, and yet it stays", "h1 h2:silent", "h2"},
		{"the newcomer itself is no place, nor is a learner", "h1 h2:unfit h4 h5:learner", "h2"},
		{"no other is there", "h1", "h1"},
		{"one without a name has not started", "h1 h2:nameless h3:silent", "h3"},
	} {
		var v membership.View
		d := membership.Decision{Operation: &membership.Operation{Out: "h1", In: "h4"}}
		for _, said := range strings.Fields(tt.members) {
			host, is, _ := strings.Cut(said, ":")
			m := membership.Member{Name: host + "-0a1b", Host: host, PeerURLs: []string{"https://" + host + ":2380"}, Responding: is != "silent", Learner: is == "learner"}
			if is == "nameless" {
				m.Name = ""
			}
			h := membership.Host{Name: host, Reachable: true}
			h.Facts.Server = &fitness.ServerFacts{Grade: fitness.Full}
			if is == "etcd-only" {
				h.Facts.Server.Grade = fitness.EtcdOnly
			}
			verdict := fitness.Verdict{Host: host, Status: fitness.Fit}
			switch is {
			case "unfit":
				verdict.Status = fitness.Unfit
			case "unknown":
				verdict.Status = fitness.StatusUnknown
			}
			v.Members, v.Hosts, d.Verdicts = append(v.Members, m), append(v.Hosts, h), append(d.Verdicts, verdict)
		}
		got := chooseJoinServers(v, d)
		if names := strings.ReplaceAll(strings.Join(slices.Sorted(maps.Keys(got)), " "), "-0a1b", ""); names != tt.want {
			t.Errorf("%s: %s, want %s", tt.why, names, tt.want)
		}
		for name, at := range got {
			if want := fmt.Sprintf("https://%s:2380", strings.TrimSuffix(name, "-0a1b")); at != want {
				t.Errorf("%s: %s at %s", tt.why, name, at)
			}
		}
	}
}

type lastOrder struct{ given membership.Order }

func (l *lastOrder) Order(_ context.Context, _ string, o membership.Order) error {
	l.given = o
	return nil
}

type firstTerm struct{ Journal }

func (firstTerm) Term() uint64 { return 1 }

// An older agent refuses an order with an unknown key, so only a newer one is told to fetch settings.
func TestStartNamesSourceOfSettings(t *testing.T) {
	for want, incoming := range map[string]*fitness.K3sCarry{"h2": {}, "": nil} {
		in := membership.Inputs{Policy: membership.Policy{Flavour: membership.K3s}}
		for name, carry := range map[string]*fitness.K3sCarry{"h1": {}, "h2": {}, "h4": incoming} {
			in.View.Hosts = append(in.View.Hosts, membership.Host{Name: name, Reachable: true, Facts: fitness.Facts{K3sCarry: carry}})
		}
		in.View.Members = []membership.Member{{Host: "h1"}, {Host: "h2"}}
		d := membership.Decision{Operation: &membership.Operation{Out: "h1", In: "h4"}, Step: &membership.Act{Verb: membership.StartMember, Host: "h4"}}
		hosts := &lastOrder{}
		err := (&Operator{Journal: firstTerm{}, Hosts: hosts}).executeStep(t.Context(), in, d)
		if got := strings.Join(hosts.given.SettingsFrom, " "); err != nil || got != want {
			t.Errorf("settings from %q, want %q: %v", got, want, err)
		}
	}
}
