package snapshots

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"suffrage/internal/base/rtt"
	"suffrage/internal/rules/agreement"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// findDoubt compares a voter's data with those of the others. earlier are the snapshots before these data.
func findDoubt(ctx context.Context, src Source, s Saved, data etcd.VoterData, earlier []File) Doubt {
	now := compareNow(ctx, src, data)
	var stored *membership.Data
	if now == agreement.NotCompared && !s.NoQuorum {
		stored = loadComparison(ctx, src.Etcd)
	}
	return judgeData(s, now, stored, earlier).OrNoQuorum(s.NoQuorum)
}

// PredictDoubt returns the Doubt that a snapshot would have if it were saved now. It compares the running voter, so
// it needs no room on the disk.
func (a Archive) PredictDoubt(ctx context.Context, src Source) (string, error) {
	v, err := openVoter(ctx, src)
	if err != nil {
		return "", err
	}
	defer v.close() //nolint:errcheck // it has only read
	earlier, err := listRecorded(a.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	running := etcd.VoterData{Member: src.Member, Revision: v.revision, KeysHash: sync.OnceValues(func() (string, error) {
		ctx, cancel := etcd.WithHashTimeout(ctx, v.size)
		defer cancel()
		return etcd.HashKeys(ctx, src.Etcd, v.revision)
	})}
	doubt := findDoubt(ctx, src, Saved{Member: src.Member, NoQuorum: v.leaderless}, running, earlier)
	return string(doubt), context.Cause(ctx)
}

// judgeData trusts a comparison of the snapshot itself. Without one there is no doubt, unless etcd has raised its alarm or the
// voter's last comparison has failed. That is the controller's, which may be nil, or the one of the voter's last snapshot.
func judgeData(s Saved, now agreement.Verdict, stored *membership.Data, earlier []File) Doubt {
	if now == agreement.Agrees {
		return ""
	}
	last := agreement.Of(stored, s.Member)
	if now == agreement.Differs || last == agreement.Differs || s.Alarm == pb.AlarmType_CORRUPT {
		return DataDiffer
	}

	own := slices.DeleteFunc(slices.Clone(earlier), func(f File) bool { return f.record.Member != s.Member })
	if len(own) == 0 {
		return ""
	}
	previous := slices.MaxFunc(own, compareSaving)
	hasAgreedSince := last == agreement.Agrees && stored.Revision > previous.Revision
	if previous.record.Doubt == DataDiffer && !hasAgreedSince {
		return DataDiffer
	}
	return ""
}

// compareNow asks the other voters for their hashes at the revision of the data.
func compareNow(ctx context.Context, src Source, data etcd.VoterData) agreement.Verdict {
	cfg := src.Etcd
	cfg.Endpoints = slices.Compact(slices.Sorted(maps.Values(src.Cluster.Reached)))
	return etcd.NewComparer(cfg).CompareVoter(ctx, src.Cluster, data, src.HashKeys)
}

// snapshotData returns the data of a verified snapshot, which is at path.
func snapshotData(ctx context.Context, s Saved, path string) etcd.VoterData {
	return etcd.VoterData{
		Member: s.Member, Revision: s.Revision,
		HashKV: func(compact int64) (uint32, bool) {
			if compact <= s.CompactRevision {
				return s.HashKV, compact == s.CompactRevision
			}
			c, err := ReadStopped(ctx, path, compact) // they have compacted meanwhile
			return c.HashKV, err == nil
		},
		KeysHash: sync.OnceValues(func() (string, error) { return hashKeys(ctx, path) }),
	}
}

// hashKeys returns the etcd.KeysHash of a verified snapshot.
func hashKeys(ctx context.Context, path string) (string, error) {
	var hash etcd.KeysHash
	err := scanLive(ctx, path, "", func(kv *mvccpb.KeyValue) bool {
		if len(kv.Key) > 0 { // no client sees the mark of a raised revision
			hash.Add(kv)
		}
		return true
	})
	return hash.String(), err
}

// loadComparison returns the controller's last comparison, or nil if there is none or it cannot be read.
func loadComparison(ctx context.Context, cfg etcd.Config) *membership.Data {
	client, err := cfg.Client()
	if err != nil {
		return nil
	}
	defer client.Close() // it has only read
	ctx, cancel := rtt.WithTimeout(ctx, cfg.Timeout.Std(), rtt.Connect+rtt.Quorum)
	defer cancel()
	stored, err := etcd.LoadData(ctx, client)
	if err != nil {
		return nil
	}
	return stored
}
