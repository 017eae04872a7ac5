package systemd

import (
	"context"
	"crypto/x509"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/part"
)

const (
	authorityUnit = "suffrage-authority.service"
	clockFile     = "/run/clock" // of mesh-tests/lab.sh
	ownCert       = "/etc/suffrage/host.crt"
)

// forward moves the clock of Suffrage's processes on a host to so much after the right time.
func (m *machine) forward(by time.Duration) {
	m.t.Helper()
	f, err := os.OpenFile(m.inside(clockFile), os.O_WRONLY, 0)
	m.must(err)
	defer f.Close()
	_, err = f.WriteAt(binary.NativeEndian.AppendUint64(nil, uint64(by/time.Second)), 0)
	m.must(err)
}

func (m *machine) certificate() *x509.Certificate {
	m.t.Helper()
	cert, err := identity.ParseCertificate([]byte(m.run("cat", ownCert)))
	m.must(err)
	return cert
}

// TestCertificatesRenew moves the clocks of three voters forward by three hours, while their certificates are good
// for one. Every certificate is renewed in time, no write fails, and nothing is restarted.
func TestCertificatesRenew(t *testing.T) {
	part.In(part.HostsOperate)
	if ranBeside(t) {
		return
	}
	program, err := os.ReadFile(os.Getenv("SUFFRAGE_CLOCK_BIN"))
	if err != nil {
		t.Skipf("SKIPPED, nothing was proven: SUFFRAGE_CLOCK_BIN: %v: make systemd", err)
	}
	f := unset(t, "h1", "h2", "h3")
	h1 := f.hosts["h1"]
	for _, m := range f.hosts {
		m.run("rm", "/usr/local/bin/suffrage")
		m.must(os.WriteFile(m.inside("/usr/local/bin/suffrage"), program, 0o755))
		m.run("sh", "-c", "head -c 8 /dev/zero >"+clockFile)
		m.run("systemctl", "set-environment", "SUFFRAGE_LAB_CLOCK="+clockFile)
	}
	h1.put("/etc/systemd/system/"+authorityUnit+".d/short.conf", "[Service]\nExecStart=\nExecStart=/usr/local/bin/suffrage authority --validity 1h\n")
	f.enter()
	h1.put("/root/roster.yaml", "hosts:\n"+says[struct{ Entry string }](h1, "suffrage", "identity", "show").Entry)
	short, err := h1.feed(h1.run("suffrage", "identity", "request"), "suffrage", "identity", "sign", "--dir", "/var/lib/suffrage-authority", "--roster", "/root/roster.yaml", "--validity", "1h", "-")
	h1.must(err)
	_, err = h1.feed(short, "sh", "-c", "cat >"+ownCert)
	h1.must(err)

	began := f.processes()
	ctx, stop := context.WithCancel(t.Context())
	written := make(chan int, 1)
	go func() { written <- f.write(ctx) }()
	renewed := map[string]int{}
	last := map[string]*x509.Certificate{}
	for by := time.Duration(0); by <= 3*time.Hour; by += 10 * time.Minute {
		for _, m := range f.hosts {
			m.forward(by)
		}
		for name, m := range f.hosts {
			eventually(t, name+" has renewed what was due", func() bool {
				cert := m.certificate()
				if old := last[name]; old != nil && !cert.Equal(old) {
					renewed[name]++
				}
				last[name] = cert
				return time.Now().Add(by).Before(identity.RenewAt(cert))
			})
		}
	}
	stop()
	if n := <-written; n == 0 {
		t.Error("nothing was written")
	} else {
		t.Logf("%d writes, each on a new connection; renewals: %v", n, renewed)
	}
	for name, n := range renewed {
		if n < 3 {
			t.Errorf("%s has renewed its certificate %d times in three hours", name, n)
		}
	}
	if now := f.processes(); now != began {
		t.Errorf("something was restarted: before\n%s, now\n%s", began, now)
	}
	f.offline()
}

// offline stops the authority until a certificate is due: the owner learns what to do, and after that one command it
// is renewed.
func (f *fleet) offline() {
	f.t.Helper()
	h1 := f.hosts["h1"]
	warned := func() (n int) {
		s := says[struct{ Decision struct{ Warnings []string } }](h1, "env", "SUFFRAGE_LAB_CLOCK="+clockFile, "suffrage", "status")
		for _, w := range s.Decision.Warnings {
			if strings.HasSuffix(w, "the fleet's authority on h1 does not answer: run there: sudo systemctl start "+strings.TrimSuffix(authorityUnit, ".service")) {
				n++
			}
		}
		return n
	}
	if n := warned(); n != 0 {
		f.t.Errorf("%d warnings while certificates renew themselves", n)
	}
	h1.run("systemctl", "stop", authorityUnit)
	due := identity.RenewAt(h1.certificate())
	for _, m := range f.hosts {
		if at := identity.RenewAt(m.certificate()); at.Before(due) {
			due = at
		}
	}
	for _, m := range f.hosts {
		m.forward(time.Until(due) + time.Minute)
	}
	eventually(f.t, "the owner is told", func() bool { return warned() > 0 })
	h1.run("systemctl", "start", authorityUnit)
	eventually(f.t, "the certificate is renewed", func() bool { return warned() == 0 })
}

