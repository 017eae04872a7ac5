package view

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// newFleet is a fleet in which the owner has set up nothing.
type newFleet struct {
	membership.Inputs
	bundle *etcd.Bundle
	own    Secrets
}

func (f *newFleet) status() (Status, string) {
	l := fleet.State{Inputs: f.Inputs, Decision: membership.Decide(f.Inputs), Controller: &etcd.Leadership{Host: "h1"}}
	s := NewStatus(settings.Settings{Host: "h1"}, l)
	s.Backup = f.bundle
	s.SetSetup(l, f.own)
	var out bytes.Buffer
	s.Print(&out)
	return s, out.String()
}

// equip gives some hosts a backup key and a URL.
func (f *newFleet) equip(hosts ...int) {
	for _, i := range hosts {
		facts := &f.View.Hosts[i].Facts
		facts.Backup, facts.LacksNotifyURL = &fitness.BackupFacts{HasKey: true}, false
	}
}

func afterInit(c pagetest.Fleet) *newFleet {
	f := &newFleet{Inputs: c.Look(time.Now()).Inputs, bundle: &etcd.Bundle{}}
	for i := range f.View.Hosts {
		f.View.Hosts[i].Mark, f.View.Hosts[i].Facts.LacksNotifyURL = membership.Mark{}, true
	}
	return f
}

func TestOpenSteps(t *testing.T) {
	const all = "marks placement backup-key notifications"
	mark := func(f *newFleet) {
		for i := range f.View.Hosts {
			f.View.Hosts[i].Mark.Eligible = &membership.Say{Value: i != 4}
		}
		f.View.Hosts[0].Mark = membership.Mark{Pinned: &membership.Say{Value: true}}
	}
	for _, c := range []struct {
		why    string
		fleet  pagetest.Fleet
		change func(*newFleet)
		want   string
	}{
		{"nothing is done", pagetest.Fleet{}, func(*newFleet) {}, all},
		{"while it still measures", pagetest.Fleet{Young: true}, func(*newFleet) {}, all},
		{"a standby sleeps", pagetest.Fleet{Silent: "h4"}, func(*newFleet) {}, all},
		{"pinned and ineligible are marks too", pagetest.Fleet{}, mark, "placement backup-key notifications"},
		{"a standby may stay without a mark", pagetest.Fleet{}, func(f *newFleet) {
			mark(f)
			f.View.Hosts[4].Mark = membership.Mark{}
		}, "placement backup-key notifications"},
		{"limits is a choice too", pagetest.Fleet{}, func(f *newFleet) { f.Policy.Placement = membership.PlaceByLimits }, "marks backup-key notifications"},
		{"one voter has both", pagetest.Fleet{}, func(f *newFleet) { f.equip(1) }, "marks placement backup-key[h1 h3] notifications[h1 h3]"},
		{"only a standby has both", pagetest.Fleet{}, func(f *newFleet) { f.equip(3) }, "marks placement backup-key[h1 h2 h3] notifications[h1 h2 h3]"},
		{"every voter has both", pagetest.Fleet{}, func(f *newFleet) { f.equip(0, 1, 2) }, "marks placement"},
		{"a bundle was saved, so a key exists", pagetest.Fleet{}, func(f *newFleet) { f.bundle.At = f.Now }, "marks placement notifications backup-key[h1 h2 h3]"},
		{"all is done, and this host's agent has not noticed yet", pagetest.Fleet{}, func(f *newFleet) {
			mark(f)
			f.equip(1, 2)
			f.Policy.Placement, f.own = membership.PlaceBest, Secrets{true, true}
		}, ""},
		{"somebody else runs etcd", pagetest.Fleet{}, func(f *newFleet) { f.Policy.Flavour = membership.External }, "notifications"},
		{"init did not make it", pagetest.Fleet{}, func(f *newFleet) { f.bundle = nil }, ""},
		{"a voter is down", pagetest.Fleet{Down: "h3"}, func(*newFleet) {}, ""},
		{"a voter's agent is silent", pagetest.Fleet{Silent: "h3"}, func(*newFleet) {}, ""},
		{"no quorum", pagetest.Fleet{Error: "no quorum"}, func(*newFleet) {}, ""},
		{"in a swap", pagetest.Fleet{Open: true, Slow: "h3"}, func(*newFleet) {}, ""},
	} {
		f := afterInit(c.fleet)
		c.change(f)
		s, text := f.status()
		var got []string
		for _, step := range s.Setup {
			got = append(got, step.Step+strings.TrimSuffix(fmt.Sprint(step.Hosts), "[]"))
		}
		if strings.Join(got, " ") != c.want || strings.Contains(text, "set-up") != (c.want != "") {
			t.Errorf("%s: open are %q, want %q:\n%s", c.why, got, c.want, text)
		}
	}
}

