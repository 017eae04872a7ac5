package snapshots

import (
	"context"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"suffrage/internal/base/rtt"
	"suffrage/internal/rules/agreement"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// findDoubt compares a verified snapshot with the other voters' data. path is where it is, and earlier are the snapshots
// before it.
func findDoubt(ctx context.Context, src Source, s Saved, path string, earlier []File) Doubt {
	now := compareNow(ctx, src, s, path)
	var stored *membership.Data
	if now == agreement.NotCompared && !s.NoQuorum {
		stored = loadComparison(ctx, src.Etcd)
	}
	return judgeData(s, now, stored, earlier)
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

// compareNow asks the other voters for their hashes at the snapshot's revision.
func compareNow(ctx context.Context, src Source, s Saved, path string) agreement.Verdict {
	cfg := src.Etcd
	cfg.Endpoints = slices.Compact(slices.Sorted(maps.Values(src.Cluster.Reached)))
	return etcd.NewComparer(cfg).CompareSnapshot(ctx, src.Cluster, s.Member, s.Revision, func(compact int64) (uint32, bool) {
		if compact <= s.CompactRevision {
			return s.HashKV, compact == s.CompactRevision
		}
		c, err := ReadStopped(ctx, path, compact) // they have compacted meanwhile
		return c.HashKV, err == nil
	})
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