// enter makes a fleet of three voters, whose agents look at their certificates every five seconds.
func (f *fleet) enter() {
	f.t.Helper()
	for _, m := range f.hosts {
		m.put("/etc/suffrage/suffrage.yaml", "host: "+m.name+"\nagent:\n  unit: "+memberUnit+"\n  period: 500ms\n")
	}
	lines := says[struct{ Next []string }](f.hosts["h1"], "suffrage", "init", "--voters", "3").Next
	for i, name := range []string{"h2", "h3"} {
		f.hosts[name].run(strings.Fields(strings.TrimPrefix(lines[i], "sudo "))...)
	}
}

// TestNewAuthority takes a host out and replaces the authority of three voters with one command, while a client writes.
// The agents restart etcd, one after the other.
func TestNewAuthority(t *testing.T) {
	part.In(part.HostsOperate)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3", "h4")
	h1, h4 := f.hosts["h1"], f.hosts["h4"]
	f.names = f.names[:3]
	f.enter()
	h4.run(strings.Fields(strings.TrimPrefix(says[struct{ Next []string }](h1, "suffrage", "init").Next[0], "sudo "))...)
	authorities := func(m *machine) (all []string) {
		for part := range strings.SplitAfterSeq(m.run("cat", "/etc/suffrage/ca.crt"), "-----END CERTIFICATE-----\n") {
			if part != "" {
				all = append(all, part)
			}
		}
		return all
	}
	old, before := authorities(h1)[0], f.processes()
	said := h1.run("suffrage", "authority", "replace", "--yes", "--without", "h4")
	if strings.Contains(said, "systemctl restart") {
		t.Errorf("the owner has to restart something: %s", said)
	}
	for _, name := range f.names {
		m := f.hosts[name]
		if all := authorities(m); len(all) != 1 || all[0] == old {
			t.Errorf("%s trusts %d authorities, the old one %t", name, len(all), all[0] == old)
		}
		m.run("suffrage", "identity", "check")
	}
	if out := h1.run("suffrage", "host", "list"); strings.Contains(out, "h4") {
		t.Errorf("h4 is in the fleet still: %s", out)
	}
	if f.processes() == before {
		t.Error("no etcd was restarted")
	}
	history := h1.run("suffrage", "history", "--last", "100")
	for _, name := range f.names {
		if down, up := strings.Count(history, "host down "+name), strings.Count(history, "host up "+name); down < 2 || up != down {
			t.Errorf("%s began %d maintenances and ended %d, want one for each restart: %s", name, down, up, history)
		}
	}
	if _, err := h1.try("suffrage", "host", "invite"); err != nil {
		t.Error(err)
	}
}

// processes are those of Suffrage on all hosts.
func (f *fleet) processes() string {
	f.t.Helper()
	out := f.hosts["h1"].show(authorityUnit, "MainPID")
	for _, name := range f.names {
		for _, unit := range []string{agentUnit, controllerUnit, memberUnit} {
			out += "\n" + name + " " + unit + " " + f.hosts[name].show(unit, "MainPID")
		}
	}
	return out
}

// write writes to every member in turn until the context ends, each time on a new connection with the certificate
// that h1 has then. It gives the number of writes.
func (f *fleet) write(ctx context.Context) (n int) {
	h1, dir := f.hosts["h1"], f.t.TempDir()
	c := etcd.DefaultConfig()
	for _, file := range []struct {
		to   *string
		name string
	}{{&c.CA, "ca.crt"}, {&c.Cert, "host.crt"}, {&c.Key, "host.key"}} {
		*file.to = filepath.Join(dir, file.name)
	}
	for ; ctx.Err() == nil; n++ {
		name := f.names[n%len(f.names)]
		for _, file := range []string{"ca.crt", "host.crt", "host.key"} {
			text, err := h1.try("cat", "/etc/suffrage/"+file)
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600)
			}
			if err != nil {
				f.t.Error(err)
				return n
			}
		}
		c.Endpoints = []string{"https://" + f.hosts[name].address + ":2379"}
		if err := put(c); err != nil {
			f.t.Errorf("write %d, to %s: %v", n, name, err)
		}
	}
	return n
}

func put(c etcd.Config) error {
	client, err := c.Client()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), lasting)
	defer cancel()
	_, err = client.Put(ctx, "written", "x")
	return err
}
