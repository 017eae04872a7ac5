package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/localetcd"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/machine"
	"suffrage/internal/rules/retention"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/backup"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

// backupRate limits each transfer of a bundle, in bytes per second.
const backupRate = 10 << 20

// backupHost connects package backup to this host.
type backupHost struct {
	s       settings.Settings
	roster  func() *identity.Roster
	agents  *agent.Client
	metrics *snapshots.Metrics
	log     *slog.Logger
}

// newBackups returns the agent's part in backups. The keeper is nil if no snapshots are scheduled. It first
// removes unfinished saves, which can be large.
func newBackups(s settings.Settings, key *identity.Key, first *identity.Roster, reg prometheus.Registerer, log *slog.Logger) (backup.Server, *snapshots.Keeper, error) {
	snapshots.Tidy(s.Snapshots.Dir)
	disk := backup.NewDisk(s.Snapshots.Dir)
	server := backup.Server{Host: s.Host, Store: backup.NewStore(disk), Rate: backupRate}
	metrics, err := snapshots.NewMetrics(reg)
	if err != nil {
		return server, nil, fmt.Errorf("agent: metrics: %w", err)
	}
	if len(s.Etcd.Endpoints) == 0 {
		return server, nil, backup.RegisterMetrics(reg, server.Facts)
	}
	var newest atomic.Pointer[identity.Roster]
	newest.Store(first)
	b := backupHost{s: s, metrics: metrics, log: log, roster: func() *identity.Roster { // the agent lives longer than a roster
		if roster, err := s.HostList().Load(); err == nil {
			newest.Store(roster)
		}
		return newest.Load()
	}}
	b.agents = agent.NewClient(key, b.roster)
	server.Worker = backup.NewWorker(backup.Options{
		Host: s.Host, Dir: s.Snapshots.Dir, Keep: s.Snapshots.Keep, Disk: disk, Rate: backupRate, Log: log,
		Save: b.save, PredictDoubt: b.predictDoubt, HashKeys: b.hashKeys, Held: hostArchive(s, log).Held, FormerVoters: b.formerVoters,
		Keys: b.keys, Secrets: b.digestSecrets, Seal: b.seal, TokenAdvice: b.adviseToken(), Places: b.places, Sent: b.noteSent,
		StaysOn: func(ctx context.Context, name string) bool {
			return backup.Peer{Agents: b.agents, Host: name}.StaysOn(ctx)
		},
		Verify: func(ctx context.Context, path string) error {
			_, err := snapshots.Verify(ctx, path)
			return err
		},
		Drill: func(ctx context.Context, dir, path string) error {
			_, err := snapshots.DrillIn(ctx, dir, path, snapshots.ScratchCommand)
			return err
		},
	})
	if err := backup.RegisterMetrics(reg, server.Facts); err != nil || len(s.Snapshots.At) == 0 {
		return server, nil, err
	}
	if err := config.Under("etcd", s.Etcd.Validate()); err != nil {
		return server, nil, config.Invalid(err)
	}
	var turn backup.Turn
	hasTurn := func(ctx context.Context) bool {
		own := server.Facts()
		return own != nil && own.Proven != 0 || turn.HasCome(b.askEarlierVoters(ctx)) // only a first backup waits
	}
	due := func(ctx context.Context) bool {
		return host.Fenced(s.Data) == nil && server.Worker.LacksSnapshot(ctx) && b.noOperation(ctx) && hasTurn(ctx)
	}
	return server, &snapshots.Keeper{
		Host: s.Host, Schedule: s.Snapshots.Schedule(), Save: server.Worker.Scheduled, Due: due, CatchUp: server.Worker.CatchUp, Log: log,
		IsBusy: func(ctx context.Context) bool {
			open, err := openOperation(ctx, s)
			return err == nil && open != nil
		},
	}, nil
}

// save is backup.Options.Save.
func (b backupHost) save(ctx context.Context, to snapshots.Archive, kind retention.Kind,
	claim func(size int64) error) (saved snapshots.Saved, err error) {
	defer func() { b.metrics.Note(saved, err) }()
	src, size, err := b.source(ctx)
	if err != nil {
		return saved, err
	}
	sealK3s(ctx, b.s, b.log)
	if err := claim(size); err != nil {
		return saved, err
	}
	return to.Save(ctx, src, kind, nil)
}

