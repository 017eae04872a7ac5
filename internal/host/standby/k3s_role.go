package standby

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/host/manifest"
	"suffrage/internal/k3s/additions"
	"suffrage/membership/host"
)

// K3sRole is how K3s goes on without Suffrage.
type K3sRole struct {
	// Unit goes on, and Other must not start. Both are empty without K3s's embedded etcd.
	Unit, Other string
	// IsTwin says that Prepare wrote Unit.
	IsTwin bool
	// Moved says that Suffrage gave the host this role.
	Moved bool
	// IsNew says that K3s has no data here, so nothing that Suffrage added for the earlier K3s applies.
	IsNew bool
}

// K3sState is what this host shows of K3s's role.
type K3sState struct {
	host.Standing
	ServerRuns, AgentRuns bool
	// hasLeftAsAgent says that an earlier leave has made K3s an agent. No fence shows that any more.
	hasLeftAsAgent bool
	// HasData is false after K3s's uninstall script, and while K3s's disk is not mounted.
	HasData bool
	// hasOnlyOurAddress says that K3s has no data, but still a node-ip from Suffrage.
	hasOnlyOurAddress bool
}

// ReadK3sState reads the fence, the datastore and both units.
func (h Host) ReadK3sState(ctx context.Context) (s K3sState, err error) {
	if s.Standing, err = h.ReadStanding(); err != nil {
		return s, err
	}
	if s.ServerRuns, _, err = h.IsServerRunning(ctx); err != nil {
		return s, err
	}
	if h.K3s.AgentUnit != "" {
		agent, err := h.Systemd.File(ctx, host.Systemd{Name: h.K3s.AgentUnit, Data: h.Data, Behind: true})
		if err != nil {
			return s, err
		}
		s.AgentRuns = agent.Running
	}

	hasCertificates := slices.ContainsFunc([]string{"server/tls", "agent/server-ca.crt"}, func(name string) bool {
		return h.exists(filepath.Join(h.K3s.DataDir, name))
	})
	server := h.ServerUnitName()
	guard, _ := manifest.ReadSmallFile(h.underRoot(DropInPath(server, RoleDropIn))) // it names the unit that goes on
	s.hasLeftAsAgent = bytes.Contains(guard, []byte(h.K3s.AgentUnit)) && h.K3s.AgentUnit != "" && h.exists(h.MarkerFile())
	s.HasData = s.Datastore || hasCertificates

	if !s.HasData {
		settings, _ := h.K3sServerSettings(ctx) // K3s may be uninstalled
		s.hasOnlyOurAddress = filepath.Base(settings.Last("node-ip").From) == string(additions.DropIn)
	}
	return s, nil
}

// IsNew reports whether K3s has been in no cluster since it was installed, or is not installed at all.
func (s K3sState) IsNew() bool { return !s.HasData && !s.ServerRuns }

// IsLosingVote reports whether an operation has fenced the server, and has not retired it.
func (s K3sState) IsLosingVote() bool {
	mayVote := s.Datastore && s.Role != host.Standby && !s.Prepared
	return s.Fence != "" && (s.ServerRuns || mayVote)
}

// IsServer reports K3s's role. What runs counts more than the fence, which K3s ignores without Suffrage's drop-ins.
func (s K3sState) IsServer() bool {
	switch {
	case s.ServerRuns, s.IsLosingVote():
		return true
	case s.AgentRuns && !s.Datastore, s.hasLeftAsAgent:
		return false
	}
	return s.Fence == ""
}

// PresentRole returns whether K3s goes on as a server or as an agent without Suffrage.
func (h Host) PresentRole(s K3sState) K3sRole {
	r := h.NewK3sRole(s.IsServer())

	// The twin has ended with the K3s that it was made for. A later K3s has the role in which the owner installed it.
	mayVote := s.IsServer() && s.Datastore
	isInUse := s.ServerRuns || s.AgentRuns || mayVote
	hasEnded := s.IsNew() || h.lacksMarker(r.Unit) && !isInUse
	lacksUnit := !h.IsInstalled(r.Unit) && (hasEnded || !r.IsTwin)
	if lacksUnit && h.IsInstalled(r.Other) {
		r = K3sRole{Unit: r.Other, Other: r.Unit}
	}
	if s.IsNew() {
		return K3sRole{Unit: r.Unit, Other: r.Other, IsNew: true}
	}
	return h.withOrigin(r, s)
}

// AgentRole is PresentRole for a host that must not stay a server.
func (h Host) AgentRole(s K3sState) K3sRole { return h.withOrigin(h.NewK3sRole(false), s) }

// withOrigin adds whether Suffrage gave the host its role.
func (h Host) withOrigin(r K3sRole, s K3sState) K3sRole {
	if r.Unit == h.ServerUnitName() {
		r.Moved = r.IsTwin || s.Role == host.Voter
	} else {
		r.Moved = r.IsTwin || s.Role == host.Standby && h.IsInstalled(r.Other)
	}
	return r
}

// NewK3sRole returns the units of a server or of an agent.
func (h Host) NewK3sRole(isServer bool) K3sRole {
	r := K3sRole{Unit: h.K3s.AgentUnit, Other: h.ServerUnitName()}
	if isServer {
		r.Unit, r.Other = r.Other, r.Unit
	}
	r.IsTwin = h.IsInstalled(r.Other) && !h.IsInstalled(r.Unit) && h.ReadTwin(r.Unit) != ""
	return r
}

// IsInstalled reports whether the owner has a unit of this name.
func (h Host) IsInstalled(unit string) bool { return unit != "" && h.findInstalledUnit(unit) != "" }

// MayLackDisk reports whether K3s lacks its data, but still has the settings that Suffrage added for a new role or address.
// K3s's uninstall script would have deleted both. Data without the twin's marker may be old files below a mount point.
func (h Host) MayLackDisk(s K3sState) bool {
	mayBeOld := h.lacksMarker(h.presentUnit()) && !s.ServerRuns && !s.AgentRuns
	hasLastingSettings := s.Role != "" || s.hasOnlyOurAddress
	wasNotUninstalled := hasLastingSettings && h.exists(h.AdditionsFolder()) // the owner deletes it to give the data up
	return wasNotUninstalled && (s.IsNew() || mayBeOld)
}

// checkRoleIsUnchanged refuses to take K3s's units again if K3s has got another role since ReleaseK3s. The fence would
// give it the old one at its next start.
func (h Host) checkRoleIsUnchanged(ctx context.Context) error {
	m, err := h.Files().Read()
	wasReleased := m != nil && m.K3sReleased && h.K3s != nil
	if err != nil || !wasReleased {
		return err
	}
	s, err := h.ReadK3sState(ctx)
	if err != nil {
		return fmt.Errorf("standby: prepare: %w", err)
	}
	role := h.PresentRole(s)

	isServer, wasServer := role.Unit == h.ServerUnitName(), s.Fence == ""
	if isServer == wasServer && !h.IsInOtherCluster() {
		return nil
	}
	return advice.Errorf("nothing was changed: K3s on %s has got another role or cluster while Suffrage was not installed\n  → %s",
		h.Entry.Name, h.adviseLeaving())
}
