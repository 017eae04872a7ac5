package container

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership"
	"suffrage/membership/host"
)

// The scripts note each call. K3s then stays, and Suffrage fails while the file "refuse" exists.
const (
	fakeK3s = `#!/bin/sh
[ "$1" != --version ] || { echo 'k3s version v1.34.9+k3s1'; exit; }
[ "$2" != --help ] || { echo 'flag needs an argument: -newer'; exit 1; }
echo "k3s $1" >>"${0%/*}/calls"
echo 'time=now level=fatal msg="no such server"'
exec sleep 600
`
	fakeSuffrage = `#!/bin/sh
echo "suffrage $*" >>"${0%/*}/calls"
[ $# != 1 ] || exec sleep 600
[ ! -e "${0%/*}/refuse" ]
`
)

// rig is a host in a fleet, with a datastore.
type rig struct {
	*testing.T
	dir           string
	o             Options
	client        Client
	server, agent Unit
}

func newRig(t *testing.T) *rig {
	dir, err := os.MkdirTemp("", "c") // the path of a socket has to be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	r := &rig{T: t, dir: dir, client: Client{dir}}
	for name, content := range map[string]string{"k3s": fakeK3s, "suffrage": fakeSuffrage, "fleet/hosts.signed": "", "data/server/db/etcd/member/wal/0.wal": ""} {
		r.write(name, content)
	}
	output, err := os.Create(filepath.Join(dir, "output"))
	r.must(err)
	t.Cleanup(func() { output.Close() })
	r.o = Options{Data: dir, Program: filepath.Join(dir, "suffrage"), Output: output, Log: slog.New(slog.DiscardHandler)}
	r.server = r.client.Unit(host.Systemd{Name: "k3s.service", Data: dir, K3s: true})
	r.agent = r.client.Unit(host.Systemd{Name: "k3s-agent.service", Data: dir, Behind: true})
	return r
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) write(name, content string) {
	r.Helper()
	path := filepath.Join(r.dir, name)
	r.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o700)))
}

// manage runs a manager until the returned function stops it, as Docker does.
func (r *rig) manage(unit string, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()
	stop = sync.OnceFunc(func() { cancel(); r.must(<-ended) })
	r.Cleanup(stop)
	polltest.NoError(r, time.Minute, "the manager answers", func() error { _, err := r.client.status(ctx, unit); return err })
	return stop
}

func (r *rig) command(flags ...string) []string {
	return append([]string{filepath.Join(r.dir, "k3s"), "server", "--data-dir", filepath.Join(r.dir, "data"), "--config", filepath.Join(r.dir, "config.yaml")}, flags...)
}

func (r *rig) startK3s(flags ...string) (stop func()) {
	return r.manage("k3s.service", func(ctx context.Context) error { return RunK3s(ctx, r.o, r.command(flags...)) })
}

// wantCalls waits for exactly these calls since the last look.
func (r *rig) wantCalls(want ...string) {
	r.Helper()
	path := filepath.Join(r.dir, "calls")
	polltest.NoError(r, time.Minute, "the calls "+strings.Join(want, ", "), func() error {
		if got, _ := os.ReadFile(path); string(got) != strings.Join(want, "\n")+"\n" {
			return errors.New(string(got))
		}
		return nil
	})
	r.must(os.Remove(path))
}

func (r *rig) kill(unit string) {
	r.Helper()
	s, err := r.client.status(r.Context(), unit)
	if err != nil || s.PID == 0 {
		r.Fatalf("%s does not run: %v", unit, err)
	}
	r.must(syscall.Kill(s.PID, syscall.SIGKILL))
}

