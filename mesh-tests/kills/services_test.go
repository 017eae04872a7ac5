package kills

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/owner/machine"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

var memberUnit, k3sUnit = distro.Etcd.ServerUnit, distro.K3s.ServerUnit

// manager imitates one host's systemd. It stops a service with SIGKILL.
type manager struct {
	config string
	k3s    *fakeK3s // nil if K3s is not installed
	// runsController is false in the tests that need none, which saves processor time.
	runsController bool
	// beforeJob may be nil.
	beforeJob func(job host.Job, unit string)

	mu      sync.Mutex
	enabled map[string]bool
	stops   map[string]func() // of the units that run
}

func (m *manager) File(_ context.Context, u host.Systemd) (host.UnitFile, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := host.UnitFile{Loaded: "loaded", Enabled: "disabled"}
	switch {
	case u.Name == k3sUnit && m.k3s != nil:
		f.Program, f.Fragment = []string{k3sProgram, "server"}, k3sUnitFile
	case !strings.HasPrefix(u.Name, "suffrage"):
		return host.UnitFile{Loaded: "not-found"}, nil
	}
	if m.enabled[u.Name] {
		f.Enabled = "enabled"
	}
	if m.stops[u.Name] != nil {
		f.Running, f.PID, f.Started = true, 1, time.Unix(1, 0)
	}
	return f, nil
}

func (m *manager) ActiveServices(context.Context) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.stops)), nil
}

func (m *manager) Reload(context.Context) error { return nil }

func (m *manager) Enable(_ context.Context, unit string, on bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.enabled[unit] = on
	return nil
}

func (m *manager) Do(_ context.Context, job services.Job) error { return m.runJob(job.Parts()) }

func (m *manager) runJob(job host.Job, unit string) error {
	if m.beforeJob != nil {
		m.beforeJob(job, unit)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch job {
	case host.JobStop, host.JobKill:
		m.stopUnit(unit)
	case host.JobRestart, host.JobQueueRestart:
		m.stopUnit(unit)
		return m.startUnit(unit)
	case host.JobStart, host.JobQueueStart:
		return m.startUnit(unit)
	}
	return nil
}

func (m *manager) stopUnit(unit string) {
	if stop := m.stops[unit]; stop != nil {
		stop()
		delete(m.stops, unit)
	}
}

func (m *manager) switchOff() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for unit := range m.stops {
		m.stopUnit(unit)
	}
}

func isFencedByMove(unit string) bool {
	return durable.Exists("/etc/systemd/system", unit+".d", "suffrage-move.fence")
}

func (m *manager) startUnit(unit string) (err error) {
	stop := func() {}
	switch {
	case m.stops[unit] != nil:
		return nil
	case isFencedByMove(unit):
		return fmt.Errorf("%s is fenced", unit)
	case unit == k3sUnit:
		stop, err = m.k3s.start()
	case unit == memberUnit, unit == machine.AgentUnit, unit == machine.AuthorityUnit, unit == machine.ControllerUnit && m.runsController:
		stop, err = m.startDaemon(unit)
	}
	if err == nil {
		m.stops[unit] = stop
	}
	return err
}

// startDaemon runs one of Suffrage's services, and starts it again whenever it ends.
func (m *manager) startDaemon(unit string) (stop func(), err error) {
	s, err := settings.Load(m.config)
	if err == nil && unit == machine.AgentUnit && strings.HasSuffix(s.Agent.Unit, ".service") {
		s.Path, err = copyWithoutUnit(m.config)
	}
	if err != nil {
		return nil, err
	}
	log, err := os.OpenFile("/run/"+s.Host+"-"+unit+".log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	start := func() *exec.Cmd {
		cmd := exec.CommandContext(ctx, testProgram, s.Path, s.AuthorityDir())
		cmd.Args[0], cmd.Stderr = unit, log
		if err := cmd.Start(); err != nil {
			fmt.Fprintln(log, err)
		}
		return cmd
	}

	// Until a child runs its program, it holds this process's sockets. So the job waits for that, or a killed command's port stays in use.
	cmd := start()
	var running sync.WaitGroup
	running.Go(func() {
		defer log.Close()
		for {
			_ = cmd.Wait() // its log has the reason
			if !poll.Sleep(ctx, time.Second) {
				return
			}
			cmd = start()
		}
	})
	return func() { cancel(); running.Wait() }, nil
}

// copyWithoutUnit returns settings for an agent that would otherwise need the real systemd.
func copyWithoutUnit(path string) (string, error) {
	content, err := os.ReadFile(path)
	if err == nil {
		content, err = machine.WithKeys(path, content, map[string]string{"agent.unit": ""})
	}
	return path + ".agent", errors.Join(err, os.WriteFile(path+".agent", content, 0o600))
}

// orderedMember is a host's member as its agent controls it.
type orderedMember struct {
	manager *manager
	// failsRestart makes each order to restart fail.
	failsRestart atomic.Bool
	restarts     atomic.Int32
}

func (o *orderedMember) Start(ctx context.Context) error {
	return o.manager.runJob(host.JobStart, memberUnit)
}

func (o *orderedMember) Stop(ctx context.Context) error {
	return o.manager.runJob(host.JobStop, memberUnit)
}

func (o *orderedMember) StartAgain(ctx context.Context) error {
	if o.failsRestart.Load() {
		return errors.New("permission denied")
	}
	o.restarts.Add(1)
	return o.manager.runJob(host.JobRestart, memberUnit)
}

func (o *orderedMember) State(ctx context.Context) (host.UnitState, error) {
	f, err := o.manager.File(ctx, host.Systemd{Name: memberUnit})
	return host.UnitState{Running: f.Running, Starts: 1 + int(o.restarts.Load())}, err
}
