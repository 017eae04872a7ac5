package k3s

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// Agent is the unit of K3s's agent on a host: a host.Unit. It starts only while the host's server is fenced.
type Agent struct {
	server  *Host
	process *Host
}

// AddAgent gives a host the unit of K3s's agent, and does not start it. It skips the test with a real K3s.
func (f *Fleet) AddAgent(h *Host) {
	f.t.Helper()
	if !f.Double {
		f.t.Skip("SKIPPED: K3s's agent needs containerd and a kernel of its own")
	}
	process := &Host{
		Name: h.Name, Address: h.Address, Dir: filepath.Join(h.Dir, "agent"), Env: h.Env,
		Command: "agent", Restart: time.Second, program: h.program,
	}
	if err := os.MkdirAll(filepath.Dir(process.Config()), 0o755); err != nil {
		f.t.Fatal(err)
	}
	h.Agent = &Agent{server: h, process: process}
	f.killAtEnd(process, h.Name+"'s K3s agent")
}

// Start starts K3s's agent with those of the server's settings that an agent knows, as Suffrage's unit does.
func (a *Agent) Start(ctx context.Context) error {
	if !a.server.fenced() {
		return fmt.Errorf("k3s: the agent of %s does not start, because its server is not fenced", a.server.Name)
	}
	unit := k3sconfig.Unit{EnvironmentFiles: []string{}} // it has no variables and no flags
	settings, err := unit.AgentSettings(a.server.DropIns(), func(string) bool { return false }, nil)
	if err != nil {
		return err
	}
	if err := os.WriteFile(a.process.Config(), settings, 0o600); err != nil {
		return err
	}
	return a.process.Start(ctx)
}

// Stop ends K3s's agent and waits for it.
func (a *Agent) Stop(ctx context.Context) error { return a.process.Stop(ctx) }

// State reports whether K3s's agent runs, and how often it has started.
func (a *Agent) State(ctx context.Context) (host.UnitState, error) { return a.process.State(ctx) }
