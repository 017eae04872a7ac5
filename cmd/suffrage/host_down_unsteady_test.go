package main

import (
	"strings"
	"testing"
	"time"

	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/pty"
)

// typeInTerminal runs a command against the model fleet. Its standard input is a terminal, in which the owner types one line.
func (m *modelFleet) typeInTerminal(line string, args ...string) (output string, err error) {
	keyboard, terminal := pty.Open(m.t)
	defer keyboard.Close() //nolint:errcheck // the test is over
	defer terminal.Close() //nolint:errcheck // the test is over
	if _, err := keyboard.WriteString(line + "\n"); err != nil {
		m.t.Fatal(err)
	}

	var out strings.Builder
	root := newRoot()
	if err := root.PersistentFlags().Lookup("config").Value.Set(m.config); err != nil {
		m.t.Fatal(err)
	}
	root.SetIn(terminal)
	err = execute(m.t.Context(), root, args, &safeWriter{Writer: &out}, &safeWriter{Writer: &out})
	return out.String(), err
}

// freeLeaseInEtcd replaces the model's Lease by one that nobody holds. The maintenance lock needs it in the same etcd.
func (m *modelFleet) freeLeaseInEtcd() {
	f, err := fleet.New(m.client.Settings, nil, nil, nil)
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { f.Close() }) //nolint:errcheck // the test has ended
	m.client.Lease = f.Lease
	if err := lease.Create(m.t.Context(), f.Lease, f.Settings.Controller.Lease.Duration); err != nil {
		m.t.Fatal(err)
	}
}

func TestOnlyAPhraseTakesAVoterDownBesideACrashingOne(t *testing.T) {
	m, now := newModelFleet(t), time.Now()
	in := pagetest.Fleet{}.Look(now).Inputs
	in.View.Hosts[1].Crashes = []time.Time{now.Add(-9 * time.Minute), now.Add(-time.Minute)}
	const prompt = "Type exactly this to go on: risk the quorum"
	isDown := func() bool {
		d, err := etcd.LoadDowntime(t.Context(), m.client.KV)
		if err != nil {
			t.Fatal(err)
		}
		return d != nil
	}

	out, err := m.run(situation{Inputs: in}, []string{"host", "down", "h3"})
	if err == nil || isDown() || !strings.Contains(out, "voter-unsteady(h2)") || strings.Contains(out, prompt) {
		t.Errorf("in a script: %v\n%s", err, out)
	}
	out, err = m.typeInTerminal("yes", "host", "down", "h3")
	if err == nil || isDown() || !strings.Contains(out, prompt) {
		t.Errorf("after a yes: %v\n%s", err, out)
	}
	out, err = m.typeInTerminal("risk the quorum", "host", "down", "h3", "--wait", "1ms")
	if !strings.Contains(out, "voter-unsteady(h2)") || isDown() || strings.Contains(out, prompt) {
		t.Errorf("with --wait: %v\n%s", err, out)
	}

	// The model does not follow the command, so it shows the maintenance from the start.
	m.client.Model.Downtime = &membership.Downtime{Host: "h3", By: "anna", Since: now, Until: now.Add(time.Hour)}
	m.freeLeaseInEtcd()
	out, err = m.typeInTerminal("risk the quorum", "host", "down", "h3", "--by", "anna")
	if err != nil || !isDown() {
		t.Errorf("after the phrase: %v\n%s", err, out)
	}
}
