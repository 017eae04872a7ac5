package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"suffrage/internal/base/identity"
	"suffrage/internal/service/agent"
	"suffrage/mesh-tests/part"
	"suffrage/mesh-tests/scripted"
)

const holdUnit = "suffrage-hold.service"

// TestHold moves the leader of K3s's etcd beside three firewalls, and breaks each part of a hold.
func TestHold(t *testing.T) {
	part.In(part.HostsHold)
	root := os.Getenv("SUFFRAGE_FIREWALL_ROOT")
	if root == "" {
		t.Skip("SKIPPED: SUFFRAGE_FIREWALL_ROOT is not set: run make systemd")
	}
	released := buildLastRelease(t) // the process of ranAlone has no network
	if ranAlone(t) {
		return
	}
	f := bootK3sWith(t, func(t *testing.T, host, address string, more ...string) *machine {
		m := assembleFrom(t, root, host, address, more...)
		m.power()
		m.installByHand()
		return m
	}, "", "h1", "h2", "h3")
	f.enterK3s()
	const ufw = "ufw default allow incoming && ufw --force enable"
	f.hosts["h1"].enter("for p in iptables ip6tables; do update-alternatives --set $p /usr/sbin/$p-legacy; done; " + ufw)
	f.hosts["h2"].enter(ufw)
	f.hosts["h3"].enter("firewall-offline-cmd --set-default-zone trusted && systemctl start firewalld && firewall-cmd --state")
	before := f.firewallRules()

	for _, step := range []struct {
		name string
		run  func()
	}{
		{"moves", f.checkMovesLoseNoWrite}, {"strangers", f.checkHoldNeedsARight}, {"faults", f.checkHoldEnds},
		{"without a hold", func() { f.checkMovesWithoutHold(released) }},
	} {
		t.Run(step.name, func(sub *testing.T) {
			cluster{f}.reportTo(sub)
			defer cluster{f}.reportTo(t)
			step.run()
		})
	}
	await(t, "the firewalls have their own rules only", func() error {
		if diff := cmp.Diff(before, f.firewallRules()); diff != "" {
			return errors.New(diff)
		}
		return nil
	})
}

// enterK3s runs init and join on the hosts of bootK3s. Their windows take 10 seconds.
func (f *fleet) enterK3s() {
	f.t.Helper()
	script(f.t, func(s *scripted.Script) { s.Every = 100 * time.Millisecond })
	h1 := f.hosts["h1"]
	for i, line := range joinLines.FindAllString(h1.enter("sudo suffrage init"), len(f.names)-1) {
		f.hosts[f.names[i+1]].succeed(strings.Fields(strings.TrimPrefix(line, "sudo "))...)
	}
	h1.waitHealthy(3)
}

func (f *fleet) firewallRules() map[string]string {
	rules := map[string]string{}
	for name, m := range f.hosts {
		rules[name] = m.run("sh", "-c", "nft --stateless list ruleset; iptables-legacy --list-rules")
	}
	return rules
}

// tryToLead repeats "suffrage lead" until its guards allow it, and returns what it says as one line.
func (m *machine) tryToLead(to string) string {
	m.t.Helper()
	return strings.Join(strings.Fields(m.succeed("sh", "-c", "suffrage lead "+to+" 2>&1")), " ")
}

// leadTo moves the leader. All hosts have to hold their writes.
func (m *machine) leadTo(to string) {
	m.t.Helper()
	if said := m.tryToLead(to); strings.Contains(said, "not held") {
		m.t.Error(said)
	}
}

// checkMovesLoseNoWrite moves the leader by the command, and as before a shutdown.
func (f *fleet) checkMovesLoseNoWrite() {
	h1 := f.hosts["h1"]
	client, w := h1.k3sEtcd(), f.startWriters(250)
	for range 6 {
		_, next := f.leaderAndNext(client, f.names...)
		h1.leadTo(next)
	}

	h1.run("suffrage", "mode", "lead", "--yes")
	defer h1.run("suffrage", "mode", "dry-run", "--yes")
	for _, m := range f.hosts { // a hand-over does not wait for that
		eventually(f.t, "the unit has rested from the last hold", func() bool { return m.show(holdUnit, "ActiveState") == "inactive" })
	}
	leader, _ := f.leaderAndNext(client, f.names...)
	said := f.hosts[leader].run("sh", "-c", "suffrage lead --away 2>&1")
	if !strings.Contains(said, "another voter leads now") || strings.Contains(said, "not held") {
		f.t.Errorf("the hand-over says: %s", said)
	}

	if writes := w.stop(); len(writes.failed()) > 0 {
		f.t.Error(writes)
	}
}

// agentClient calls agents with the key of this host.
func (m *machine) agentClient() *agent.Client {
	m.t.Helper()
	m.run("cp", "--dereference", "/etc/suffrage/host.key", "/etc/suffrage/ca.crt", "/var/lib/suffrage/fleet/hosts.signed", "/root")
	key, keyErr := identity.LoadKey(m.inside("/root/host.key"))
	roster, err := identity.Source{List: m.inside("/root/hosts.signed"), Authority: m.inside("/root/ca.crt")}.Load()
	m.must(errors.Join(keyErr, err))
	client := agent.NewClient(key, func() *identity.Roster { return roster })
	m.t.Cleanup(client.Close)
	return client
}