func TestStatusEndsWithOpenSteps(t *testing.T) {
	f := afterInit(pagetest.Fleet{})
	f.View.Hosts[1].Mark.Eligible = &membership.Say{}
	_, with := f.status()
	f.bundle = nil
	_, without := f.status()
	const want = `
To finish the set-up:
  allow hosts to vote:   sudo suffrage host eligible h1 h3 h4 h5
  choose best or limits: sudo suffrage mode dry-run --placement best
  create a backup key:   sudo suffrage snapshot key --new
  get notifications:     sudo suffrage config set --local notify -
`
	if with != without+want {
		t.Errorf("it prints\n%s\nwant the usual status, and then%s", with, want)
	}
	f.bundle, f.own.BackupKey = &etcd.Bundle{}, true
	if _, text := f.status(); !strings.Contains(text, "no backup yet") {
		t.Errorf("with a key, the first backup is due:\n%s", text)
	}
}

func TestStepsNameTheVotersThatLackASecret(t *testing.T) {
	f := afterInit(pagetest.Fleet{})
	f.equip(0)
	const want = `
  add the backup key:    on h2, h3: sudo suffrage snapshot key --add age1…
  get notifications:     on h2, h3: sudo suffrage config set --local notify -
`
	if _, text := f.status(); !strings.HasSuffix(text, want) || strings.Contains(text, "--new") {
		t.Errorf("it prints\n%s\nwant no second key, and at the end%s", text, want)
	}
}

func TestStepWithLongNamesFits(t *testing.T) {
	var out strings.Builder
	hosts := []string{"laptop-of-ada", "laptop-of-grace"}
	printChecklist(&out, "", []SetupStep{{Step: stepNotifications, Command: setNotifyURL.String(), Hosts: hosts}})
	const want = `
  get notifications:     on laptop-of-ada, laptop-of-grace:
                         sudo suffrage config set --local notify -
`
	if !strings.HasSuffix(out.String(), want) {
		t.Errorf("it prints%s\nwant%s", &out, want)
	}
}

func TestPlacementIsAdvisedOnce(t *testing.T) {
	f := &newFleet{Inputs: pagetest.Fleet{Hosts: 6, Laptops: 0.01}.Look(time.Now()).Inputs, bundle: &etcd.Bundle{}}
	if s, text := f.status(); !hasStep(s.Setup, stepPlacement) || strings.Count(text, "mode dry-run --placement best") != 1 {
		t.Errorf("open are %v, and it prints\n%s", s.Setup, text)
	}
}

func TestInitStepsKeepTheMode(t *testing.T) {
	var out bytes.Buffer
	PrintInitSteps(&out, OpenSteps(membership.Policy{Mode: membership.LeadOnly}, nil, Secrets{true, true}), false)
	wantTexts(t, "init", &out, "When etcd has started, finish the set-up: choose best or limits: sudo suffrage mode lead --placement best With limits, the default,")
	if open := OpenSteps(membership.Policy{Mode: membership.UnknownMode}, []membership.Host{{Name: "h1"}}, Secrets{true, true}); open != nil {
		t.Errorf("without etcd nobody knows of %v", open)
	}
}
