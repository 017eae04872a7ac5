package etcd

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/reuse"
	"suffrage/membership"
)

// repairedKey has the newest unattended repair.
const repairedKey = "/suffrage/repaired"

// SaveRepair records an unattended repair, with its entry in the history.
func SaveRepair(ctx context.Context, kv clientv3.KV, r membership.UnattendedRepair) error {
	writes, err := jsonWrites(repairedKey, repairedKey, r)
	if err == nil {
		entry := LogEntry{At: r.At, By: "the agent of " + r.Host, What: "db repair", Reason: "the database was full"}
		writes, err = appendLogWrites(ctx, kv, writes, entry)
	}
	if err == nil {
		_, err = kv.Txn(ctx).Then(writes...).Commit()
	}
	return err
}

// LoadRepair returns the newest unattended repair. It is nil if there is none, or if its record is damaged.
func LoadRepair(ctx context.Context, kv clientv3.KV) (*membership.UnattendedRepair, error) {
	return loadValue(ctx, kv, repairedKey, "", func(data []byte) (r *membership.UnattendedRepair, _ error) {
		if len(data) > maxMark || json.Unmarshal(data, &r) != nil {
			return nil, nil
		}
		return r, nil
	})
}

// noSpaceKey is the key of the connection of ReportsNoSpace in package reuse.
type noSpaceKey struct{}

// ReportsNoSpace reports whether one member answers, and has the alarm NOSPACE. It does not append to etcd's log.
func ReportsNoSpace(ctx context.Context, cfg Config, endpoint string) bool {
	t, err := cfg.TLS()
	if err != nil {
		return false
	}
	conn, kept := reuse.Take(ctx, noSpaceKey{}).(*Conn)
	if kept && (conn.Endpoint != endpoint || !conn.isReusable(t)) {
		conn.Close()
		kept = false
	}
	if !kept {
		if conn, err = newConn(endpoint, t, fixedWindows...); err != nil {
			return false
		}
	}
	status, err := conn.maintenance().Status(cfg.WithLogin(ctx), &pb.StatusRequest{})
	if err != nil {
		conn.Close()
		return false
	}
	reuse.Keep(ctx, noSpaceKey{}, conn)
	return slices.ContainsFunc(status.Errors, func(e string) bool { return strings.Contains(e, "NOSPACE") })
}
