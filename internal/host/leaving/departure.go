package leaving

import (
	"context"
	"errors"
	"path/filepath"

	"suffrage/internal/host/standby"
)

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
	s, err := h.ReadK3sState(ctx)
	if err != nil {
		return Departure{}, err
	}
	r, err := h.findRole(ctx)
	if err != nil || !r.IsTwin && !h.IsInstalled(r.Unit) {
		return Departure{IsNew: r.IsNew}, err
	}

	d := Departure{Unit: r.Unit, IsNew: r.IsNew, IsServer: r.Unit == h.ServerUnitName(), IsLosingVote: s.IsLosingVote()}
	d.ChangesRole, d.MayLackDisk = d.IsServer != s.IsServer(), h.MayLackDisk(s)
	runs, otherRuns := s.AgentRuns, s.ServerRuns
	if d.IsServer {
		runs, otherRuns = otherRuns, runs
	}
	d.Runs = runs
	if otherRuns {
		d.Stop = r.Other
	}

	keepsDatastore := h.HasUsableDatastore(ctx) && !d.IsLosingVote
	if d.IsServer && !keepsDatastore && !r.IsTwin { // the twin refuses such a start by itself
		d.FoundsCluster, err = h.wouldFoundCluster(ctx, r)
	}
	return d, err
}

// wouldFoundCluster reports whether K3s's server would start a new cluster with the settings that stay, once it has no
// datastore.
func (h Host) wouldFoundCluster(ctx context.Context, r standby.K3sRole) (bool, error) {
	u, err := h.ReadK3sUnit(ctx, h.ServerUnit())
	if err != nil {
		return false, err
	}

	s, ownersErr := u.OwnersSettings(h.K3s.ConfigDir)
	all, allErr := u.Settings(h.K3s.ConfigDir)
	if err := errors.Join(ownersErr, allErr); err != nil {
		return false, err
	}
	if r.Moved { // it keeps Suffrage's server
		s["server"] = all["server"]
	}

	hasOtherStore := s.Last("datastore-endpoint").Value != "" || h.exists(filepath.Join(h.K3s.DataDir, "server", "db", "state.db"))
	return !hasOtherStore && len(h.CheckK3sCanJoin(s)) > 0, nil
}