// predictDoubt is backup.Options.PredictDoubt.
func (b backupHost) predictDoubt(ctx context.Context, in snapshots.Archive) (string, error) {
	src, _, err := b.source(ctx)
	if err != nil {
		return "", err
	}
	return in.PredictDoubt(ctx, src)
}

// hashKeys is backup.Options.HashKeys.
func (b backupHost) hashKeys(ctx context.Context, revision int64) (string, error) {
	s := b.s.Refreshed()
	own, err := snapshots.SourceOf(fleet.Observe(ctx, s.Etcd, b.roster()), s.Etcd, s.Host)
	if err != nil {
		return "", err
	}
	return etcd.HashKeys(ctx, own.Etcd, revision)
}

// hostArchive returns this host's directory of snapshots.
func hostArchive(s settings.Settings, log *slog.Logger) snapshots.Archive {
	held := func(ctx context.Context) ([]string, error) { return heldSnapshots(ctx, s) }
	return snapshots.Archive{Dir: s.Snapshots.Dir, Keep: s.Snapshots.Keep, Held: held, Log: log}
}

// adviseToken is backup.Options.TokenAdvice.
func (b backupHost) adviseToken() string {
	if b.s.Distro().Embedded {
		return "set the current token in K3s's settings on " + b.s.Host
	}
	return fmt.Sprintf("on a host that runs a K3s server, run %s", advice.Sudo("suffrage snapshot key --add KEY"))
}

// askEarlierVoters returns the facts of the voters whose names come before this host's, as far as they answer.
func (b backupHost) askEarlierVoters(ctx context.Context) (facts []fitness.Facts) {
	s := b.s.Refreshed()
	for _, m := range fleet.Observe(ctx, s.Etcd, b.roster()).Members {
		if m.Learner || m.Host == "" || m.Host >= s.Host {
			continue
		}
		if f, err := b.askFacts(ctx, m.Host); err == nil {
			facts = append(facts, f)
		}
	}
	return facts
}

// formerVoters is backup.Options.FormerVoters. It only orders the hosts, so it does without what etcd does not tell.
func (b backupHost) formerVoters(ctx context.Context) []string {
	const newest = 20
	client, err := b.s.Refreshed().Etcd.Client()
	if err != nil {
		return nil
	}
	defer client.Close()
	ctx, cancel := rtt.WithTimeout(ctx, b.s.Etcd.Timeout.Std(), rtt.Connect+rtt.Quorum)
	defer cancel()
	ended, _ := etcd.Operations(ctx, client, newest)
	return backup.FindFormerVoters(ended, time.Now())
}

// keys also reports a key if the file cannot be read, so that the backup fails and says why.
func (b backupHost) keys() (digest string, hasKey bool) {
	keys, err := backupfile.ChangeRecipients(b.s, nil, nil)
	if err == nil {
		digest = keys.Digest()
	}
	return digest, b.s.Distro().MovesVotes && (len(keys) > 0 || err != nil)
}

// digestSecrets is backup.Options.Secrets. It runs each minute, so it asks only this host's voter if there is one.
func (b backupHost) digestSecrets(ctx context.Context) string {
	if host.Fenced(b.s.Data) != nil {
		return ""
	}
	cfg := b.s.Refreshed().Etcd
	self, _ := b.roster().ByName(b.s.Host)
	if i := slices.IndexFunc(cfg.Endpoints, func(endpoint string) bool {
		return additions.HostOf(endpoint) == self.Address.String() || slices.Contains(localetcd.Endpoints(), endpoint)
	}); i >= 0 {
		cfg.Endpoints = cfg.Endpoints[i : i+1]
	}
	client, err := cfg.Client()
	if err != nil {
		return ""
	}
	defer client.Close()
	ctx, cancel := rtt.WithTimeout(ctx, cfg.Timeout.Std(), rtt.Connect+rtt.Request)
	defer cancel()
	return backupfile.DigestSecrets(ctx, client, b.s)
}

// noOperation reports whether etcd says that none is open. A snapshot and its proof would disturb the soak.
func (b backupHost) noOperation(ctx context.Context) bool {
	open, err := openOperation(ctx, b.s)
	return err == nil && open == nil
}

