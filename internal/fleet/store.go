package fleet

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"suffrage/internal/base/reuse"
	"suffrage/internal/base/rtt"
	"suffrage/lease/kubernetes"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

// store keeps marks, the recorded membership and the ages of the decision in
// etcd. Only a leader writes.
type store struct {
	kv            clientv3.KV
	nodes         *kube.Nodes       // nil: marks are in etcd only
	drainer       kube.Drainer      // of an operation
	sharedLease   *kubernetes.Store // nil: no other program can use the Lease
	removesByNode bool              // removals are asked for on Nodes
	embedded      bool              // K3s runs etcd
	leader        *etcd.Leadership  // nil: read only
	compare       *etcd.Comparer    // of the voters' data, for a leader
	timeout       time.Duration     // of one call on a LAN
	observe       func(context.Context) membership.View
	isStandby     func() bool // this host has a standby's token
}

// Read is control.Book's. It lists the Nodes.
func (b store) Read(ctx context.Context) (control.Entries, error) { return b.read(ctx, nil) }

// WatchNodes returns a Read that takes the Nodes from a watch, and what ends that watch. The controller's loop calls it.
func (b store) WatchNodes(log *slog.Logger) (read func(context.Context) (control.Entries, error), reset func()) {
	if b.nodes == nil {
		return b.Read, func() {}
	}
	cache := &kube.Cache{Nodes: b.nodes, Log: log}
	return func(ctx context.Context) (control.Entries, error) { return b.read(ctx, cache) }, cache.Reset
}

// read asks for everything side by side. On a slow link each read takes up to five round trips. cache may be nil.
func (b store) read(ctx context.Context, cache *kube.Cache) (e control.Entries, err error) {
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	ctx, stop := etcd.Preload(ctx, b.kv)
	defer stop()
	var all errgroup.Group
	all.Go(func() (err error) {
		e.Controllers, err = etcd.Controllers(ctx, b.kv)
		return err
	})
	all.Go(func() (err error) {
		var look mergedLook
		if cache == nil {
			look, e.Removals, err = b.listMarksAndRemovals(ctx)
		} else {
			look, e.Removals, err = b.watchMarksAndRemovals(ctx, cache)
		}
		e.Marks, e.Nodes, e.Foreign = look.Marks, look.States, look.Foreign
		e.CommandMarks, e.NodeMarks = look.byCommand, look.onNodes
		return err
	})
	all.Go(func() (err error) {
		// Before the policy: a number of voters is written to both at once, and one that
		// the policy does not know yet would be refused.
		if e.Request, err = etcd.LoadRequest(ctx, b.kv); err != nil {
			return err
		}
		said, err := etcd.LoadPolicy(ctx, b.kv)
		e.Say = said.Fill
		return err
	})
	all.Go(func() (err error) {
		e.Leases, err = b.foreignLeases(ctx)
		return err
	})
	all.Go(func() (err error) {
		e.LeaderMoves, err = etcd.LeaderMoves(ctx, b.kv)
		return err
	})
	all.Go(func() (err error) {
		e.Downtime, e.StandbysDown, err = etcd.LoadDowntimes(ctx, b.kv)
		return err
	})
	all.Go(func() (err error) {
		e.Operations, err = etcd.Operations(ctx, b.kv, RecentOperations)
		return err
	})
	if err := all.Wait(); err != nil {
		// Without an API server one gives way to another, which has to be known.
		return control.Entries{Controllers: e.Controllers}, Reword(err)
	}
	return e, nil
}

// listMarksAndRemovals reads all that may be on Nodes, from new lists.
func (b store) listMarksAndRemovals(ctx context.Context) (mergedLook, []membership.Removal, error) {
	readRemovals := Begin(func() ([]membership.Removal, error) { return b.removals(ctx) })
	look, err := b.listMarks(ctx)
	removals, removalsErr := readRemovals()
	return look, removals, cmp.Or(err, removalsErr)
}

// watchMarksAndRemovals is listMarksAndRemovals with the Nodes of a cache.
func (b store) watchMarksAndRemovals(ctx context.Context, cache *kube.Cache) (look mergedLook, removals []membership.Removal, err error) {
	look, err = b.addStoredMarks(ctx, func() (onNodes kube.Look, err error) {
		onNodes, removals, err = cache.Read(ctx)
		return onNodes, err
	})
	if err == nil && !b.removesByNode {
		removals, err = etcd.Removals(ctx, b.kv)
	}
	return look, removals, err
}

func (b store) removals(ctx context.Context) ([]membership.Removal, error) {
	if b.removesByNode {
		return b.nodes.Removals(ctx)
	}
	return etcd.Removals(ctx, b.kv)
}