// checkHoldNeedsARight sends orders from a host that neither leads nor has the Lease.
func (f *fleet) checkHoldNeedsARight() {
	f.hosts["h1"].tryToLead("h1")
	for term, want := range []string{"does not lead etcd", "Lease"} {
		_, err := f.hosts["h3"].agentClient().PrepareHold(f.t.Context(), "h2", uint64(term))
		if err == nil || !strings.Contains(err.Error(), "refuses") || !strings.Contains(err.Error(), want) {
			f.t.Errorf("an order with term %d: %v, want a refusal with %q", term, err, want)
		}
	}
	if _, err := f.hosts["h2"].try("setpriv", "--reuid=nobody", "test", "-w", "/run/suffrage-hold.sock"); err == nil {
		f.t.Error("any user may start a hold")
	}
}

// checkHoldEnds kills and freezes each process at each step of a hold on h2. The test is the sender, with the leader's key.
func (f *fleet) checkHoldEnds() {
	h1, h2 := f.hosts["h1"], f.hosts["h2"]
	sender, local := h1.agentClient(), h2.loopbackEtcd()
	for _, step := range []string{"prepared", "held"} {
		for _, victim := range []string{"sender", agentUnit, holdUnit} {
			for _, signal := range []string{"KILL", "STOP"} {
				f.t.Logf("%s: %s gets %s", step, victim, signal)
				ctx, endSender := context.WithCancel(f.t.Context())
				var hold *agent.RemoteHold
				await(f.t, "h2 prepares a hold", func() (err error) {
					hold, err = sender.PrepareHold(ctx, "h2", 0)
					return err
				})
				process := map[string]string{victim: h2.show(agentUnit, "MainPID"), holdUnit: h2.show(holdUnit, "MainPID")}[victim]
				if step == "held" {
					h2.must(hold.Begin())
				}

				switch {
				case victim != "sender":
					h2.run("sh", "-c", "kill -"+signal+" "+process)
				case signal == "KILL":
					endSender()
				}
				if step == "prepared" && victim != "sender" {
					go func() { _ = hold.Begin() }() // it fails, or waits for the frozen process
				}

				// This is far less than the time after which systemd ends a frozen unit.
				writing, cancel := context.WithTimeout(f.t.Context(), 10*time.Second)
				_, err := local.Put(writing, "/held", step+victim+signal)
				cancel()
				h2.must(err)

				endSender()
				if victim != "sender" && signal == "STOP" {
					h2.run("sh", "-c", "kill -CONT "+process)
				}
			}
		}
	}
}

// checkMovesWithoutHold keeps h2 from holding its writes. The leader has to move, and the history has to say why h2 did not hold.
func (f *fleet) checkMovesWithoutHold(released string) {
	h1, h2 := f.hosts["h1"], f.hosts["h2"]
	client := h1.k3sEtcd()
	h2.receive(filepath.Join(released, "suffrage"), "released")
	const dropIn, restart = "/etc/systemd/system/suffrage-agent.service.d/z.conf", "; systemctl daemon-reload; systemctl restart " + agentUnit
	for _, c := range []struct{ fault, repair, why string }{
		{"systemctl kill -s STOP " + agentUnit, "systemctl kill -s CONT " + agentUnit, "it did not answer in time"},
		{"systemctl mask " + holdUnit, "systemctl unmask " + holdUnit + restart, "suffrage-hold.service"},
		{"systemctl mask " + holdUnit + restart, "systemctl unmask " + holdUnit + restart, "suffrage-hold.service is masked"},
		{
			`mv /root/released /usr/local/bin; printf '[Service]\nExecStart=\nExecStart=/usr/local/bin/released agent\n' >` + dropIn + restart,
			"rm " + dropIn + restart, "its agent is older",
		},
	} {
		h2.waitHealthy(3)
		h2.enter(c.fault)
		if strings.HasSuffix(c.fault, restart) {
			eventually(f.t, "h2's agent listens", func() bool { return slices.Contains(h2.listeningPorts(), 7400) })
		}
		_, next := f.leaderAndNext(client, "h1", "h2", "h3")
		if next == "h2" {
			next = "h3"
		}
		want := fmt.Sprintf("writes were not held on h2 (%s", c.why)
		if said := h1.tryToLead(next); !strings.Contains(said, want) {
			f.t.Errorf("%s: lead says %q, want %q", c.fault, said, want)
		}
		if history := h1.run("suffrage", "history", "-o", "json"); !strings.Contains(history, want) {
			f.t.Errorf("%s: the history lacks %q:\n%s", c.fault, want, history)
		}
		h2.enter(c.repair)
	}
	h1.leadTo("h2")
}