// source returns the voter for a snapshot, and the size of its database.
func (b backupHost) source(ctx context.Context) (src snapshots.Source, size int64, err error) {
	s := b.s.Refreshed()
	if s.LacksEtcdCertificates() {
		return src, 0, fmt.Errorf("%w: %s is no K3s server", snapshots.ErrNoVote, s.Host)
	}
	look := fleet.Observe(ctx, s.Etcd, b.roster())
	src, err = b.chooseSource(ctx, s, look)
	src.HashKeys = b.agents.HashKeys
	for _, m := range look.Members {
		if m.ID == src.Member {
			size = m.DBSize
		}
	}
	return src, size, err
}

// chooseSource returns this host's voter. Votes move and keys do not. So a host with a key and no vote takes another
// voter, unless one of those has a key itself.
func (b backupHost) chooseSource(ctx context.Context, s settings.Settings, look etcd.Observation) (snapshots.Source, error) {
	src, err := snapshots.SourceOf(look, s.Etcd, s.Host)
	if len(look.Members) == 0 && s.Distro().MovesVotes {
		if here, unknown := s.Standing(); unknown == nil && (!here.Datastore || here.Fence != "") {
			return src, fmt.Errorf("%w, and reaches no voter", snapshots.ErrNoVote) // a standby may be away
		}
	}
	if _, hasKey := b.keys(); !errors.Is(err, snapshots.ErrNoVote) || !hasKey {
		return src, err
	}
	var other *snapshots.Source
	for _, m := range look.Members {
		voter, noSource := snapshots.SourceOf(look, s.Etcd, m.Host)
		if noSource != nil {
			continue
		}
		if b.makesBackups(ctx, m.Host) {
			return src, err
		}
		other = &voter
	}
	if other == nil {
		return src, err
	}
	return *other, nil
}

func (b backupHost) makesBackups(ctx context.Context, name string) bool {
	f, err := b.askFacts(ctx, name)
	return err == nil && f.Backup != nil && f.Backup.HasKey
}

func (b backupHost) askFacts(ctx context.Context, name string) (fitness.Facts, error) {
	ctx, cancel := b.s.WithHostTimeout(ctx)
	defer cancel()
	r, err := b.agents.Pull(ctx, name, math.MaxUint64) // no samples
	return r.Facts, err
}

func (b backupHost) seal(ctx context.Context, saved snapshots.Saved, w io.Writer) (snapshots.Doubt, error) {
	return backupfile.WriteScheduledBundle(ctx, b.s, saved, w)
}

// places begins with the host whose name follows this one's, so each host keeps the copies of one other.
func (b backupHost) places() (places []backup.Place, err error) {
	hosts := slices.SortedFunc(slices.Values(b.roster().Hosts()), func(x, y identity.RosterHost) int { return strings.Compare(x.Name, y.Name) })
	self := slices.IndexFunc(hosts, func(h identity.RosterHost) bool { return h.Name == b.s.Host })
	for _, h := range slices.Concat(hosts[self+1:], hosts[:max(0, self)]) {
		places = append(places, backup.Place{Name: h.Name, Destination: backup.Peer{Agents: b.agents, Host: h.Name}})
	}
	s, err := settings.Read(b.s.Path) // a new bucket needs no restart
	if err != nil {
		return places, err
	}
	bucket, err := backup.OpenHostBucket(s.Snapshots, machine.InheritFiles(s))
	return append(places, bucket...), err
}

// noteSent feeds the reminders to decrypt a bundle, and that backups have stopped. The record outlives this host.
func (b backupHost) noteSent(ctx context.Context, saved snapshots.Saved) {
	ctx, cancel := rtt.WithTimeout(ctx, b.s.Etcd.Timeout.Std(), rtt.Connect+3*rtt.Quorum)
	defer cancel()
	keys, err := backupfile.ChangeRecipients(b.s, nil, nil)
	client, noClient := b.s.Refreshed().Etcd.Client()
	if noClient == nil {
		defer client.Close()
	}
	if err = errors.Join(err, noClient); err == nil {
		record := etcd.Bundle{At: saved.Time, Host: b.s.Host, Keys: keys.Digest()}
		if len(b.s.Snapshots.At) > 0 {
			record.Sent = saved.Time
		}
		err = etcd.NoteBundleSaved(ctx, client, record)
	}
	if err != nil {
		b.log.Warn("the bundle is sent, but etcd has no record of it", "err", err)
	}
}
