package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/poll"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/install"
	"suffrage/membership/host"
)

// FencedError means that etcd must not start on this host. Restarting the unit does not help.
type FencedError struct{ error }

// RunMember runs this host's etcd. It returns a FencedError if etcd must not start here.
func RunMember(ctx context.Context, path string, log *slog.Logger) error {
	s, err := settings.Load(path)
	if err != nil {
		return err
	}
	// Before anything else, and again when the start is counted.
	if err := host.Fenced(s.Data); err != nil {
		return FencedError{err}
	}
	m, err := s.MemberConfig()
	if err != nil {
		return config.Invalid(err)
	}
	log = log.With("host", s.Host)
	if m.Quota = s.StartQuota(); m.Quota != s.Member.Quota {
		log.Warn(fmt.Sprintf("the database is larger than member.quota, so etcd gets more; raise it with %s", advice.Run("suffrage config set")),
			"quota_bytes", m.Quota)
	}
	if err := config.Under("member", m.Validate()); err != nil {
		return config.Invalid(fmt.Errorf("%s: %w", path, err))
	}
	return startMember(ctx, s, m, log)
}

// startMember counts the start, joins where an order says so, and runs etcd.
func startMember(ctx context.Context, s settings.Settings, m member.Config, log *slog.Logger) error {
	start := member.Start{Log: log, Leave: func() { action.HandOverLeader(ctx, s.Path, log) }}
	join, err := host.Joining(s.Data)
	if err != nil {
		return err
	}
	if join != nil {
		has, err := datafence.HasDatastore(m.DataDir)
		if err != nil {
			return err
		}
		if !has {
			start.Join, m.InitialCluster = true, join.Peers
		}
		start.Ready = func() {
			if err := host.Joined(s.Data); err != nil {
				log.Warn("join.json could not be deleted; it is ignored, because there is a datastore", "err", err)
			}
		}
	}
	if join == nil {
		err := createFirstCluster(ctx, s, &m, log)
		if err == nil {
			err = fenceIfStandby(ctx, s, m.DataDir)
		}
		if err != nil {
			if ctx.Err() != nil { // stopped as told, while it waited
				return nil
			}
			return err
		}
	}
	if err := CheckDatastoreOwner(s, m, log); err != nil {
		return err
	}
	if err := checkNotReplaced(ctx, s, m.DataDir, log); err != nil {
		if ctx.Err() != nil { // stopped as told, while it waited
			return nil
		}
		return err
	}
	if err := verifyData(ctx, s, m.DataDir, log); err != nil {
		return err
	}
	err = host.Begin(ctx, s.Data)
	if errors.Is(err, host.ErrFenced) {
		return FencedError{err}
	}
	if err != nil {
		return err
	}
	err = start.Run(ctx, m)
	if gone, ok := errors.AsType[*member.RemovedError](err); ok {
		// Its unit would start it again for ever.
		if e := host.Removed(ctx, s.Data, m.DataDir, gone.Member); e != nil {
			return errors.Join(err, e)
		}
		log.Warn("this host is now a standby: its member was removed, and its datastore was moved aside", "member", gone.Member, "datastore", m.DataDir+".removed-*")
	}
	return err
}

// fenceIfStandby fences a listed host that has no datastore, no order and no member. The fence then ends this start.
// An older version's restore left such hosts without a fence, and their unit would restart for ever.
func fenceIfStandby(ctx context.Context, s settings.Settings, datastore string) error {
	if here, err := s.Standing(); err != nil || here.Datastore || here.Record != nil || here.Role != "" {
		return nil
	}
	if _, err := s.HostList().LoadList(); err != nil || s.IsFirstVoter() || len(s.Member.InitialCluster) > 0 {
		return nil
	}
	// Only a quorum can tell a standby from a voter whose disk is not mounted.
	if role, err := fleet.MemberRole(ctx, s); err != nil || role != "" {
		return nil // the start then fails for the missing datastore, and is tried again
	}
	return host.FenceUnused(ctx, s.Data, datastore)
}

// foundEvery is how often a first member looks whether the cluster can be made.
const foundEvery = time.Second

// createFirstCluster makes the first cluster that the owner asked for with suffrage init: it waits until all first
// voters are on the signed list, makes this host's datastore, and waits until all have theirs. They start
// together, so that there is never a cluster of two, which stops when either is lost. The guards are those of
// suffrage cluster create; here no host of the fleet may be silent.
func createFirstCluster(ctx context.Context, s settings.Settings, m *member.Config, log *slog.Logger) error {
	if !s.IsFirstVoter() || len(s.Member.InitialCluster) > 0 {
		return nil
	}
	if started, err := host.Started(s.Data); started || err != nil {
		return err
	}
	if record, err := host.ClusterRecord(s.Data); err != nil || record != nil && record.By == host.ByReset {
		return err
	}
	last := ""
	for {
		why, err := tryCreateFirstCluster(ctx, s, m)
		if why == "" || err != nil {
			return err
		}
		if why != last {
			log.Info("the first cluster is not there yet", "waits", why)
			last = why
		}
		if !poll.Sleep(ctx, foundEvery) {
			return ctx.Err()
		}
	}
}

// tryCreateFirstCluster does what can be done now, and says what is waited for.
func tryCreateFirstCluster(ctx context.Context, s settings.Settings, m *member.Config) (waits string, err error) {
	l, err := s.HostList().LoadList()
	if err != nil {
		return "", err
	}
	if !slices.Contains(l.First, s.Host) { // its fleet was restored, and has a cluster already
		m.InitialCluster = nil
		return "", nil
	}
	hosts, all := l.Founders()
	if !all {
		return fmt.Sprintf("%d of %d first voters have joined", len(hosts), l.Voters), nil
	}
	m.InitialCluster = s.Founders()
	f, _, agents, err := install.OpenFounder(s.Path, advice.Run("suffrage member"))
	if err != nil {
		return "", err
	}
	defer agents.Close()
	here, err := s.Standing()
	if err != nil {
		return "", err
	}
	p, err := f.PlanCreate(ctx, m.InitialCluster)
	switch {
	case err != nil:
		return "", err
	case here.Datastore && (here.Record == nil || here.Record.Made): // made here already
		if len(p.Missing) > 0 {
			return "no datastore yet on " + strings.Join(p.Missing, ", "), nil
		}
		return "", nil
	case len(p.Silent) > 0:
		return "no answer from the agent of " + strings.Join(p.Silent, ", "), nil
	case len(p.Refusals) > 0:
		return p.Refusals[0].String() + "; " + p.Refusals[0].NextStep().String(), nil
	}
	if _, err := f.Create(ctx, p); err != nil {
		return err.Error(), nil
	}
	return "the other first voters make their datastores", nil
}
