package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/distro"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// The fleet is in dry-run. h1 to h3 vote, and h4 is a standby.
func TestAllViewsNameProblemsOfK3s(t *testing.T) {
	type change = func(*membership.Inputs, *membership.Host)
	const reported = "read K3s's log"
	report := func(code string, failsStart bool) []change {
		return []change{func(_ *membership.Inputs, h *membership.Host) {
			h.Facts.K3sProblems = []fitness.K3sProblem{{Code: code, FailsStart: failsStart, Text: h.Name + " has " + code, Next: reported}}
		}}
	}
	crash := report(distro.K3sCrashing, true)
	noNode := func(_ *membership.Inputs, h *membership.Host) {
		h.Node, h.Facts.Server = nil, &fitness.ServerFacts{Role: "voter", Running: true, Datastore: true, Kubelet: true}
	}
	noMember := func(_ *membership.Inputs, h *membership.Host) {
		h.Facts.Server = &fitness.ServerFacts{Role: "voter", Datastore: true, Member: "dead"}
	}
	carried := func(in *membership.Inputs, h *membership.Host) {
		in.View.Hosts[0].Facts.K3sCarry = &fitness.K3sCarry{}
		h.Facts.K3sCarry = &fitness.K3sCarry{Digests: map[string]string{"disable": "k:a"}, Carried: []string{"disable"}}
	}
	lost := func(in *membership.Inputs, h *membership.Host) {
		in.View.Hosts[0].Facts.K3sCarry = &fitness.K3sCarry{Digests: map[string]string{"cluster-cidr": "k:a"}}
		h.Facts.K3sCarry = &fitness.K3sCarry{}
	}
	lostByAll := func(_ *membership.Inputs, h *membership.Host) {
		h.Facts.K3sCarry, h.Node.K3sSettings = &fitness.K3sCarry{}, "cluster-cidr:a"
	}
	noKubelet := func(_ *membership.Inputs, h *membership.Host) { h.Facts.Server.Kubelet = false }
	starting := func(in *membership.Inputs, h *membership.Host) { h.Facts.K3sStarted = in.Now.UnixMicro() }
	fenced := func(_ *membership.Inputs, h *membership.Host) { h.Facts.Server.Fenced = true }
	stray := func(in *membership.Inputs, h *membership.Host) { in.View.Strays = []string{h.Name} }
	noAPIServer := func(in *membership.Inputs, _ *membership.Host) { in.View.Error = "the owner's marks could not be read" }
	for _, c := range []struct {
		name, model, host          string
		changes                    []change
		health, state, codes, next string
	}{
		{"a voter between two crashes", "", "h3", crash, "degraded", "crashing", "k3s-crashing", reported},
		{"a crashed voter", "dead-etcd", "h3", crash, "at-risk", "down", "k3s-crashing", reported},
		{"a crashing standby", "", "h4", crash, "degraded", "crashing", "k3s-crashing", reported},
		{"crashes without a quorum", "no-quorum", "h4", crash, "quorum-lost", "crashing", "k3s-crashing", reported},
		{"a standby without K3s", "", "h4", report(distro.K3sMissing, true), "degraded", "no-k3s", "k3s-missing", reported},
		{"K3s was installed again", "", "h4", report(distro.K3sUnprepared, true), "degraded", "fit", "k3s-unprepared", reported},
		{"an old report", "sleeping-voter", "h3", crash, "at-risk", "down", "", ""},
		{"a wrong token", "", "h3", report(distro.TokenWrong, true), "degraded", "fit", "token-wrong", reported},
		{"an ignored token", "", "h3", report(distro.TokenIgnored, false), "healthy", "fit", "token-ignored", reported},
		{"an ignored server", "", "h3", report(distro.ServerIgnored, false), "healthy", "fit", "server-ignored", reported},
		{"a setting that only a swap has left", "", "h3", []change{carried}, "healthy", "fit", "carried-differs", "suffrage-carried.yaml on h3"},
		{"a lost setting", "", "h3", []change{lost}, "healthy", "fit", "settings-differ", "give h3 that voter"},
		{"a setting that only runs", "", "h3", []change{lostByAll}, "healthy", "fit", "settings-pending", "kubectl describe node h3"},
		{"no Node", "", "h3", []change{noNode}, "degraded", "fit", "node-missing", "on h3: sudo systemctl restart k3s"},
		{"no Node beside a dead voter", "dead-etcd", "h2", []change{noNode}, "at-risk", "fit", "node-missing", "first bring back all"},
		{"no Node and a wrong token", "", "h3", append(report(distro.TokenWrong, true), noNode), "degraded", "fit",
			"token-wrong node-missing", "first repair its start"},
		{"no kubelet", "", "h3", []change{noNode, noKubelet}, "healthy", "fit", "", ""},
		{"no Node yet", "", "h3", []change{noNode, starting}, "healthy", "fit", "", ""},
		{"unknown Nodes", "", "h3", []change{noNode, noAPIServer}, "degraded", "fit", "", ""},
		{"no member", "", "h4", []change{noMember}, "degraded", "fit", "member-missing", "on h4: sudo mv /var/lib/rancher/k3s/server/db "},
		{"no member, behind a fence", "", "h4", []change{noMember, fenced}, "healthy", "fit", "", ""},
		{"a stray etcd", "", "h4", []change{noMember, stray}, "healthy", "fit", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := pagetest.States[c.model]
			model.K3s = true
			l := model.Look(time.Now())
			for i := range l.Inputs.View.Hosts {
				h := &l.Inputs.View.Hosts[i]
				if h.Node = new(membership.Node); h.Name == c.host {
					for _, change := range c.changes {
						change(&l.Inputs, h)
					}
				}
			}
			l.Decision = membership.Decide(l.Inputs)
			s, v := view.NewStatus(settings.Settings{}, l), showEverywhere(t, l)
			var codes []string
			for _, p := range s.Decision.K3sProblems {
				codes = append(codes, p.Code)
				for name, text := range v.byName() {
					isCalm := strings.Contains(text, "othing needs doing") || strings.Contains(text, "very host is fit")
					if !strings.Contains(text, p.Text) || !strings.Contains(text, c.next) || isCalm {
						t.Errorf("%s lacks %q or %q, or says that all is well:\n%s", name, p.Text, c.next, text)
					}
				}
			}
			row := s.Hosts[slices.IndexFunc(s.Hosts, func(h view.HostStatus) bool { return h.Host == c.host })]
			if s.Health.State != fleet.HealthState(c.health) || row.State != c.state || strings.Join(codes, " ") != c.codes {
				t.Errorf("got %s, %s, %q; want %s, %s, %q", s.Health.State, row.State, codes, c.health, c.state, c.codes)
			}
		})
	}
}
