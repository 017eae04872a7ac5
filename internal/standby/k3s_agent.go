package standby

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"suffrage/membership/host"
)

// agentFile has the settings of K3s's agent, in data. Its unit names it (deploy/systemd/k3s).
const agentFile = "k3s-agent.yaml"

// WriteAgentSettings gives K3s's agent what it needs of the settings that K3s's server has
// here. The unit of the agent calls it before each start, so that no file of the owner's is
// changed for it.
func (h Host) WriteAgentSettings(ctx context.Context) error {
	text, err := h.agentSettings(ctx, func(variable string) bool { return os.Getenv(variable) != "" })
	if err != nil {
		return fmt.Errorf("standby: settings of K3s's agent: %w", err)
	}
	return replace(h.at(filepath.Join(h.Data, agentFile)), text, former{Mode: 0o600, UID: os.Geteuid(), GID: os.Getegid()})
}

// agentSettings returns that file. has reports whether the agent has a variable of its own.
func (h Host) agentSettings(ctx context.Context, has func(variable string) bool) ([]byte, error) {
	u, err := h.k3sUnit(ctx, h.server())
	if err != nil {
		return nil, err
	}
	agent, err := h.k3sUnit(ctx, host.Systemd{Name: h.K3s.AgentUnit, Data: h.Data, Behind: true})
	if err != nil {
		return nil, err
	}
	command, err := agent.Command()
	if err != nil {
		return nil, err
	}
	return u.AgentSettings(h.K3s.ConfigDir, has, command)
}

// k3sAgent looks whether K3s's agent would start, which takes its turn on every host that
// has no vote.
func (h Host) k3sAgent(ctx context.Context) []Check {
	const name = "k3s"
	if h.K3s.AgentUnit == "" {
		return nil
	}
	u, err := h.k3sUnit(ctx, host.Systemd{Name: h.K3s.AgentUnit, Data: h.Data, Behind: true})
	if err != nil {
		return []Check{unknown(name, err)}
	}
	s, err := u.Settings(h.K3s.ConfigDir)
	if err != nil {
		return []Check{unknown(name, err)}
	}
	switch at := s.Last("config"); {
	case at.Variable == "": // prepared by an earlier release, or not yet
	case at.Value == filepath.Join(h.Data, agentFile):
		return nil
	default:
		return []Check{wrong(name, fmt.Sprintf("%s in %s has K3s's agent read %s, and not the settings that Suffrage writes for it", at.Variable, at.From, at.Value), "take it out of "+at.From)}
	}
	if conflicts := u.Conflicts(s); len(conflicts) > 0 {
		return []Check{wrong(name, h.from(conflicts[0].Found), h.from(conflicts[0].Help))}
	}
	own, err := host.ServersOwn(h.at(h.K3s.ConfigDir))
	if err != nil {
		return []Check{unknown(name, err)}
	}
	if len(own) == 0 {
		return nil
	}
	return []Check{wrong(name, fmt.Sprintf("K3s's agent does not know %s, which K3s's files have: %s would not start while this host has no vote", strings.Join(own, ", "), h.K3s.AgentUnit),
		prepares+" gives it settings of its own; K3s need not be restarted")}
}
