package systemd

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/mesh-tests/part"
)

// Two hosts with such a link are 600 ms apart, and lose 1 % of their packets.
const slowDelay, slowLoss = 150 * time.Millisecond, 0.005

// slowLinkSettings shorten the windows, the soak and the cooldown. Every
// timeout for a call keeps its default. Each step takes over 20 s here, so the stall time must be minutes.
const slowLinkSettings = `agent: {period: 250ms}
controller:
  stall_time: 3m
  soak: 10s
  separate_machines: true
`

// TestSlowLinks founds a fleet with Suffrage's own etcd on three hosts that are 600 ms apart. Three
// wired hosts join. The first swap is undone, and the second one completes.
func TestSlowLinks(t *testing.T) {
	part.In(part.HostsInstall)
	if ranBeside(t) {
		return
	}
	scriptDelay(t, 2*slowDelay, "h1", "h2", "h3")
	f := unset(t, "h1", "h2", "h3", "h4", "h5", "h6")
	h1, h2 := f.hosts["h1"], f.hosts["h2"]
	for _, name := range f.names[:3] {
		f.hosts[name].impair(slowDelay, slowLoss)
	}
	lines := joinLines.FindAllString(h1.timed("suffrage init --voters 3"), -1)
	f.joinTogether(f.names[1:3], lines)
	f.joinTogether(f.names[3:], h1.invite(3))
	cluster{fleet: f}.configure(slowLinkSettings)
	h2.timed("suffrage host eligible " + strings.Join(f.names, " "))
	f.each(f.names[:3], func(m *machine) error {
		_, err := m.tryTimed("suffrage config set --local address.ip " + mesh + "99/24")
		return err
	})
	f.checkReadOnlyCommands(h2)
	f.hosts["h4"].checkRenewal()
	h2.timed("suffrage snapshot key --new")
	h2.timed("suffrage snapshot backup")
	f.checkVirtualIP(h2)

	h2.timed("suffrage mode active --placement best --yes")
	first := h2.awaitSwap("a swap begins", func(op membership.Operation) bool { return op.Open() })
	h2.timed("suffrage host ineligible " + first.In)
	undone := h2.awaitSwap("it is undone", func(op membership.Operation) bool { return !op.Open() })
	if undone.ID != first.ID || undone.Outcome != membership.Undone {
		t.Fatal(h2.run("suffrage", "operations", "show", undone.ID))
	}
	h2.timed("suffrage host eligible " + first.In)
	h2.timed("suffrage clear-quarantine " + first.In)
	next := h2.awaitSwap("the next swap begins", func(op membership.Operation) bool { return op.ID != first.ID })
	second := h2.awaitSwap("it ends", func(op membership.Operation) bool { return op.ID == next.ID && !op.Open() })
	if t.Log(h2.run("suffrage", "operations", "show", second.ID)); second.Outcome != membership.Completed {
		t.Error("the second swap did not complete")
	}
}

// TestSlowLinksBesideK3s enters a cluster of K3s whose servers are 600 ms apart, and its agent too. It
// logs how much longer status takes than on a LAN, also for the release in SUFFRAGE_RELEASED.
func TestSlowLinksBesideK3s(t *testing.T) {
	part.In(part.HostsK3s)
	if ranBeside(t) {
		return
	}
	scriptDelay(t, 2*slowDelay, "h1", "h2", "h3", "h4")
	f := bootK3s(t, "h1", "h2", "h3", "h4")
	h1, h2 := f.hosts["h1"], f.hosts["h2"]
	var heals []func()
	for _, m := range f.hosts {
		heals = append(heals, m.impair(slowDelay, slowLoss))
	}
	lines := joinLines.FindAllString(h1.timed("suffrage init"), -1)
	f.joinTogether(f.names[1:], append(lines, h1.invite(1)...))
	h1.timed("suffrage host eligible " + strings.Join(f.names, " "))
	f.checkReadOnlyCommands(h2)
	f.checkStatus(f.hosts["h4"]) // it asks the agent of a server
	f.hosts["h4"].checkRenewal()
	h2.timed("suffrage snapshot key --new")
	h2.timed("suffrage snapshot backup")

	programs := []string{"suffrage"}
	if released := os.Getenv("SUFFRAGE_RELEASED"); released != "" {
		h1.receive(filepath.Join(released, "suffrage"), "released")
		programs = append(programs, "/root/released")
	}
	h1.logStatusTimes("600 ms apart", programs)
	f.hosts["h4"].logStatusTimes("600 ms apart", programs[:1])
	for _, heal := range heals {
		heal()
	}
	h1.logStatusTimes("on a LAN", programs)
	f.hosts["h4"].logStatusTimes("on a LAN", programs[:1])
}

