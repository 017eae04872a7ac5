package standby

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// agentFile has the settings of K3s's agent, in data. Its unit names it (deploy/systemd/k3s).
const agentFile = k3sconfig.AgentFile

// checkK3sAgent checks that K3s's agent would start with its settings, because it runs whenever the host has no
// vote.
func (h Host) checkK3sAgent(ctx context.Context) []Check {
	const name = "k3s"
	if h.K3s.AgentUnit == "" {
		return nil
	}
	u, err := h.ReadK3sUnit(ctx, host.Systemd{Name: h.K3s.AgentUnit, Data: h.Data, Behind: true})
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
		found := fmt.Sprintf("%s in %s has the K3s agent read %s, and not the settings that Suffrage writes for it",
			at.Variable, at.From, at.Value)
		return []Check{wrong(name, found, "take it out of "+at.From)}
	}
	if conflicts := u.Conflicts(s); len(conflicts) > 0 {
		return []Check{wrong(name, h.StripRoot(conflicts[0].Found), h.StripRoot(conflicts[0].Help))}
	}
	own, err := k3sconfig.ServersOwn(h.underRoot(h.K3s.ConfigDir))
	if err != nil {
		return []Check{unknown(name, err)}
	}
	if len(own) == 0 {
		return nil
	}
	found := fmt.Sprintf("the K3s agent does not know %s, which K3s's files have: %s would not start while this host has no vote",
		strings.Join(own, ", "), h.K3s.AgentUnit)
	return []Check{wrong(name, found,
		fmt.Sprintf("%s gives it settings of its own; K3s need not be restarted", prepareCommand))}
}
