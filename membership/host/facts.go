package host

import (
	"context"

	"suffrage/fitness"
	"suffrage/internal/base/datafence"
)

// Facts reports the state of this host's server: its role, process, fence, datastore, grade and snapshots. After
// an error the caller must report none of it.
func (s *Server) Facts(ctx context.Context) (fitness.ServerFacts, error) {
	var (
		out    fitness.ServerFacts
		fence  fenceRecord
		starts startCount
		term   termRecord
	)
	role, err := s.readRole()
	if err != nil {
		return out, err
	}
	out.Role = role.Role
	unit, err := s.options.Unit.State(ctx)
	if err != nil {
		return out, err
	}
	out.Running = unit.Running
	fenced, err := s.files.ReadJSON(fenceFile, &fence)
	if err != nil {
		return out, err
	}
	if _, err := s.files.ReadJSON(startsFile, &starts); err != nil {
		return out, err
	}
	if fenced {
		out.Fenced, out.Unproven = !fence.Proven.IsZero(), fence.Proven.IsZero()
		out.Starts = fence.countLaterStarts(starts, unit)
	}
	if out.Datastore, err = datafence.HasDatastore(s.options.Datastore); err != nil {
		return out, err
	}
	if out.Datastore && s.options.Member != nil {
		if id, err := s.options.Member(s.options.Datastore); err == nil { // an error leaves only this fact unknown
			out.Member = id
		}
	}
	if out.Datastore && s.options.K3s != nil {
		out.DatastoreDir = s.options.Datastore
	}
	if _, err := s.files.ReadJSON(termFile, &term); err != nil {
		return out, err
	}
	out.Term, out.ChecksOrders = term.Term, s.options.Fleet != nil
	if out.Role == Voter {
		var swap storedSwap
		if _, err := s.files.ReadJSON(swapFile, &swap); err != nil {
			return out, err
		}
		out.CanStoreSwap, out.StoredSwap = s.isStartGuarded(ctx, startCheckAge), swap.Operation
		out.LeavesGently = true
	}
	if s.options.K3s != nil && out.Role == Voter {
		if !out.Running || out.Member == "" { // it has not joined yet, or it has exited
			out.JoinError = s.readJoinError(ctx, role.At, unit)
		}
		out.Kubelet, out.Checks = s.options.K3s.runsKubelet(unit), s.checkComponents(ctx, unit)
		if g, err := s.readGrade(unit); err == nil { // an error leaves only this fact unknown
			out.Grade = g.settledGrade()
			out.Stepped = g.configured == fitness.EtcdOnly && g.byOwner == fitness.Full
		}
	}
	out.Snapshots, err = Snapshots(s.options.Snapshots)
	return out, err
}

// countLaterStarts returns how often the server has started despite the fence. The member and the unit
// each count starts, and the higher number wins. The unit's count is known only for a proven fence.
func (f fenceRecord) countLaterStarts(member startCount, unit UnitState) int {
	byMember := member.Count - f.Starts
	if f.Proven.IsZero() {
		return byMember
	}
	byUnit := unit.Starts - f.UnitStarts
	if byUnit < 0 {
		byUnit = unit.Starts // the unit's manager has restarted since the fence
	}
	if unit.Invocation != "" && unit.Invocation != f.Invocation {
		byUnit = max(byUnit, 1) // systemd gives each start an ID, and does not count them
	}
	return max(byMember, byUnit)
}
