package install

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"golang.org/x/sys/unix"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/disk"
	"suffrage/internal/host/services"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/rules/distro"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/agent"
	"suffrage/membership/host"
)

func init() {
	wal.SegmentSizeBytes = 1 << 20 // allocating etcd's usual log would take most of the time
}

// hostDirs are the directories that init, join and leave change.
var hostDirs = []string{"/etc", "/usr/local", "/var/lib"}

// sandboxHost is the host h1 at 127.0.0.1, and its service manager. It runs the real agent, CA and etcd in this process.
type sandboxHost struct {
	unitFiles
	t *testing.T
	// stops has a function for each unit that runs.
	stops map[string]func()
	// api and stopK3s are nil without K3s.
	api     *apiServer
	stopK3s func()
	// first is the fleet's first host, unless this one is. code is its invitation.
	first *Installer
	code  string
}

// newSandboxHost hides the machine's files behind empty directories until the test ends.
func newSandboxHost(t *testing.T) *sandboxHost {
	for _, dir := range append([]string{"/run", "/usr/lib/systemd"}, hostDirs...) {
		if durable.Exists(dir) {
			must(t, unix.Mount(disk.LabMount, dir, "tmpfs", 0, "mode=755"))
			t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
		}
	}
	h := &sandboxHost{unitFiles: unitFiles{root: "/"}, t: t, stops: map[string]func(){}}
	h.write("/etc/passwd", "root:x:0:0::/:\nsuffrage:x:0:0::/:\n")
	must(t, os.MkdirAll(h.link(""), 0o755))
	machinetest.UseManager(t, h)
	return h
}

func (h *sandboxHost) write(path, text string) {
	must(h.t, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755))
}

func (h *sandboxHost) File(ctx context.Context, unit host.Systemd) (host.UnitFile, error) {
	f, err := h.unitFiles.File(ctx, unit)
	f.Running = f.Running || h.stops[unit.Name] != nil
	return f, err
}

func (h *sandboxHost) Enable(ctx context.Context, unit string, on bool) error {
	if on {
		return h.unitFiles.Enable(ctx, unit, true)
	}
	return os.RemoveAll(h.link(unit))
}

func (h *sandboxHost) Do(_ context.Context, j services.Job) error {
	job, unit := j.Parts()
	switch stop := h.stops[unit]; {
	case job == host.JobStart && stop == nil:
		s, err := settings.Load(settings.DefaultPath)
		must(h.t, err)
		h.stops[unit] = h.startUnit(s, unit)
	case job == host.JobStop && stop != nil:
		stop()
		delete(h.stops, unit)
	case job != host.JobStart && job != host.JobStop:
		return fmt.Errorf("unexpected: %s %s", job, unit)
	}
	return nil
}

var quietLog = slog.New(slog.DiscardHandler)

func (h *sandboxHost) startUnit(s settings.Settings, unit string) (stop func()) {
	switch {
	case unit == machine.AgentUnit:
		return h.startAgent(s)
	case unit == machine.AuthorityUnit:
		return h.startCA(s)
	case unit == distro.Etcd.ServerUnit && s.Founders() != nil:
		return h.startEtcd(s)
	}
	return func() {}
}

