package standby

import (
	"context"
	"path"

	"suffrage/internal/host/guest"
	"suffrage/internal/host/manifest"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// Guest reads both of K3s's units, for the package that keeps Suffrage's additions to their settings.
func (h Host) Guest(ctx context.Context) (k guest.K3s, err error) {
	k = guest.K3s{Name: h.Entry.Name, Data: h.Data, Twin: h.TwinUnit(), Address: h.Entry.Address, Others: h.Others,
		Paths: distro.Paths{DataDir: h.K3s.DataDir, ConfigDir: h.K3s.ConfigDir}}
	k.FleetCA = func() []byte {
		ca, _ := h.readFleetCluster()
		return ca
	}
	k.Server, err = h.ReadK3sUnit(ctx, h.ServerUnit())
	if err == nil && h.K3s.AgentUnit != "" {
		k.Agent, err = h.ReadK3sUnit(ctx, host.Systemd{Name: h.K3s.AgentUnit, Data: h.Data, Behind: true})
	}
	return k, err
}

// TwinUnit returns the unit of K3s that Suffrage makes from the other one, or "".
func (h Host) TwinUnit() string {
	if h.InContainer() {
		return h.K3s.AgentUnit
	}
	return h.findTwinPair().Twin
}

// GuestAction returns an action that reads K3s's units when it runs, because earlier actions change them.
func (h Host) GuestAction(description string, do func(guest.K3s, context.Context) error) manifest.Action {
	return manifest.Action{Description: description, Apply: func(ctx context.Context) error {
		k, err := h.Guest(ctx)
		if err != nil {
			return err
		}
		return do(k, ctx)
	}}
}

// AdditionsFolder has Suffrage's variables for K3s's server.
func (h Host) AdditionsFolder() string { return path.Join(h.K3s.ConfigDir, additions.Folder) }

// planAdditions plans to write Suffrage's additions to K3s's settings. The actions in before precede the drop-ins among
// files, so that K3s can start wherever Prepare is interrupted. fences says that Prepare fences the host.
func (h Host) planAdditions(ctx context.Context, files []manifest.Action, fences bool) (before, after []manifest.Action, err error) {
	if h.K3s == nil || !h.usesSystemd() {
		return nil, nil, nil
	}
	k, err := h.Guest(ctx)
	if err != nil {
		return nil, nil, err
	}
	facts := guest.Facts{Voters: h.K3s.Voters}
	if isCurrent, err := k.IsCurrent(ctx, facts); len(files) == 0 && (isCurrent || err != nil) {
		return nil, nil, nil // Check reports settings that cannot be read
	}
	for _, a := range files {
		if path.Base(a.Path) == guest.JoinDropIn && a.Was != nil {
			before = append(before, h.GuestAction("copy the variables of "+a.Path, func(k guest.K3s, ctx context.Context) error {
				return k.AdoptVariables(ctx, string(a.Was.Content))
			}))
		}
	}
	if k.Agent.Loaded == "loaded" && (fences || k.Role() == additions.Agent) {
		before = append(before, h.GuestAction("write "+path.Join(h.Data, agentFile), guest.K3s.WriteAgentFile))
	}
	return before, []manifest.Action{h.GuestAction("write "+h.AdditionsFolder(), func(k guest.K3s, ctx context.Context) error {
		_, err := k.Update(ctx, facts)
		return err
	})}, nil
}