// ControlPlanePods is control.PodBook's.
func (b store) ControlPlanePods(ctx context.Context, host string) (string, error) {
	if b.nodes == nil {
		return "", nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	return b.nodes.ControlPlanePods(ctx, host)
}

// PinnedPods is control.PinnedPodBook's.
func (b store) PinnedPods(ctx context.Context, host string) (string, error) {
	pinned, _, err := b.ForeseeDrain(ctx, host)
	return pinned, err
}

// ForeseeDrain is PinnedPods, and also reports whether a disruption budget holds one of them. The gatherer calls it.
func (b store) ForeseeDrain(ctx context.Context, host string) (pinned string, isHeld bool, err error) {
	if b.nodes == nil {
		return "", false, nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	return b.drainer.ForeseeDrain(ctx, host)
}

func (b store) foreignLeases(ctx context.Context) (all []membership.ForeignLease, err error) {
	if b.sharedLease == nil {
		return nil, nil
	}
	uses, err := b.sharedLease.Uses(ctx)
	for _, u := range uses {
		all = append(all, membership.ForeignLease(u))
	}
	return all, err
}

func (b store) Membership(ctx context.Context, v *membership.View) error {
	return Reword(b.updateMembership(ctx, v))
}

func (b store) updateMembership(ctx context.Context, v *membership.View) error {
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	if reuse.IsAllowed(ctx) { // one small read then shows that none of the keys has changed
		var stop func()
		ctx, stop = etcd.Preload(ctx, b.kv)
		defer stop()
	}
	old, err := etcd.LoadCheckedRecord(ctx, b.kv, b.leader, *v, b.observe)
	if err != nil {
		return err
	}
	if err := b.compareData(ctx, v); err != nil {
		return err
	}
	var voters []string
	for _, m := range v.Voters() {
		voters = append(voters, m.ID)
	}
	next, changed := etcd.Next(old, v.ClusterID, voters, v.At)
	v.RecordedClusterID, v.MembershipSince, v.MembershipChanged = next.ClusterID, next.Since, next.Changed
	if b.leader == nil {
		// Who leads makes a time that is still to come its now, and writes that down.
		// Here it would be now at every look until then, and nothing would ever count:
		// it is left out, as where no controller has written one yet.
		if old.ClusterID == "" || old.Since.After(v.At) {
			v.MembershipSince = time.Time{}
		}
		if old.Changed.After(v.At) {
			v.MembershipChanged = time.Time{}
		}
		return nil
	}
	if !changed {
		return nil
	}
	if old.ClusterID == "" { // no controller has led here before, so the fleet is new
		if err := etcd.EnableDefrag(ctx, b.kv, *b.leader, v.At); err != nil {
			return err
		}
	}
	return etcd.SaveRecord(ctx, b.kv, *b.leader, next)
}

func (b store) Previous(ctx context.Context) (*membership.Previous, error) {
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	return etcd.LoadPrevious(ctx, b.kv)
}

func (b store) Remember(ctx context.Context, p membership.Previous) error {
	if b.leader == nil {
		return nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	return etcd.SavePrevious(ctx, b.kv, *b.leader, p)
}

var _ control.SpellBook = store{}

func (b store) Spells(ctx context.Context) (saved, ended []control.Spell, err error) {
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	if saved, err = etcd.LoadSpells(ctx, b.kv); err == nil && b.leader != nil {
		ended, err = etcd.EndedMaintenance(ctx, b.kv)
	}
	return saved, ended, err
}

func (b store) SaveSpells(ctx context.Context, all []control.Spell) error {
	if b.leader == nil {
		return nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	return etcd.SaveSpells(ctx, b.kv, *b.leader, all)
}

var _ control.SilenceBook = store{}

func (b store) Silence(ctx context.Context) (control.SilenceRecord, error) {
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	return etcd.LoadSilence(ctx, b.kv)
}

func (b store) SaveSilence(ctx context.Context, r control.SilenceRecord) error {
	if b.leader == nil {
		return nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	return etcd.SaveSilence(ctx, b.kv, *b.leader, r)
}

// compareData fills in the last comparison of the voters' data. Who leads compares.
func (b store) compareData(ctx context.Context, v *membership.View) error {
	stored, err := etcd.LoadData(ctx, b.kv)
	v.Data = stored
	if err != nil || b.leader == nil {
		return err
	}
	if v.Data = b.compare.Compare(ctx, *v, stored); v.Data != stored {
		// Where nothing can be written, as with a full database, the next round tries again.
		_ = etcd.SaveData(ctx, b.kv, *b.leader, *v.Data)
	}
	return nil
}

// RecentOperations is how many ended operations a decision looks at.
const RecentOperations = 50

func (f *Client) newStore(l *etcd.Leadership) store {
	d := f.Settings.Distro()
	return store{kv: f.KV, nodes: f.Nodes, drainer: operationDrainer(f.Settings, f.Nodes), sharedLease: f.sharedLease,
		removesByNode: d.RemovesByNode, embedded: d.Embedded, leader: l, compare: etcd.NewComparer(f.Settings.Etcd),
		timeout: f.requestTimeout(), observe: f.ViewEtcd, isStandby: f.ReadOnly}
}

// Upgrades is control.UpgradeBook's.
func (b store) Upgrades(ctx context.Context) (map[string]string, error) {
	if b.nodes == nil {
		return nil, nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	pods, err := b.nodes.Upgrades(ctx)
	if apierrors.IsForbidden(err) { // a fleet that never drains may lack the permission
		return nil, nil
	}
	return pods, err
}
