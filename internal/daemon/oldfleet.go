package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net/url"
	"slices"
	"sync"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// oldFleetInterval is the time between two looks at the hosts of a fleet that this one has replaced.
const oldFleetInterval = 10 * time.Second

// watchOldFleet records on which hosts the cluster still runs that a restore has replaced. The leading
// controller does this, so that no command has to wait for hosts that are off.
func watchOldFleet(ctx context.Context, f *fleet.Client, l etcd.Leadership, loop *control.Loop, log *slog.Logger) {
	for poll.Sleep(ctx, oldFleetInterval) {
		round := loop.Last()
		if round == nil {
			continue
		}
		over, err := checkOldFleet(ctx, f, l, round.Inputs.View, log)
		if err != nil && ctx.Err() == nil {
			log.Warn("the hosts of the old fleet were not checked", "err", err)
		}
		if over {
			return
		}
	}
}

// checkOldFleet looks once. over is true if there is nothing to watch any more.
func checkOldFleet(ctx context.Context, f *fleet.Client, l etcd.Leadership, v membership.View, log *slog.Logger) (over bool, err error) {
	if v.QuorumState() != membership.QuorumServing || len(v.Clusters) > 1 { // it needs etcd, but no API server
		return false, nil
	}
	reads, cancel := f.Limit(ctx)
	defer cancel()
	old, err := etcd.LoadOldFleet(reads, f.KV)
	if err != nil || len(old.Hosts) == 0 {
		return err == nil, err
	}
	recorded, err := etcd.OldHostsRunning(reads, f.KV)
	if err != nil {
		return false, err
	}
	if len(recorded) == 0 && time.Now().After(old.Until) {
		return true, nil
	}
	running := runningOldHosts(ctx, old.Hosts, v)
	if len(running) > 0 {
		// K3s adds a server to etcd before it joins the fleet, and may have done so since the round that made v.
		now := f.ViewEtcd(ctx)
		if now.Error != "" {
			return false, errors.New(now.Error)
		}
		running = dropMembers(running, old.Hosts, now)
	}
	if slices.Equal(running, recorded) {
		return false, nil
	}
	log.Warn("the old hosts on which etcd runs have changed", "hosts", running)
	write, cancel := f.Limit(ctx)
	defer cancel()
	return false, etcd.SaveOldHostsRunning(write, f.KV, l, running)
}

// runningOldHosts returns the old hosts whose peer port accepts a connection, sorted. This fleet has no
// certificate for them, so it can find out no more.
func runningOldHosts(ctx context.Context, hosts []etcd.OldHost, v membership.View) (running []string) {
	ctx, cancel := rtt.WithTimeout(ctx, 3*time.Second, rtt.Connect)
	defer cancel()
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, h := range hosts {
		peer, err := url.Parse(h.Peer)
		if err != nil || isInFleet(v, h.Peer, peer.Hostname()) {
			continue
		}
		asked.Go(func() {
			if fleet.AcceptsPeers(ctx, h.Peer) {
				mu.Lock()
				defer mu.Unlock()
				running = append(running, h.Name)
			}
		})
	}
	asked.Wait()
	slices.Sort(running)
	return slices.Compact(running)
}

// isInFleet reports whether a host or a member of the new fleet has an old host's address.
func isInFleet(v membership.View, peerURL, address string) bool {
	return slices.ContainsFunc(v.Hosts, func(h membership.Host) bool { return h.Address == address }) ||
		hasPeer(v, peerURL)
}

func hasPeer(v membership.View, peerURL string) bool {
	return slices.ContainsFunc(v.Members, func(m membership.Member) bool { return slices.Contains(m.PeerURLs, peerURL) })
}

// dropMembers returns the names without those of old hosts whose etcd is a member of the new cluster.
func dropMembers(names []string, hosts []etcd.OldHost, v membership.View) []string {
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.ContainsFunc(hosts, func(h etcd.OldHost) bool { return h.Name == name && hasPeer(v, h.Peer) })
	})
}