// The real orders of a swap work through the entry point, and the fence outlasts it.
func TestFenceChoosesTheRole(t *testing.T) {
	r := newRig(t)
	stop := r.startK3s()
	r.wantCalls("suffrage standby not-replaced", "k3s server")
	s, err := host.New(host.Options{Host: "h1", Data: r.dir, Datastore: filepath.Join(r.dir, "data/server/db/etcd"), Snapshots: filepath.Join(r.dir, "snapshots"),
		Unit: r.server, K3s: &host.K3s{Home: k3sconfig.Home{Config: filepath.Join(r.dir, "config.yaml.d")}, Agent: r.agent}})
	r.must(err)
	order := func(o host.Order) {
		t.Helper()
		o.Term, o.Operation = 1, "op"
		r.must(s.Order(t.Context(), o).Err("h1", o))
	}
	if err := r.agent.Start(t.Context()); err == nil {
		t.Error("K3s's agent started beside the server")
	}
	r.kill("k3s.service")
	r.wantCalls("suffrage standby not-replaced", "k3s server")

	order(host.Order{Verb: membership.Fence, Member: "aa"})
	err = r.server.StartAgain(t.Context())
	if state, _ := r.server.State(t.Context()); !errors.Is(err, host.ErrFenced) || !state.Running {
		t.Errorf("a restart behind the fence: %v, and then %+v", err, state)
	}
	order(host.Order{Verb: membership.Retire, Member: "aa"})
	r.wantCalls("suffrage lead --away", "suffrage standby agent-settings", "k3s agent")
	stop()
	r.startK3s()
	r.wantCalls("suffrage standby agent-settings", "k3s agent")
	if f, err := s.Facts(t.Context()); err != nil || !f.Fenced || f.Running || f.Starts != 0 || f.Datastore {
		t.Errorf("after a restart of the container: %+v, %v", f, err)
	}

	order(host.Order{Verb: membership.StartMember, Peers: map[string]string{"h1": "https://127.0.0.1:2380", "h2": "https://127.0.0.2:2380"}})
	r.wantCalls("suffrage standby before-start", "suffrage standby not-replaced", "k3s server")
	if state, err := r.agent.State(t.Context()); err != nil || state.Running {
		t.Errorf("K3s's agent beside the server: %+v, %v", state, err)
	}
}

// A removed server exits. Its restart is refused, and not tried again.
func TestNoRestartBehindTheFence(t *testing.T) {
	r := newRig(t)
	refused := make(chan struct{})
	r.o.Log = slog.New(slog.NewTextHandler(writerFunc(func(line []byte) {
		if strings.Contains(string(line), "not started") {
			close(refused)
		}
	}), nil))
	stop := r.startK3s()
	r.wantCalls("suffrage standby not-replaced", "k3s server")
	r.write("fence.json", "{}")
	r.kill("k3s.service")
	<-refused
	stop()
	if calls, err := os.ReadFile(filepath.Join(r.dir, "calls")); err == nil {
		t.Errorf("behind the fence: %s", calls)
	}
}

type writerFunc func([]byte)

func (f writerFunc) Write(p []byte) (int, error) { f(p); return len(p), nil }

func TestRemovedServerFoundsNoCluster(t *testing.T) {
	r := newRig(t)
	r.write("data/server/db/etcd/tombstone", "")
	r.write("refuse", "")
	r.startK3s("--cluster-init")
	err := r.server.Start(t.Context())
	if state, _ := r.server.State(t.Context()); err == nil || !strings.Contains(err.Error(), "before-start") || state.Invocation != "" {
		t.Errorf("the start gave %v, and then %+v", err, state)
	}
	r.must(os.Remove(filepath.Join(r.dir, "refuse")))
	polltest.Until(t, time.Minute, "it tries again", func() bool { s, _ := r.server.State(t.Context()); return s.Running })
}

func TestK3sStartsWithoutItsSockets(t *testing.T) {
	r := newRig(t)
	r.write("container", "") // in the way, as a full volume would be
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- RunK3s(ctx, r.o, r.command()) }()
	defer func() { cancel(); r.must(<-ended) }()
	r.wantCalls("suffrage standby not-replaced", "k3s server")
	r.must(os.Remove(filepath.Join(r.dir, "container")))
	polltest.Until(t, time.Minute, "both sockets answer", func() bool {
		s, _ := r.server.State(ctx)
		answers, _ := r.client.compareNetwork()
		return s.Running && answers
	})
}

