package leaving

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/datafence"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/nextstart"
	"suffrage/membership/host"
)

// Departure says what becomes of K3s if Suffrage leaves this host now.
type Departure struct {
	nextstart.Start
	// Role has K3s's units afterwards. Unit is the one that runs K3s, or "" if K3s is not installed.
	Role standby.K3sRole
	Unit string
	// UnitRuns says that it runs already. Stop is the other role's unit, if that one runs.
	UnitRuns bool
	Stop     string
	// ChangesRole says that the fleet has the host in the other role.
	ChangesRole bool
	// IsLosingVote says that an operation has fenced the server, and has not retired it. IsInOperation also includes a
	// host that is getting a vote.
	IsLosingVote, IsInOperation bool
}

// NeedsOwner reports whether Suffrage may only leave after the owner has confirmed it.
func (d Departure) NeedsOwner() bool { return d.Start.NeedsOwner() || d.IsInOperation }

// PlanDeparture collects the evidence for nextstart.Predict, and changes nothing. It is for a host with K3s's embedded
// etcd, on which K3s keeps its role.
func (h Host) PlanDeparture(ctx context.Context) (Departure, error) {
	s, err := h.ReadK3sState(ctx)
	if err != nil {
		return Departure{}, err
	}
	d, err := h.predict(ctx, s)
	if err != nil {
		return d, err
	}

	// Without its datastore, a server that an operation has fenced is a standby.
	if d.MovesDatastore() {
		s.Datastore = false
		d.Role = h.PresentRole(s)
	}

	if d.Outcome != nextstart.Nothing {
		d.Unit = d.Role.Unit
	}
	isServer := d.Role.Unit == h.ServerUnitName()
	runs, otherRuns := s.AgentRuns, s.ServerRuns
	if isServer {
		runs, otherRuns = otherRuns, runs
	}
	if d.UnitRuns = runs; otherRuns {
		d.Stop = d.Role.Other
	}

	d.ChangesRole, d.IsLosingVote = d.Unit != "" && isServer != s.IsServer(), s.IsLosingVote()
	d.IsInOperation = d.Unit != "" && !s.IsNew() && h.isInOperation(ctx, s)
	return d, nil
}

// isInOperation first looks at what an operation has written here, because the fleet may not answer.
func (h Host) isInOperation(ctx context.Context, s standby.K3sState) bool {
	isToldToJoin := s.Join != "" && !s.Datastore
	if s.IsLosingVote() || isToldToJoin || host.CheckStoredSwap(h.underRoot(h.Data)) != nil {
		return true
	}
	return h.Fleet != nil && h.Fleet.IsInOperation(ctx)
}

func (h Host) predict(ctx context.Context, s standby.K3sState) (Departure, error) {
	r := h.PresentRole(s)
	e := nextstart.Evidence{Role: nextstart.Agent, LacksDisk: h.MayLackDisk(s) || h.FindMissingDisk(ctx) != ""}
	switch {
	case !r.IsTwin && !h.IsInstalled(r.Unit) && !h.InContainer():
		e.Role = nextstart.NotInstalled
	case r.Unit == h.ServerUnitName():
		if err := h.addServerEvidence(ctx, &e, s, r); err != nil {
			return Departure{}, err
		}
	}
	return Departure{Start: nextstart.Predict(e), Role: r}, nil
}

