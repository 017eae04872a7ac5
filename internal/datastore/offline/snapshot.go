package offline

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/coreos/go-semver/semver"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"suffrage/internal/base/durable"
	"suffrage/snapshots"
)

// Take writes a snapshot with every entry in the log of a stopped member. The member's database alone
// can lack the last acknowledged writes. With forK3s, etcd 3.6 can read the snapshot.
//
// Unlike Rescue, it also fails if the log is damaged.
func Take(ctx context.Context, dataDir, to string, forK3s bool) error {
	return buildSnapshot(ctx, to, func(dir string) error {
		if err := copyWithLog(ctx, dataDir, dir); err != nil {
			return fmt.Errorf("replay etcd's log in %s: %w", dataDir, err)
		}
		if !forK3s {
			return nil
		}
		return downgradeForK3s(dir)
	})
}

// Merge writes a snapshot with the keys of another one, and with those that kine has listed. Each of
// kine's keys gets a higher revision than any that kine gave out.
func Merge(ctx context.Context, snapshot string, kine *pb.RangeResponse, to string) error {
	return buildSnapshot(ctx, to, func(dir string) error {
		o := snapshots.RestoreOptions{Dir: dir, Name: "copy", Cluster: map[string]string{"copy": embed.DefaultInitialAdvertisePeerURLs}, Bump: kine.GetHeader().GetRevision() + 1}
		if _, err := snapshots.Restore(ctx, snapshot, o); err != nil {
			return err
		}
		return runEtcd(ctx, dir, func(s *etcdserver.EtcdServer) error {
			leases := map[int64]int64{0: 0} // kine has the time to live in place of a lease's ID
			for _, kv := range kine.Kvs {
				if _, granted := leases[kv.Lease]; !granted {
					lease, err := s.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: kv.Lease})
					if err != nil {
						return fmt.Errorf("grant a lease for %.100q: %w", kv.Key, err)
					}
					leases[kv.Lease] = lease.ID
				}
				if _, err := s.Put(ctx, &pb.PutRequest{Key: kv.Key, Value: kv.Value, Lease: leases[kv.Lease]}); err != nil {
					return fmt.Errorf("write %.100q: %w", kv.Key, err)
				}
			}
			return nil
		})
	})
}

// buildSnapshot calls build to fill a temporary data directory, and saves that as a verified snapshot at
// the path to.
func buildSnapshot(ctx context.Context, to string, build func(dir string) error) error {
	work := to + ".copy"
	if err := errors.Join(os.RemoveAll(work), os.Mkdir(work, 0o700)); err != nil {
		return err
	}
	defer os.RemoveAll(work)
	dir := filepath.Join(work, "data")
	if err := build(dir); err != nil {
		return fmt.Errorf("make a snapshot from a copy: %w", err)
	}
	saved, err := snapshots.Copy(ctx, dir, "copy", filepath.Join(work, "saved"))
	if err != nil {
		return err
	}
	if err := os.Rename(saved.Path, to); err != nil {
		return err
	}
	return durable.Sync(filepath.Dir(to))
}

// runEtcd runs a copy as a cluster of one member. It calls use when the whole log is applied.
func runEtcd(ctx context.Context, dir string, use func(*etcdserver.EtcdServer) error) (err error) {
	defer recoverAsError(&err)
	c := embed.NewConfig()
	c.Dir, c.ForceNewCluster = dir, true
	c.ListenPeerUrls, c.ListenClientUrls = nil, nil
	c.TickMs, c.ElectionMs = 20, 200
	c.UnsafeNoFsync = true // the snapshot is synced
	c.QuotaBackendBytes, c.MaxRequestBytes = 100<<30, 64<<20
	c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(newSilentLogger())
	e, err := embed.StartEtcd(c)
	if err != nil {
		return err
	}
	defer e.Close()
	select {
	case <-e.Server.ReadyNotify(): // it has applied an entry of its own, which follows all others
		return use(e.Server)
	case <-e.Server.StopNotify():
		return errors.New("etcd stopped by itself")
	case <-ctx.Done():
		e.Server.HardStop() // Close waits for a member that is ready or stopped
		return context.Cause(ctx)
	}
}

// noLog stands for the log, which a snapshot does not have.
type noLog struct{}

// MinimalEtcdVersion returns nil, because no log entry requires a version of etcd.
func (noLog) MinimalEtcdVersion() *semver.Version { return nil }

// downgradeForK3s makes a stopped database readable for etcd 3.6, which refuses a newer schema and a
// newer cluster version. etcd's downgrade call does the same to a running database.
func downgradeForK3s(dir string) (err error) {
	defer recoverAsError(&err)
	be := backend.NewDefaultBackend(newSilentLogger(), filepath.Join(dir, "member", "snap", "db"))
	if err = schema.Migrate(newSilentLogger(), be.BatchTx(), noLog{}, version.V3_6); err == nil {
		schema.NewMembershipBackend(newSilentLogger(), be).MustSaveClusterVersionToBackend(&version.V3_6)
	}
	return errors.Join(err, be.Close())
}
