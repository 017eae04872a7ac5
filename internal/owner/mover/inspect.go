package mover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/version"
	"suffrage/internal/datastore/move"
	"suffrage/internal/datastore/offline"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/k3srelease"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/unfinished"
	"suffrage/membership/etcd"
	"suffrage/snapshots"
)

// oldestMovableEtcd is what K3s needs to take its data back. Suffrage's etcd can be downgraded to no older one.
const oldestMovableEtcd = "3.6"

// inspectTimeout bounds the questions to K3s and etcd before a move.
const inspectTimeout = time.Minute

// gatherFacts returns what the coordinator needs for its plan, or why this host cannot move.
func (m *mover) gatherFacts(ctx context.Context) (f move.Facts, err error) {
	d := m.run.Direction
	if last := m.run.State; last.Finished && last.Decision == move.Commit && last.Plan.Direction == d && m.s.Distro().Embedded == (d == move.Release) {
		return f, errMoved
	}
	defer m.progress.IfSlow("Checking K3s and etcd on this host")()
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	v, err := m.surveyHost(ctx)
	if err != nil {
		return f, err
	}
	f = move.Facts{Host: m.s.Host, Direction: d, Software: version.This().String(), Store: v.Store, Size: v.databaseSize()}
	f.Peer, f.Quota = settings.PeerURL(m.roster, m.s.Host), v.Quota
	if d == move.Adopt {
		c, err := v.next.MemberConfig()
		if err != nil {
			return f, err
		}
		f.Peer, f.KeepElectionTimeout = c.AdvertisePeer, v.lowersElectionTimeout()
	}
	if v.k3s != nil {
		if f.Cluster, err = v.k3s.ClusterID(); err != nil {
			return f, err
		}
	}
	if v.Store != "" {
		if f.Addresses, f.APIServers, err = m.inspectServer(ctx, v); err != nil {
			return f, err
		}
		if err := m.checkK3sCanRestart(ctx, v); err != nil {
			return f, err
		}
	}
	if v.Datastore != "" {
		if f.Members, err = m.inspectEtcd(ctx); err != nil {
			return f, err
		}
	}
	// A host may hold the copy, the snapshot, its download and the new datastore at once.
	return f, errors.Join(snapshots.Room(unfinished.MoveDir(m.s), 4*f.Size), snapshots.Room(v.New, f.Size))
}

// inspectServer asks this host's API server. It returns the addresses that this server may advertise,
// and those of all API servers.
func (m *mover) inspectServer(ctx context.Context, v survey) (own, all []string, err error) {
	admin, err := localk3s.AdminConfig(v.K3s)
	if err != nil {
		return nil, nil, err
	}
	release, err := apiserver.Version(ctx, admin)
	if err == nil {
		all, err = apiserver.Addresses(ctx, admin)
	}
	if err != nil {
		return nil, nil, advice.Errorf("the API server on %s does not answer: %w\n  → %s", m.s.Host, err, advice.Run("journalctl -u %s", v.Unit))
	}
	if !k3srelease.HasEtcdMinor(release, oldestMovableEtcd) {
		return nil, nil, fmt.Errorf("%s has K3s %.40q, which could not take its data back\n  → Upgrade K3s to %s or newer",
			m.s.Host, release, k3srelease.FirstWithEtcd(oldestMovableEtcd))
	}
	if m.run.Direction == move.Release { // K3s starts only if its etcd has its Node's address
		ip := ""
		if set := v.given["node-ip"]; len(set) > 0 {
			ip, _, _ = strings.Cut(set[0].Value, ",")
		} else if ip, err = apiserver.NodeIP(ctx, admin, m.s.Host); err != nil {
			return nil, nil, err
		}
		if ip != m.self.Address.String() {
			return nil, nil, fmt.Errorf("K3s on %s has the address %.60q, and the fleet has %s\n  → Make %[3]s the first address in K3s's node-ip, and restart it", m.s.Host, ip, m.self.Address)
		}
	}
	interfaces, err := net.InterfaceAddrs()
	for _, i := range interfaces {
		if p, err := netip.ParsePrefix(i.String()); err == nil {
			own = append(own, p.Addr().Unmap().String())
		}
	}
	for _, at := range all {
		if a, err := netip.ParseAddr(at); err == nil && v.given.Advertises(a) {
			own = append(own, at)
		}
	}
	return own, all, err
}

// checkK3sCanRestart refuses a server that would not start again. A move restarts all servers after its last
// chance to undo.
func (m *mover) checkK3sCanRestart(ctx context.Context, v survey) error {
	if tls, _ := v.given.On("kine-tls"); tls && v.Store == move.SQLite {
		return nil // a hidden flag, with which the socket needs certificates
	}
	return localk3s.CheckCanRestart(m.s.Host, v.K3s.DataDir, v.given, func(key string) (value []byte, err error) {
		var r *clientv3.GetResponse
		switch v.Store {
		case move.SQLite:
			var listed *pb.RangeResponse
			listed, err = offline.AskKine(ctx, v.K3s.DataDir, &pb.RangeRequest{Key: []byte(key)})
			r = (*clientv3.GetResponse)(listed)
		case move.Endpoint:
			r, err = getAsK3s(ctx, m.s, key)
		case move.Embedded:
			err = m.withFleet(func(f *fleet.Client) (err error) {
				r, err = f.KV.Get(ctx, key)
				return f.Explain(err)
			})
		}
		if err != nil || len(r.Kvs) == 0 {
			return nil, err
		}
		return r.Kvs[0].Value, nil
	})
}

// inspectEtcd returns the hosts of all members. It refuses unless all vote and answer, and no work is open.
func (m *mover) inspectEtcd(ctx context.Context) (hosts []string, err error) {
	f, err := fleet.Open(m.s.Path, nil)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	status := fmt.Sprintf("\n  → %s", advice.Sudo("suffrage status"))
	v := f.ViewEtcd(ctx)
	if v.Error != "" {
		return nil, fmt.Errorf("etcd does not answer: %s%s", v.Error, status)
	}
	if len(v.Alarms) > 0 {
		return nil, advice.Errorf("etcd has an alarm, and the copy would have it too\n  → %s", advice.Sudo("suffrage db status"))
	}
	for _, member := range v.Members {
		switch {
		case member.Host == "":
			return nil, advice.Errorf("etcd's member %.70q is not in the fleet\n  → Let it join: %s", member.Name, advice.Sudo("suffrage host invite"))
		case member.Learner || !member.Responding:
			return nil, fmt.Errorf("etcd on %s does not answer as a voter%s", member.Host, status)
		}
		hosts = append(hosts, member.Host)
	}
	op, err1 := f.OpenOperation(ctx)
	rollout, err2 := etcd.LoadRollout(ctx, f.KV)
	down, standbys, err3 := etcd.LoadDowntimes(ctx, f.KV)
	k3s, err4 := f.KV.Get(ctx, "/bootstrap/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	switch err := errors.Join(err1, err2, err3, err4); {
	case err != nil:
		return nil, f.Explain(err)
	case op != nil, rollout != nil && rollout.GoesOn(time.Now()), down != nil, len(standbys) > 0:
		return nil, errors.New("an operation, a rollout or maintenance is open: wait for its end" + status)
	case !m.changesFlavour() && k3s.Count > 0:
		return nil, errors.New("the fleet's etcd has the data of a K3s already")
	}
	return hosts, nil
}
