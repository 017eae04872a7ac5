package loopback

import (
	"bytes"
	"context"
	"encoding/json"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/base/config"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/apart"
	"suffrage/mesh-tests/scripted"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// The exit codes that docs/reference/json.md promises.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

// ranBesideWithSlowH3 is RanBeside for a demo with --slow h3=DELAY.
func ranBesideWithSlowH3(t *testing.T, delay time.Duration) bool {
	t.Helper()
	return apart.RanScripted(t, scripted.Script{Hosts: map[string]scripted.Host{"h3": {Delay: delay}}})
}

// ownersFleet is a demo fleet and an owner with a shell.
type ownersFleet struct {
	t            *testing.T
	program, dir string
}

func newOwnersFleet(t *testing.T) *ownersFleet {
	t.Helper()
	return &ownersFleet{t: t, program: Program(t), dir: filepath.Join(t.TempDir(), "fleet")}
}

// start starts the demo, and waits for a controller's first round.
func (f *ownersFleet) start(args ...string) {
	f.t.Helper()
	// At the demo's own period five hosts fill two slow cores, and then the test's commands make them unfit.
	cmd := exec.Command(f.program, append([]string{"demo", "--dir", f.dir, "--period", "100ms"}, args...)...)
	var said bytes.Buffer
	cmd.Stderr = &said
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} // it ends even if the test is killed
	if err := Ahead(cmd.Start); err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait() // it was stopped, which is an error of its own
		if f.t.Failed() {
			f.t.Log(said.String())
			f.logControllers()
		}
		LeftNothing(f.t, f.dir)
	})
	f.wait("etcd answers", func() bool {
		_, code := f.run("h1", "host", "list")
		return code == exitOK
	})
	// In its first round a controller records the voters, and from then on older samples do not count. Before that, a command
	// counts the full windows that scripted agents start with. So its preview could accept what the controller then refuses.
	client := f.client()
	f.wait("a controller has recorded the voters", func() bool {
		ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
		defer cancel()
		record, err := etcd.LoadRecord(ctx, client)
		return err == nil && record.ClusterID != ""
	})
}

// logControllers logs the end of each controller's log. It has the reasons for refusals and failed steps.
func (f *ownersFleet) logControllers() {
	logs, _ := filepath.Glob(filepath.Join(f.dir, "h*", "controller.log"))
	for _, log := range logs {
		text := f.read(log)
		f.t.Logf("%s:\n%s", log, text[max(0, len(text)-8000):])
	}
}

// waitTimeout is long enough for a machine that is busy with other tests.
const waitTimeout = 8 * time.Minute

// wait waits for a condition. If it never comes, the test fails with the fleet's last decision.
func (f *ownersFleet) wait(what string, done func() bool) {
	f.t.Helper()
	// Each look is a command, and one after the other they take a third of a core.
	for deadline := time.Now().Add(waitTimeout); !done(); time.Sleep(700 * time.Millisecond) {
		if time.Now().After(deadline) {
			decision, _ := f.run("h1", "plan")
			f.t.Fatalf("never: %s; the last decision:\n%s", what, decision)
		}
	}
}

// run runs one command on a host and gives its answer, or all that it said instead.
func (f *ownersFleet) run(host string, args ...string) (string, int) {
	cmd := exec.CommandContext(f.t.Context(), f.program, append(args, "--config", filepath.Join(f.dir, host, "suffrage.yaml"))...)
	var out, said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &said
	if err := cmd.Run(); err != nil {
		return said.String() + out.String(), cmd.ProcessState.ExitCode()
	}
	return out.String(), exitOK
}

// run1 runs a command with -o json and gives its answer.
func run1[T any](f *ownersFleet, host string, args ...string) (v T) {
	f.t.Helper()
	out, code := f.run(host, append(args, "-o", "json")...)
	if code != exitOK {
		f.t.Fatalf("suffrage %s: exit %d\n%s", strings.Join(args, " "), code, out)
	}
	if err := json.Unmarshal([]byte(out), &v); err != nil {
		f.t.Fatalf("suffrage %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return v
}

// until asks for the status on a host until it is as it should be.
func (f *ownersFleet) until(what, host string, ok func(view.Status) bool) (s view.Status) {
	f.t.Helper()
	defer func() {
		if f.t.Failed() {
			f.t.Logf("last seen: %s\n%+v", s.Decision.Key(), s.Decision)
		}
	}()
	f.wait(what, func() bool {
		s = run1[view.Status](f, host, "status")
		return ok(s)
	})
	f.t.Logf("%s: %s", what, s.Decision.Key())
	return s
}

// cont lets frozen processes go on.
func (f *ownersFleet) cont(pids ...int) {
	f.t.Helper()
	for _, p := range pids {
		if err := syscall.Kill(p, syscall.SIGCONT); err != nil {
			f.t.Fatal(err)
		}
	}
}

func refuses(code membership.Code, subject string) func(view.Status) bool {
	return func(s view.Status) bool {
		return slices.ContainsFunc(s.Decision.Refusals, func(r membership.Refusal) bool {
			return r.Code == code && r.Subject == subject
		})
	}
}

// kill signals the process of a host.
func (f *ownersFleet) kill(role, host string, sig syscall.Signal) int {
	f.t.Helper()
	pid := f.process(role, host)
	if pid == 0 {
		f.t.Fatalf("no process of %s on %s", role, host)
	}
	if err := syscall.Kill(pid, sig); err != nil {
		f.t.Fatal(err)
	}
	return pid
}

// runs reports whether there is the process of a host.
func (f *ownersFleet) runs(role, host string) bool { return f.process(role, host) != 0 }

// process is that of a host, found by its command line, 0 for none.
func (f *ownersFleet) process(role, host string) int {
	f.t.Helper()
	lines, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		f.t.Fatal(err)
	}
	config := filepath.Join(f.dir, host, "suffrage.yaml")
	for _, l := range lines {
		b, err := os.ReadFile(l)
		if err != nil {
			continue
		}
		args := strings.Split(string(b), "\x00")
		if slices.Contains(args, role) && slices.Contains(args, config) {
			pid, err := strconv.Atoi(filepath.Base(filepath.Dir(l)))
			if err != nil {
				f.t.Fatal(err)
			}
			return pid
		}
	}
	return 0
}

// settings are those of a host.
func (f *ownersFleet) settings(host string) settings.Settings {
	f.t.Helper()
	s := settings.Default()
	if err := config.Load(filepath.Join(f.dir, host, "suffrage.yaml"), &s); err != nil {
		f.t.Fatal(err)
	}
	return s
}

// read returns a file of the fleet.
func (f *ownersFleet) read(path string) string {
	f.t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		f.t.Fatal(err)
	}
	return string(content)
}

// network is how the addresses of the hosts begin: 127.0.1. where no other fleet
// stands.
func (f *ownersFleet) network() string {
	f.t.Helper()
	u, err := url.Parse(f.settings("h1").Etcd.Endpoints[0])
	if err != nil {
		f.t.Fatal(err)
	}
	return strings.TrimSuffix(u.Hostname(), "1")
}

// client is that of any program on h1.
func (f *ownersFleet) client() *clientv3.Client {
	f.t.Helper()
	client, err := f.settings("h1").Etcd.Client()
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { client.Close() })
	return client
}