func (h Host) addServerEvidence(ctx context.Context, e *nextstart.Evidence, s standby.K3sState, r standby.K3sRole) (err error) {
	e.Role, e.Runs, e.IsLosingVote = nextstart.Server, s.ServerRuns || s.Running, s.IsLosingVote()

	dir, startErr := h.CheckMovedDatastore(ctx)
	e.IsElsewhere = dir != h.Datastore
	e.HasTombstone = s.Datastore && h.exists(filepath.Join(h.Datastore, "tombstone"))
	switch {
	case datafence.IsSet(h.underRoot(h.Datastore)) && !r.IsNew: // a new K3s loses the fence
		e.Datastore = nextstart.Fenced
	case e.HasTombstone, startErr == nil && h.HasUsableDatastore(ctx):
		e.Datastore = nextstart.Present
		e.Cluster, e.Member = h.Identity(h.underRoot(dir))
	}

	if h.Fleet != nil {
		e.Fleet = h.Fleet.AskAboutDatastore(ctx)
	}
	if !r.IsNew {
		e.HiddenSettings = h.planRelease(ctx, Departure{Role: r}).Hidden
	}

	needsSettings := e.Datastore == nextstart.Missing || e.IsLosingVote
	if needsSettings && !r.IsTwin { // the twin refuses such a start by itself
		e.WouldFound, err = h.wouldFoundCluster(ctx, r)
		e.WouldFound = e.WouldFound && !h.runsOnSQLite(s)
	}
	e.WouldFound = e.WouldFound || startErr != nil
	return err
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
	if h.planRelease(ctx, Departure{Role: r}).TokenPlace != "" {
		s["token-file"] = all["token-file"]
	}

	hasOtherStore := s.Last("datastore-endpoint").Value != ""
	return !hasOtherStore && len(h.CheckK3sCanJoin(s)) > 0, nil
}

// runsOnSQLite reports whether K3s's server has made a cluster of its own already. The database alone proves nothing,
// because K3s's restore into etcd leaves an old one behind. A server that is joining has etcd's folder.
func (h Host) runsOnSQLite(s standby.K3sState) bool {
	return s.ServerRuns && !h.exists(h.Datastore) && h.exists(filepath.Join(h.K3s.DataDir, "server", "db", "state.db"))
}

// prepareDeparture plans the departure for a command that is about to take the guards away. It refuses one that lacks the
// owner's confirmation. If the host stays a server, it restores the lost files of K3s's settings. The result is zero without K3s's
// embedded etcd.
func (h Host) prepareDeparture(ctx context.Context, dry bool) (Departure, error) {
	if h.K3s == nil {
		return Departure{}, nil
	}
	d, err := h.PlanDeparture(ctx)
	if err != nil {
		return d, fmt.Errorf("standby: %w", err)
	}
	if !h.KeepsK3sRole {
		return h.checkBecomesAgent(ctx, d)
	}
	if err := h.checkConfirmed(ctx, d); err != nil || dry || !h.staysServer(d) {
		return d, err
	}

	// The plan names the carried settings, and a playbook may just have deleted them.
	k, err := h.Guest(ctx)
	if err != nil {
		return d, err
	}
	return d, k.RestoreLostFiles()
}

// checkBecomesAgent is prepareDeparture for a host whose server ends. Only a leave sets K3s's datastore aside.
func (h Host) checkBecomesAgent(ctx context.Context, d Departure) (Departure, error) {
	if d.Outcome == nextstart.Founds && !d.IsLosingVote {
		d.Outcome = nextstart.RunsAgent
	}
	if err := h.checkConfirmed(ctx, d); err != nil {
		return d, err
	}

	s, err := h.ReadK3sState(ctx)
	if err == nil && s.Datastore {
		err = advice.Errorf("%w: K3s on %s has a datastore\n  → To take the host out of its fleet, run: %s",
			ErrMember, h.Entry.Name, advice.Sudo("suffrage leave"))
	}
	return Departure{Role: h.AgentRole(s)}, err
}

// staysServer reports whether K3s goes on as the server that it was in the fleet.
func (h Host) staysServer(d Departure) bool {
	return d.Role.Unit == h.ServerUnitName() && !d.Role.IsNew
}

// keepsAddedSettings reports whether a server keeps Suffrage's server and token. One that stays off needs them to join
// again, or it would found a cluster.
func (h Host) keepsAddedSettings(d Departure) bool {
	return h.staysServer(d) && (d.Role.Moved || d.MustStayOff())
}
