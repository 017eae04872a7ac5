package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/readdress"
	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

// ownerOf is the host that a member belongs to: the one at its peer address, or else
// the one with its name. It is empty where the roster has neither. All addresses change
// with the subnet, so an address that no host has proves nothing.
func ownerOf(s settings.Settings, l member.Listed, name string, roster *identity.Roster) string {
	at := readdress.HostsAt(l.PeerURLs, roster)
	switch {
	case slices.Contains(at, s.Host):
		return s.Host
	case len(at) > 0:
		return at[0]
	case l.Name == name:
		return s.Host
	}
	h, _ := roster.ByName(l.Name)
	return h.Name
}

// CheckDatastoreOwner refuses to start on a datastore that belongs to the member of another host: a
// copied SD card, or a copied virtual machine. Two processes with one identity can
// vote twice in a term, and then acknowledged writes are lost.
//
// Where the datastore lists members at addresses that no host has, it says what to do.
func CheckDatastoreOwner(s settings.Settings, m member.Config, log *slog.Logger) error {
	listed, others, err := member.ListedIn(m.DataDir)
	if err != nil {
		return nil // etcd has its own words for such a datastore
	}
	roster, err := s.HostList().Load()
	if err != nil {
		return nil // a member needs no roster
	}
	if owner := ownerOf(s, listed, m.Name, roster); owner != "" && owner != s.Host {
		return FencedError{advice.Errorf("%s: this is host %s, and the datastore in %s is the member of host %s (%s at %s). "+
			"It does not start, because two processes with one identity can lose acknowledged writes. "+
			"If it is a copy, move it aside: %s. If this machine replaces %s: docs/5-trouble/recovery.md#a-copied-or-moved-host",
			membership.IdentityMismatch, s.Host, m.DataDir, owner, listed.ID, strings.Join(listed.PeerURLs, ","),
			advice.Sudo("mv %s %s.of-%s", m.DataDir, m.DataDir, owner), owner)}
	}
	every := fmt.Sprintf("%s; %s; %s",
		advice.Sudo("systemctl stop suffrage-member").On("every host"), advice.Run("suffrage cluster readdress").As("suffrage"),
		advice.Sudo("systemctl start suffrage-member"))
	if _, _, signed := s.ListEntry(); signed {
		every = advice.Sudo("suffrage cluster readdress").On("every host").String()
	}
	all := append(others, listed)
	moved, err := readdress.MovedMembers(s, all, m, roster)
	switch at := slices.IndexFunc(moved, func(l member.Listed) bool { return l.ID == listed.ID }); {
	case err != nil:
		log.Warn("this member may find no quorum: the host list does not know all members", "err", err)
	case len(all)-len(moved) < membership.Quorum(len(all)):
		log.Warn("this member may find no quorum: its datastore lists members at addresses that no host has", "members", len(moved),
			"next", every)
	case at >= 0:
		log.Warn("the other members look for this one at its old address", "address", strings.Join(listed.PeerURLs, ","),
			"next", advice.Run("etcdctl member update %s --peer-urls=%s", listed.ID, moved[at].PeerURLs[0]).String())
	}
	return nil
}

// compareTimeout is how long a start may wait for the comparison of its data, on a LAN. One voter
// that does not answer takes a third of it.
const compareTimeout = 3 * time.Second

