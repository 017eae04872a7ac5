package standby

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"suffrage/membership/host"
)

// k3sRole is how K3s goes on without Suffrage.
type k3sRole struct {
	// unit goes on, and other must not start. Both are empty without K3s's embedded etcd.
	unit, other string
	// isTwin says that Prepare wrote unit.
	isTwin bool
	// moved says that Suffrage gave the host this role.
	moved bool
	// isNew says that K3s has no data here, so nothing that Suffrage added for the earlier K3s applies.
	isNew bool
}

// k3sState is what this host shows of K3s's role.
type k3sState struct {
	host.Standing
	serverRuns, agentRuns bool
	// hasData is false after K3s's uninstall script, and while K3s's disk is not mounted.
	hasData bool
}

// readK3sState reads the fence, the datastore and both units.
func (h Host) readK3sState(ctx context.Context) (s k3sState, err error) {
	if s.Standing, err = h.readStanding(); err != nil {
		return s, err
	}
	if s.serverRuns, _, err = h.isServerRunning(ctx); err != nil {
		return s, err
	}
	if h.K3s.AgentUnit != "" {
		agent, err := h.Systemd.File(ctx, host.Systemd{Name: h.K3s.AgentUnit, Data: h.Data, Behind: true})
		if err != nil {
			return s, err
		}
		s.agentRuns = agent.Running
	}

	hasCertificates := slices.ContainsFunc([]string{"server/tls", "agent/server-ca.crt"}, func(name string) bool {
		return h.exists(filepath.Join(h.K3s.DataDir, name))
	})
	s.hasData = s.Datastore || hasCertificates
	return s, nil
}

// isNew reports whether K3s has been in no cluster since it was installed, or is not installed at all.
func (s k3sState) isNew() bool { return !s.hasData && !s.serverRuns }

// isLosingVote reports whether an operation has fenced the server, and has not retired it.
func (s k3sState) isLosingVote() bool {
	mayVote := s.Datastore && s.Role != host.Standby && !s.Prepared
	return s.Fence != "" && (s.serverRuns || mayVote)
}

// isServer reports K3s's role. What runs counts more than the fence, which K3s ignores without Suffrage's drop-ins.
func (s k3sState) isServer() bool {
	switch {
	case s.serverRuns, s.isLosingVote():
		return true
	case s.agentRuns && !s.Datastore:
		return false
	}
	return s.Fence == ""
}

// presentRole returns whether K3s goes on as a server or as an agent without Suffrage.
func (h Host) presentRole(ctx context.Context) (k3sRole, error) {
	if h.K3s == nil {
		return k3sRole{}, nil
	}
	s, err := h.readK3sState(ctx)
	if err != nil {
		return k3sRole{}, err
	}
	r := h.newRole(h.keepsK3sRole() && s.isServer())

	// The twin has ended with the K3s that it was made for. A later K3s has the role in which the owner installed it.
	mayVote := s.isServer() && s.Datastore
	isInUse := s.serverRuns || s.agentRuns || mayVote
	hasEnded := s.isNew() || h.lacksMarker(r.unit) && !isInUse
	lacksUnit := !h.isInstalled(r.unit) && (hasEnded || !r.isTwin)
	if h.keepsK3sRole() && lacksUnit && h.isInstalled(r.other) {
		r = k3sRole{unit: r.other, other: r.unit}
	}
	if h.keepsK3sRole() && s.isNew() {
		return k3sRole{unit: r.unit, other: r.other, isNew: true}, nil
	}

	if r.unit == h.serverUnitName() {
		r.moved = r.isTwin || s.Role == host.Voter
	} else {
		r.moved = r.isTwin || s.Role == host.Standby && h.isInstalled(r.other)
	}
	return r, nil
}

// newRole returns the units of a server or of an agent.
func (h Host) newRole(isServer bool) k3sRole {
	r := k3sRole{unit: h.K3s.AgentUnit, other: h.serverUnitName()}
	if isServer {
		r.unit, r.other = r.other, r.unit
	}
	r.isTwin = h.isInstalled(r.other) && !h.isInstalled(r.unit) && h.readTwin(r.unit) != ""
	return r
}

// isInstalled reports whether the owner has a unit of this name.
func (h Host) isInstalled(unit string) bool { return unit != "" && h.findInstalledUnit(unit) != "" }

// Departure says what becomes of K3s if this host leaves its fleet now.
type Departure struct {
	// Unit runs K3s afterwards. It is empty if K3s is not installed.
	Unit string
	// Runs says that it runs already. Stop is the other role's unit, if that one runs.
	Runs bool
	Stop string
	// IsNew says that K3s has no data here.
	IsNew bool
	// IsServer is K3s's role afterwards. ChangesRole says that the fleet has the host in the other one.
	IsServer, ChangesRole bool
	// IsLosingVote says that an operation has fenced the server, and has not retired it.
	IsLosingVote bool
	// MayLackDisk says that K3s has no data, but still has the settings that Suffrage added for a new role. K3s's uninstall
	// script would have deleted both.
	MayLackDisk bool
	// FoundsCluster says that K3s's next start would make a new cluster, or the first one after its member's removal.
	FoundsCluster bool
}

// PlanDeparture changes nothing. It is for a host with K3s's embedded etcd, whose K3s stays.
func (h Host) PlanDeparture(ctx context.Context) (Departure, error) {
	s, err := h.readK3sState(ctx)
	if err != nil {
		return Departure{}, err
	}
	r, err := h.presentRole(ctx)
	if err != nil || !r.isTwin && !h.isInstalled(r.unit) {
		return Departure{IsNew: r.isNew}, err
	}

	d := Departure{Unit: r.unit, IsNew: r.isNew, IsServer: r.unit == h.serverUnitName(), IsLosingVote: s.isLosingVote()}
	d.ChangesRole, d.MayLackDisk = d.IsServer != s.isServer(), h.mayLackDisk(s)
	runs, otherRuns := s.agentRuns, s.serverRuns
	if d.IsServer {
		runs, otherRuns = otherRuns, runs
	}
	d.Runs = runs
	if otherRuns {
		d.Stop = r.other
	}

	keepsDatastore := h.hasUsableDatastore(ctx) && !d.IsLosingVote
	if d.IsServer && !keepsDatastore && !r.isTwin { // the twin refuses such a start by itself
		d.FoundsCluster, err = h.wouldFoundCluster(ctx, r)
	}
	return d, err
}

// mayLackDisk is Departure.MayLackDisk.
func (h Host) mayLackDisk(s k3sState) bool {
	return s.isNew() && s.Role != "" && h.exists(h.additionsFolder())
}

// wouldFoundCluster reports whether K3s's server would start a new cluster with the settings that stay, once it has no
// datastore.
func (h Host) wouldFoundCluster(ctx context.Context, r k3sRole) (bool, error) {
	u, err := h.readK3sUnit(ctx, h.serverUnit())
	if err != nil {
		return false, err
	}

	s, ownersErr := u.OwnersSettings(h.K3s.ConfigDir)
	all, allErr := u.Settings(h.K3s.ConfigDir)
	if err := errors.Join(ownersErr, allErr); err != nil {
		return false, err
	}
	if r.moved { // it keeps Suffrage's server
		s["server"] = all["server"]
	}

	hasOtherStore := s.Last("datastore-endpoint").Value != "" || h.exists(filepath.Join(h.K3s.DataDir, "server", "db", "state.db"))
	return !hasOtherStore && len(h.checkK3sCanJoin(s)) > 0, nil
}
