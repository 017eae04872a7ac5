package systemd

import (
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/mesh-tests/part"
)

// readdress gives a host another address in place of its own.
func (m *machine) readdress(to string) {
	m.t.Helper()
	m.outside("ip", "-n", name(m.name), "addr", "del", m.address+"/24", "dev", "eth0") // first, or a second one goes with it
	m.outside("ip", "-n", name(m.name), "addr", "add", to+"/24", "dev", "eth0")
	m.address = to
}

// TestNewAddresses changes the address of a host without a vote, which follows it by itself, then that of one voter, and
// then those of all hosts at once. At last two voters trade addresses. Each voter takes one command. Votes and data stay.
func TestNewAddresses(t *testing.T) {
	part.In(part.HostsRecover)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3", "h4")
	h1, h4 := f.hosts["h1"], f.hosts["h4"]
	type begun struct{ Next []string }
	enter := func(m *machine, line string) { m.run(strings.Fields(strings.TrimPrefix(line, "sudo "))...) }
	lines := says[begun](h1, "suffrage", "init", "--voters", "3").Next
	enter(f.hosts["h2"], lines[0])
	enter(f.hosts["h3"], lines[1])
	enter(h4, says[begun](h1, "suffrage", "init").Next[0])
	healthy := func(when string) {
		t.Helper()
		eventually(t, "all vote after "+when, func() bool {
			out, err := h1.try("suffrage", "status")
			return err == nil && strings.HasPrefix(out, "healthy: 3 of 3 voters answer")
		})
	}
	healthy("the first start")
	cluster := func() string {
		return says[struct {
			ID string `json:"cluster_id"`
		}](h1, "suffrage", "status").ID
	}
	was := cluster()

	// A voter that the fleet needs is not stopped.
	h2 := f.hosts["h2"]
	process := h2.show(memberUnit, "MainPID")
	h2.run("suffrage", "cluster", "readdress")
	h2.refuses(readdressLine+" --address "+mesh+"120", "h2 does not have the address")
	h2.outside("ip", "-n", name(h2.name), "addr", "add", mesh+"102/24", "dev", "eth0")
	f.hosts["h3"].run("systemctl", "stop", memberUnit)
	h2.refuses(readdressLine+" --address "+mesh+"102", "nothing was changed")
	f.hosts["h3"].run("systemctl", "start", memberUnit)
	if now := h2.show(memberUnit, "MainPID"); now != process {
		t.Errorf("the etcd of h2 was process %s, and is %s", process, now)
	}
	healthy("h3 was away")

	// A serving voter is in maintenance until it serves at its new address.
	eventually(t, "the fleet can do without h2", func() bool { // the voters answer before their data are compared
		_, err := h2.try("suffrage", "cluster", "readdress", "--address", mesh+"102")
		if err != nil && !strings.Contains(err.Error(), "the fleet cannot do without it now") {
			t.Fatal(err)
		}
		return err == nil
	})
	if out := h1.run("suffrage", "status"); !strings.HasPrefix(out, "healthy: 3 of 3") || strings.Contains(out, "host up") {
		t.Errorf("right after h2 moved: %s", out)
	}
	if out := h1.run("suffrage", "history"); !strings.Contains(out, "host down h2") {
		t.Errorf("h2 was not in maintenance: %s", out)
	}
	h2.outside("ip", "-n", name(h2.name), "addr", "del", mesh+"102/24", "dev", "eth0")
	h2.readdress(mesh + "102")
	healthy("h2 gave up its old address")

	h4.readdress(mesh + "104")
	began := time.Now()
	for {
		if out, _ := h1.try("suffrage", "host", "list"); strings.Contains(out, h4.address) {
			break
		}
		if time.Since(began) > 4*time.Minute {
			t.Fatal("h4 does not follow its new address")
		}
		pause()
	}
	t.Logf("h4 followed after %v", time.Since(began).Round(time.Second))

	h3 := f.hosts["h3"]
	h3.readdress(mesh + "103")
	if out, _ := h3.try("suffrage", "status"); !strings.Contains(out, "sudo suffrage cluster readdress") {
		t.Errorf("status on h3 does not say what to do: %s", out)
	}
	t.Log(h3.run("suffrage", "cluster", "readdress"))
	healthy("the new address of h3")

	for i, name := range []string{"h1", "h2", "h3"} {
		f.hosts[name].readdress(mesh + []string{"201", "202", "203"}[i])
	}
	const moved = "the other voters are off or have moved"
	h1.refuses("sudo suffrage cluster readdress", moved)
	var all sync.WaitGroup
	all.Go(func() { t.Log(h1.try("suffrage", "cluster", "readdress", "--confirm", moved)) })
	eventually(t, "the authority is at its new address", func() bool {
		out, _ := h1.try("journalctl", "-q", "-u", authorityUnit, "-g", "the authority is ready.*"+h1.address)
		return out != ""
	})
	for _, name := range []string{"h2", "h3"} {
		all.Go(func() {
			t.Log(f.hosts[name].try("suffrage", "cluster", "readdress", "--authority", h1.address, "--confirm", moved))
		})
	}
	all.Wait()
	healthy("the new addresses of all")
	// etcd's log has the earlier moves of h2 and h3. Their addresses must not come back.
	eventually(t, "every member is listed at its host's address", func() bool {
		out, err := h1.try("suffrage", "status", "-o", "json")
		return err == nil && !strings.Contains(out, "member-unmapped") && !strings.Contains(out, mesh+"102") && !strings.Contains(out, mesh+"103")
	})

	// The CA's host and another voter trade addresses. The datastore of h3 is not rewritten.
	one, two := h1.address, h2.address
	h1.readdress(mesh + "200")
	h2.readdress(one)
	h1.readdress(two)
	h3.outside("ip", "-n", name(h3.name), "neigh", "flush", "all")
	hint(t, h1.refused(readdressLine), "is the listed address of h2")
	first := h1.confirmed(readdressLine)
	all.Go(func() { t.Log(h1.typing("/", "exec 2>&1; "+first)) })
	eventually(t, "the authority is at the old address of h2", func() bool {
		out, _ := h1.try("journalctl", "-q", "-u", authorityUnit, "-g", "the authority is ready.*"+h1.address)
		return out != ""
	})
	second := readdressLine + " --authority " + h1.address
	if out, err := h2.typing("/", "exec 2>&1; "+second); err != nil { // it asks unless the new list has reached it
		h2.enter(second + " " + hint(t, out, `--confirm "[^"]+"`))
	}
	all.Wait()
	healthy("the trade")
	for _, m := range []*machine{h1, h2, h3} {
		list, err := m.etcdClient(ownTLS...).MemberList(t.Context())
		m.must(err)
		for _, member := range list.Members {
			if want := "https://" + f.hosts[member.Name].address + ":2380"; member.PeerURLs[0] != want {
				t.Errorf("%s lists %s at %v, want %s", m.name, member.Name, member.PeerURLs, want)
			}
		}
	}
	if now := cluster(); now != was {
		t.Errorf("it is cluster %s, and was %s", now, was)
	}
}