// verifyData refuses to start a member whose data are damaged: a majority of the
// voters agree with each other and not with it. Where that cannot be found out the
// member starts, and the controller compares it later.
//
// etcd's own check before a start (InitialCorruptCheck) stays off. It refuses at the
// first voter that differs, so one damaged voter keeps all sound ones from starting.
func verifyData(ctx context.Context, s settings.Settings, dataDir string, log *slog.Logger) error {
	db := filepath.Join(dataDir, "member", "snap", "db")
	file, err := os.Stat(db)
	if err != nil || len(s.Etcd.Endpoints) == 0 {
		return nil // nothing to compare, or nobody to compare it with
	}
	began := time.Now()
	later := func(why any) error {
		log.Info("data are not compared before the start; the controller compares them later", "why", why,
			"ms", time.Since(began).Milliseconds())
		return nil
	}
	if file.Size() > 4*etcd.SmallDatabase { // free pages count here
		return later(fmt.Sprintf("the database has %d MiB", file.Size()>>20))
	}
	ctx, cancel := rtt.WithTimeout(ctx, compareTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	own, err := snapshots.ReadStopped(ctx, db, 0)
	if err != nil {
		return later(err)
	}
	cfg := s.Etcd
	cfg.Timeout = min(cfg.Timeout, fitness.Duration(compareTimeout/3))
	hash, compact, err := etcd.NewComparer(cfg).Majority(ctx, own.Revision)
	if err != nil {
		return later(err)
	}
	if compact > own.CompactRevision {
		own, err = snapshots.ReadStopped(ctx, db, compact)
	}
	switch {
	case err != nil:
		return later(err)
	case compact != own.CompactRevision:
		return later("the other voters have more of the history")
	case hash != own.HashKV:
		return FencedError{advice.Errorf("%s: the data of this member are damaged: at revision %d it has hash %08x, but most voters have %08x; on another host run: %s (docs/reference/refusals.md#data-differs)",
			membership.DataDiffers, own.Revision, own.HashKV, hash, advice.Run("suffrage remove-dead %s --any-mode", s.Host).There())}
	}
	log.Info("data are the same as those of a majority of the voters", "revision", own.Revision, "ms", time.Since(began).Milliseconds())
	return nil
}

// resetPollInterval is how often a host that is at a reset is asked how far that is.
const resetPollInterval = 3 * time.Second

// checkNotReplaced refuses the start of a member whose cluster another host's reset put a
// new one in place of. While that is not complete the member waits: nobody is on the new
// cluster yet, so the old one may be kept. From then on silence is no answer of that
// host: the reset may be complete by now, and both clusters would live. Of all others,
// those that do not answer within two seconds say nothing.
func checkNotReplaced(ctx context.Context, s settings.Settings, dataDir string, log *slog.Logger) error {
	id, err := member.IdentityOf(dataDir)
	if err != nil {
		return nil // etcd has its own words for such a datastore
	}
	_, key, roster, err := settings.LoadHost(s.Path)
	if err != nil {
		return nil // a member needs neither key nor roster
	}
	restored := make(chan error, 1) // a restore gives the host a new key, so it answers in another way
	go func() { restored <- checkNotRestored(ctx, s, log) }()
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	begun := map[string]string{} // by hosts that are at a reset of this cluster: what was said of it last
	wait := func(name, why string) {
		if begun[name] != why {
			begun[name] = why
			log.Warn(why)
		}
	}
	for {
		found := fetchClusterRecords(ctx, s, agents, roster)
		for name, record := range found {
			switch {
			case record == nil || !slices.Contains(record.Replaces, id.Cluster):
				delete(begun, name)
			case record.Made:
				return FencedError{fmt.Errorf("%s: this host's datastore belongs to cluster %s, which was replaced by cluster %s (cluster %s on %s at %s). It must not start again. Move %s aside, and let this host join the new cluster",
					membership.ClusterReplaced, id.Cluster, record.ID, record.By, name, record.At.UTC().Format(time.RFC3339), dataDir)}
			default:
				wait(name, fmt.Sprintf("this host's member waits: a reset that was begun on %s at %s is not complete. It replaces cluster %s by cluster %s. Complete it there, or give it up to keep the old cluster (docs/5-trouble/recovery.md)",
					name, record.At.UTC().Format(time.RFC3339), id.Cluster, record.ID))
			}
		}
		for name := range begun {
			if _, answers := found[name]; !answers {
				wait(name, fmt.Sprintf("%s does not answer. A reset was begun there and may be complete, so this host's member waits for %s. If that host is gone for good, restart this member", name, name))
			}
		}
		if len(begun) == 0 {
			if err := <-restored; err != nil && ctx.Err() == nil {
				return FencedError{err}
			}
			return ctx.Err()
		}
		if !poll.Sleep(ctx, resetPollInterval) {
			return ctx.Err()
		}
	}
}

// fetchClusterRecords are the clusters that the other hosts have on record, nil for none, of all
// that answer within two seconds.
func fetchClusterRecords(ctx context.Context, s settings.Settings, agents *agent.Client, roster *identity.Roster) map[string]*host.Cluster {
	ctx, cancel := rtt.WithTimeout(ctx, 2*time.Second, rtt.Connect+rtt.Request)
	defer cancel()
	var mu sync.Mutex
	var asked sync.WaitGroup
	out := map[string]*host.Cluster{}
	for _, h := range roster.Hosts() {
		if h.Name == s.Host {
			continue
		}
		asked.Go(func() {
			if st, err := agents.Standing(ctx, h.Name); err == nil {
				mu.Lock()
				defer mu.Unlock()
				out[h.Name] = st.Record
			}
		})
	}
	asked.Wait()
	return out
}
