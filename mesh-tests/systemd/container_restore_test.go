package systemd

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
)

// TestContainerRestore has two servers from ordinary Compose files, and no native host. It loses the quorum twice, and
// types the commands that Suffrage prints: first to reset from the survivor's own data, and then from a bundle.
func TestContainerRestore(t *testing.T) {
	part.In(part.HostsDocker)
	if ranBeside(t) {
		return
	}
	if os.Getenv(k3s.Variable) != "" {
		t.Skip("SKIPPED: K3s's agent needs containerd; this test has the stand-in")
	}
	d := bootDocker(t, "d1", mesh+"13", copyK3s(t))
	c1 := d.ordinaryCompose("c1", mesh+"21", "--cluster-init")
	c1.waitStarted()
	c1.addSuffrage()
	join := hint(t, c1.sh(inSuffrage+"suffrage init"), containerJoin)
	c2 := d.ordinaryCompose("c2", d.address, "--disable-apiserver --server https://"+c1.address+":6443")
	c2.waitStarted()
	c2.addSuffrage()
	t.Log(c2.sh(join))

	c1.typeAsShown("(umask 077 && " + inSuffrage + "suffrage snapshot key --new > backup.key)")
	hint(t, c1.refused(inSuffrage+"suffrage snapshot save --bundle /tmp/fleet.age"), "Save it in /backups")
	c1.typeAsShown(inSuffrage + "suffrage snapshot save --bundle fleet.age")
	c1.sh("docker compose up -d --no-deps --force-recreate install suffrage; test -s suffrage/backups/fleet.age")
	c1.sh(inSuffrage + "suffrage host pin c1")
	wantPinned := func(want bool) {
		t.Helper()
		var marks string
		polltest.Every(t, time.Second, 2*lasting, "the API server answers", func() (err error) {
			marks, err = c1.try(inSuffrage + "suffrage host list")
			return err
		})
		if strings.Contains(marks, "pinned") != want {
			t.Errorf("c1 was pinned after the bundle was saved, and the marks are:\n%s", marks)
		}
	}
	hint(t, c1.refused(inSuffrage+"suffrage cluster reset"), "nothing is lost")

	c2.sh("docker compose kill")
	polltest.Every(t, time.Second, lasting, "status names the page on recovery", func() error {
		said, _ := c1.try(inSuffrage + "suffrage status")
		if !strings.Contains(said, "docs/5-trouble/recovery.md") {
			return errors.New(said)
		}
		return nil
	})
	said := c1.sh(c1.confirmed(inSuffrage + "suffrage cluster reset"))
	t.Log(said)
	c1.waitVoters(1)
	wantPinned(true)

	c2.sh("docker compose up -d")
	polltest.Every(t, time.Second, lasting, "c2 knows that its cluster was replaced", func() error {
		if log := c2.sh("docker compose logs server"); !strings.Contains(log, "cluster-replaced") {
			return errors.New(log)
		}
		return nil
	})
	if pid := c2.k3s()["server"]; pid != "" {
		t.Errorf("the old voter c2 runs K3s's server as process %s", pid)
	}
	t.Log(c2.sh(c2.confirmed(hint(t, said, containerJoin) + " --aside")))
	c1.waitVoters(2)

	c2.sh("docker compose kill")
	c1.sh(inSuffrage + "suffrage container service stop k3s")
	t.Log(c1.sh(c1.confirmed("<backup.key " + inSuffrage + "suffrage init --from fleet.age --key -")))
	c1.sh("docker compose down; docker compose up -d")
	c1.waitVoters(1)
	wantPinned(false)
}

const containerJoin = inSuffrage + `suffrage join \S+ \S+`

// refused returns what a command says that has to fail.
func (p project) refused(script string) string {
	p.d.t.Helper()
	out, err := p.try(script)
	if err == nil {
		p.d.t.Fatalf("%s was not refused:\n%s", script, out)
	}
	return out + err.Error()
}

// confirmed adds the confirmation that a command asks for.
func (p project) confirmed(script string) string {
	p.d.t.Helper()
	return script + " " + hint(p.d.t, p.refused(script), `--confirm "[^"]+"`)
}

// waitStarted waits until K3s's server runs, and has a datastore.
func (p project) waitStarted() {
	p.d.t.Helper()
	polltest.Every(p.d.t, time.Second, lasting, "K3s has started on "+p.name, func() error {
		if p.k3s()["server"] == "" {
			return errors.New("it does not run")
		}
		_, err := p.try("test -d /srv/docker/volumes/" + p.name + "_k3s-server/_data/server/db/etcd/member/wal")
		return err
	})
}

// waitVoters waits until status shows a controller, and one or two voters that answer.
func (p project) waitVoters(n int) {
	p.d.t.Helper()
	answer := map[int]string{1: "the only voter answers", 2: "2 of 2 voters answer"}[n]
	polltest.Every(p.d.t, time.Second, 2*lasting, p.name+" says that "+answer, func() error {
		said, err := p.try(inSuffrage + "suffrage status")
		if !strings.Contains(said, answer) || !strings.Contains(said, "The controller runs on") || strings.Contains(said, "cluster accept") {
			return errors.Join(err, errors.New(said))
		}
		return nil
	})
}