func TestEntryPointDescribesK3s(t *testing.T) {
	r := newRig(t)
	flags := []string{"--token", "$HOME${a}$$", "--disable-apiserver"}
	r.startK3s(flags...)
	u, err := r.server.K3sUnit(t.Context())
	r.must(err)
	if got, err := u.Command(); err != nil || !slices.Equal(got, r.command(flags...)) {
		t.Errorf("the command line is %q, %v", got, err)
	}
	if s, err := r.server.State(t.Context()); err != nil || !s.EtcdOnly || s.NoKubelet {
		t.Errorf("the state is %+v, %v", s, err)
	}
	if v, err := r.client.K3sVersion(t.Context()); err != nil || !strings.Contains(v, "v1.34.9") {
		t.Errorf("the version is %q, %v", v, err)
	}
	if has, err := r.client.K3sHasFlag(t.Context(), "newer"); err != nil || !has {
		t.Errorf("K3s has the flag: %t, %v", has, err)
	}
	polltest.Until(t, time.Minute, "the log has K3s's error", func() bool {
		log, _ := r.server.Log(t.Context(), time.Time{})
		return strings.Contains(log, "no such server")
	})
	if log, err := r.server.Log(t.Context(), time.Now().Add(time.Hour)); err != nil || log != "" {
		t.Errorf("an old error counts: %q, %v", log, err)
	}
}

func TestWrongSetUps(t *testing.T) {
	r := newRig(t)
	_, silent := r.server.State(t.Context())
	r.startK3s("--disable-etcd")
	elsewhere, unmounted := r.client.checkShared(t.Context(), host.Systemd{Data: "/data"}), r.o
	unmounted.Data = filepath.Join(r.dir, "none")
	for want, err := range map[string]error{
		"does not answer":           silent,
		"remove that setting":       elsewhere,
		"--disable-etcd":            r.server.Start(t.Context()),
		`must begin with "server"`:  RunK3s(t.Context(), r.o, []string{"k3s", "agent"}),
		"mount the same volume":     RunK3s(t.Context(), unmounted, r.command()),
		"another container uses":    RunK3s(t.Context(), r.o, r.command()),
		"cannot run in a container": r.client.Enable(t.Context(), "suffrage-address.service", true),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestOnlyEnabledServicesStartWithTheContainer(t *testing.T) {
	r := newRig(t)
	start := func() func() {
		return r.manage("suffrage-agent.service", func(ctx context.Context) error { return RunServices(ctx, r.o) })
	}
	const authority = "suffrage-authority.service"
	r.write("fence.json", "{}")
	r.startK3s()
	r.wantCalls("suffrage standby agent-settings", "k3s agent")
	stop := start()
	r.must(r.client.Enable(t.Context(), authority, true))
	r.must(r.client.Do(t.Context(), host.JobQueueStart, authority))
	r.wantCalls("suffrage authority")
	r.must(r.client.Do(t.Context(), host.JobTryRestart, "suffrage-controller.service"))
	r.must(r.client.Do(t.Context(), host.JobTryRestart, authority))
	r.wantCalls("suffrage authority")
	r.must(r.client.Enable(t.Context(), authority, false))
	r.must(r.client.Enable(t.Context(), "suffrage-agent.service", true))
	stop()
	start()
	r.wantCalls("suffrage agent")
}

func TestNestCgroups(t *testing.T) {
	r := newRig(t)
	for name, content := range map[string]string{"type": "domain\n", "procs": "7\n", "controllers": "memory\n"} {
		r.write("sys/fs/cgroup/cgroup."+name, content)
	}
	r.must(nestCgroups(r.dir))
	for name, want := range map[string]string{"init/cgroup.procs": "7", "cgroup.subtree_control": "+memory"} {
		if got, _ := os.ReadFile(filepath.Join(r.dir, "sys/fs/cgroup", name)); string(got) != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
}

func TestReplacedServerDoesNotStart(t *testing.T) {
	r := newRig(t)
	r.write("refuse", "")
	r.startK3s()
	if err := r.server.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "not-replaced") {
		t.Errorf("the start gave %v", err)
	}
}
