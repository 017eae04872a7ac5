package host

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
)

// retireDatastore moves a removed member's datastore aside. With K3s it leaves a fence in its place.
func (s *Server) retireDatastore(member string) error {
	if s.options.K3s == nil {
		return s.moveRemovedDatastore(member)
	}
	if err := checkDatastoreUnused(s.options.Datastore); err != nil {
		return err
	}
	r := datafence.Replacer{Before: func(step string) { s.files.MarkCrashPoint(step, "datastore") }}
	if err := r.Replace(s.options.Datastore, durable.AsideMark("removed", time.Now())+"-"+cmp.Or(member, "unknown")); err != nil {
		return fmt.Errorf("host: move the datastore aside: %w", err)
	}
	return nil
}

// liftDataFence lets K3s's server use its data directory again.
func (s *Server) liftDataFence() error {
	if s.options.K3s == nil {
		return nil
	}
	s.files.MarkCrashPoint("lift", "datastore")
	if err := datafence.Lift(s.options.Datastore); err != nil {
		return fmt.Errorf("host: lift the fence in K3s's data directory: %w", err)
	}
	return nil
}

// restoreDataFence puts a missing fence back on a former K3s server, if a quorum confirms that it has no member.
func (s *Server) restoreDataFence(ctx context.Context) error {
	if s.options.K3s == nil || s.options.Fleet == nil || s.options.Peer == "" || !s.lacksDataFence() {
		return nil
	}
	members, err := s.options.Fleet.Members(ctx)
	if err != nil || slices.Contains(slices.Collect(maps.Values(members)), s.options.Peer) || !s.mu.TryLock() {
		return nil // the next call tries again
	}
	defer s.mu.Unlock()
	if !s.lacksDataFence() { // an order may have come meanwhile
		return nil
	}
	if err := datafence.Set(s.options.Datastore); err != nil {
		return fmt.Errorf("host: put the fence back in K3s's data directory: %w", err)
	}
	return nil
}

// lacksDataFence reports whether this host was retired, and has neither a datastore nor the fence in its place.
func (s *Server) lacksDataFence() bool {
	var r roleRecord
	_, roleErr := s.files.ReadJSON(roleFile, &r)
	hasData, dataErr := datafence.HasDatastore(s.options.Datastore)
	isRetired := roleErr == nil && r.Role == Standby && Fenced(s.options.Data) != nil
	return isRetired && dataErr == nil && !hasData && !datafence.IsSet(s.options.Datastore)
}