// serve runs a service until stop is called, or the test ends.
func (h *sandboxHost) serve(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(h.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx); ctx.Err() == nil {
			h.t.Log("a service has ended:", err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	h.t.Cleanup(stop)
	return stop
}

func (h *sandboxHost) startAgent(s settings.Settings) (stop func()) {
	key, err := identity.LoadKey(s.KeyFile())
	must(h.t, err)
	_, self, _ := s.ListEntry()
	s.Agent.Dir, s.Agent.Metrics = "/run/probes-"+s.Host, self.Address.String()+":7401"
	if h.first != nil && s.Host == h.first.Settings.Host { // join waits until this agent has read the new list
		s.Agent.Period, s.Agent.PingTimeout = s.Agent.Period/100, s.Agent.PingTimeout/10
	}
	a, err := agent.New(agent.Options{Config: s.Agent, Host: s.Host, Key: key, Roster: s.HostList(), Software: "test",
		Log: quietLog, Registry: prometheus.NewRegistry(), Etcd: agent.EtcdOptions{Standing: s.Standing}})
	must(h.t, err)
	return h.serve(a.Run)
}

// startCA first moves the CA's folder, as systemd does.
func (h *sandboxHost) startCA(s settings.Settings) (stop func()) {
	dir, private := s.AuthorityDir(), authority.Dirs(s)[1]
	// systemd's link is relative. Without root, /var has another owner here, and durable.OpenDir refuses an absolute link.
	link, err := filepath.Rel(filepath.Dir(dir), private)
	must(h.t, err, os.MkdirAll(filepath.Dir(private), 0o700), os.Rename(dir, private), os.Symlink(link, dir))
	server, err := admission.New(authority.Options(s, dir, quietLog))
	must(h.t, err)
	stop = h.serve(server.Run)
	polltest.Until(h.t, time.Minute, "the CA listens", func() bool {
		return admission.Command(h.t.Context(), dir, "pending", admission.OwnerRequest{}, &admission.Open{}) == nil
	})
	return stop
}

func (h *sandboxHost) startEtcd(s settings.Settings) (stop func()) {
	m, err := s.MemberConfig()
	must(h.t, err, member.Create(m.DataDir, s.Host, m.InitialCluster, "test"))
	m.Metrics, m.Heartbeat, m.ElectionTimeout = "", m.Heartbeat/10, m.ElectionTimeout/10
	var ready atomic.Bool
	start := member.Start{Log: quietLog, Registerer: prometheus.NewRegistry(), Ready: func() { ready.Store(true) }}
	stop = h.serve(func(ctx context.Context) error { return start.Run(ctx, m) })
	polltest.Until(h.t, time.Minute, "etcd serves", ready.Load)
	return stop
}

// createOtherFleet makes a fleet's files outside hostDirs. k3s is nil if Suffrage runs its etcd.
func (h *sandboxHost) createOtherFleet(name, address string, k3s *localk3s.Installation) *Installer {
	s, dir := settings.Default(), "/run/"+name
	s.Host, s.Dir, s.Data = name, dir+"/etc", dir+"/data"
	if k3s != nil {
		s = k3s.ApplyTo(s)
	}
	e := &Installer{Options: Options{Address: address}, Settings: s, K3s: k3s, HasConfig: true}
	_, err := e.CreateFleet(h.t.Context(), 1)
	must(h.t, err)
	e.Settings.Complete()
	return e
}

// startFirstHost runs the host h0 at 127.0.0.2, and has it invite this one.
func (h *sandboxHost) startFirstHost() {
	if h.api == nil {
		h.first = h.createOtherFleet("h0", firstAddress, nil)
		h.startEtcd(h.first.Settings)
	} else {
		k3s := &localk3s.Installation{Dirs: distro.K3s.Paths, Address: netip.MustParseAddr(firstAddress), Port: k3sconfig.DefaultPort}
		h.first = h.createOtherFleet("h0", firstAddress, k3s)
		must(h.t, h.first.grantAccess(h.t.Context()))
	}
	h.startAgent(h.first.Settings)
	h.startCA(h.first.Settings)
	var invited admission.Invited
	must(h.t, admission.Command(h.t.Context(), h.first.Settings.AuthorityDir(), "invite", admission.OwnerRequest{}, &invited))
	h.code = fmt.Sprint(invited.Code)
}

const firstAddress = "127.0.0.2"

// varying matches the times and key IDs in names.
var varying = regexp.MustCompile(`\d{8}T\d{6}Z|[0-9a-f]{20}`)

// describe lists the host's files, the units that run, and what the fleet and Kubernetes know of the host.
func (h *sandboxHost) describe() string {
	lines := slices.Sorted(maps.Keys(h.stops))
	for _, dir := range hostDirs {
		must(h.t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			switch name := filepath.Base(path); {
			case strings.HasPrefix(name, ".suffrage-new-"): // a service is just writing it
				return nil
			case err != nil:
				return err
			case name == "member": // etcd's own files
				return fs.SkipDir
			}
			lines = append(lines, fmt.Sprint(path, " ", info.Mode()))
			return nil
		}))
	}
	if s, err := settings.Load(settings.DefaultPath); err == nil {
		written, _ := os.ReadFile(s.Path)
		_, _, problems := hostcheck.Identity(s)
		lines = append(lines, string(written), fmt.Sprint("problems: ", problems))
	}
	if h.first != nil {
		list, err := admission.ListIn(h.first.Settings.AuthorityDir()).LoadList()
		must(h.t, err)
		lines = append(lines, fmt.Sprint("hosts in the fleet: ", len(list.Hosts)))
	}
	if h.api != nil {
		lines = append(lines, h.api.paths()...)
	}
	return varying.ReplaceAllString(strings.Join(lines, "\n"), "X")
}
