package etcd

import (
	"context"
	"encoding/json"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const annotationsKey = "/suffrage/annotations"

// AnnotationTrust says, for each Node that is annotated as eligible, whether that annotation counts. If it is nil, no
// controller has judged them yet, and all count.
type AnnotationTrust map[string]bool

// LoadAnnotationTrust returns what the leading controller has stored. A damaged value counts as one without Nodes.
func LoadAnnotationTrust(ctx context.Context, kv clientv3.KV) (AnnotationTrust, error) {
	return loadValue(ctx, kv, annotationsKey, "", func(data []byte) (trust AnnotationTrust, _ error) {
		if json.Unmarshal(data, &trust) != nil {
			trust = AnnotationTrust{}
		}
		return trust, nil
	})
}

// SaveAnnotationTrust writes only while l still leads.
func SaveAnnotationTrust(ctx context.Context, kv clientv3.KV, l Leadership, trust AnnotationTrust) error {
	return saveAsLeader(ctx, kv, l, annotationsKey, trust)
}