// timed runs a command that has to succeed, and logs how long it took.
func (m *machine) timed(line string) string {
	m.t.Helper()
	out, err := m.tryTimed(line)
	m.must(err)
	return out
}

func (m *machine) tryTimed(line string) (string, error) {
	began := time.Now()
	out, err := m.try(strings.Fields(strings.TrimPrefix(line, "sudo "))...)
	m.t.Logf("%s: %.50s: %.1f s", m.name, line, time.Since(began).Seconds())
	return out, err
}

func (m *machine) invite(hosts int) (lines []string) {
	m.t.Helper()
	for range hosts {
		lines = append(lines, joinLines.FindString(m.timed("suffrage host invite")))
	}
	return lines
}

// joinTogether has hosts type their lines at the same moment.
func (f *fleet) joinTogether(names, lines []string) {
	f.t.Helper()
	f.each(names, func(m *machine) error {
		_, err := m.tryTimed(lines[slices.Index(names, m.name)])
		return err
	})
}

// checkStatus waits until status shows the whole fleet. Then it has to do so again: slow is not silent.
func (f *fleet) checkStatus(m *machine) {
	f.t.Helper()
	check := func() error {
		out, err := m.tryTimed("suffrage status")
		for _, wrong := range []string{"not answer", "no answer", "host replace", "could not be read"} {
			if strings.Contains(out, wrong) {
				err = errors.Join(err, fmt.Errorf("status says %q:\n%s", wrong, out))
			}
		}
		return err
	}
	cluster{fleet: f}.await("all hosts have started", check)
	m.must(check())
}

func (f *fleet) checkReadOnlyCommands(m *machine) {
	f.t.Helper()
	f.checkStatus(m)
	var all sync.WaitGroup
	for _, command := range []string{"plan", "explain h3", "host list", "host pending", "mode", "operations list", "history",
		"versions", "config show", "config check", "db status", "rollout status", "snapshot list"} {
		all.Go(func() {
			if _, err := m.tryTimed("suffrage " + command); err != nil {
				f.t.Error(err)
			}
		})
	}
	all.Wait()
}

// checkVirtualIP waits until status names a holder that renews, and logs what each host did with the address.
func (f *fleet) checkVirtualIP(m *machine) {
	f.t.Helper()
	cluster{fleet: f}.await("a host has the virtual IP", func() error {
		if a := says[view.Status](m, "suffrage", "status").Address; a == nil || a.Host == "" || a.Silent {
			return fmt.Errorf("%v", a)
		}
		return nil
	})
	for _, name := range f.names[:3] {
		f.t.Logf("%s:\n%s", name, f.hosts[name].run("journalctl", "--unit", "suffrage-address", "--output", "cat"))
	}
}

// checkRenewal spoils the certificate of a standby, so that its agent asks the CA for a new one.
func (m *machine) checkRenewal() {
	m.t.Helper()
	m.run("truncate", "--size", "0", "/etc/suffrage/host.crt")
	began := time.Now()
	eventually(m.t, m.name+" has a new certificate", func() bool {
		_, err := m.try("test", "-s", "/etc/suffrage/host.crt")
		return err == nil
	})
	m.t.Logf("%s: a renewal: %.1f s", m.name, time.Since(began).Seconds())
}

// awaitSwap returns the newest operation that is as wanted.
func (m *machine) awaitSwap(what string, is func(membership.Operation) bool) (op membership.Operation) {
	m.t.Helper()
	began := time.Now()
	cluster{fleet: &fleet{t: m.t}}.await(what, func() error {
		out, err := m.try("suffrage", "operations", "list", "-o", "json")
		var all []membership.Operation
		if err != nil || json.Unmarshal([]byte(out), &all) != nil {
			return fmt.Errorf("%v: %s", err, out)
		}
		i := slices.IndexFunc(all, is)
		if i < 0 {
			return errors.New(out)
		}
		op = all[i]
		return nil
	})
	m.t.Logf("%s: %.0f s", what, time.Since(began).Seconds())
	return op
}

// logStatusTimes runs status five times with each program, by turns.
func (m *machine) logStatusTimes(links string, programs []string) {
	took := map[string][]time.Duration{}
	for range 5 {
		for _, program := range programs {
			began := time.Now()
			_, _ = m.try(program, "status") // a release may fail
			took[program] = append(took[program], time.Since(began).Round(10*time.Millisecond))
		}
	}
	m.t.Logf("%s: status %s: %v", m.name, links, took)
}
