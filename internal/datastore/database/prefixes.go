package database

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/text"
)

// Prefix sums up the present keys below one prefix.
type Prefix struct {
	Prefix string `json:"prefix"`
	Keys   int64  `json:"keys"`
	// Bytes are those of the keys and their values, without older revisions.
	Bytes int64 `json:"bytes"`
	// Writes is how often these keys were written since they were created.
	Writes int64 `json:"writes"`
}

// The rows for keys without a prefix, and for all prefixes that do not fit.
const (
	noPrefix    = "(no prefix)"
	otherPrefix = "(other)"
)

const (
	maxPrefixes = 10_000
	// etcd cannot tell a value's size without sending it, and builds each page in memory. So a page has
	// about pageBytes, and at most pageKeys.
	pageBytes = 2 << 20
	pageKeys  = 256
)

// Prefixes reads all keys from one member, a follower if possible, and returns the largest prefixes. The last
// row sums up those beyond top. The pages are of different revisions, so a compaction does not disturb them.
func (c *Cluster) Prefixes(ctx context.Context, top int) ([]Prefix, error) {
	m, sums := c.members[0], prefixSums{}
	reported, read := time.Now(), int64(0)
	for from, limit := "\x00", int64(8); ; {
		var page *clientv3.GetResponse
		err := m.callWithTimeout(ctx, max(c.Timeout, time.Minute), "read the keys", func(ctx context.Context) (err error) {
			// Not the client's own KV, which repeats a slow read.
			page, err = clientv3.NewKV(m.Client).Get(ctx, from, clientv3.WithFromKey(), clientv3.WithLimit(limit), clientv3.WithSerializable())
			return err
		})
		if err != nil {
			return nil, err
		}
		size := 1
		for _, kv := range page.Kvs {
			sums.add(Prefix{prefixOf(kv.Key), 1, int64(len(kv.Key) + len(kv.Value)), kv.Version})
			size += len(kv.Key) + len(kv.Value)
			from = string(kv.Key) + "\x00"
		}
		if !page.More || len(page.Kvs) == 0 {
			return sums.listLargest(top), nil
		}
		if read += int64(len(page.Kvs)); time.Since(reported) > 2*time.Second {
			reported = time.Now().Add(3 * time.Second)
			c.reportProgress("Read %d of %d keys", read, read+page.Count-int64(len(page.Kvs)))
		}
		limit = min(max(limit*pageBytes/int64(size), 1), 2*limit, pageKeys)
	}
}

// prefixOf returns the first two parts of a key, such as /registry/pods/, or three for a Kubernetes API
// group. It never returns the last part, which may be a secret.
func prefixOf(key []byte) string {
	end := 0
	for parts := 0; parts < 3 && end < len(key); parts++ {
		n := bytes.IndexByte(key[end+1:], '/') + 2
		if n < 2 {
			break
		}
		part := key[end : end+n]
		if end += n; parts == 1 && !bytes.ContainsRune(part, '.') {
			break
		}
	}
	if end == 0 {
		return noPrefix
	}
	return text.Clip(text.Line(strings.ToValidUTF8(string(key[:min(end, 400)]), "?")), 100)
}

type prefixSums map[string]Prefix

// add adds p to the sum of its prefix. Beyond maxPrefixes, new prefixes share one row, which limits the
// memory.
func (s prefixSums) add(p Prefix) {
	if _, known := s[p.Prefix]; !known && len(s) >= maxPrefixes {
		p.Prefix = otherPrefix
	}
	s[p.Prefix] = p.plus(s[p.Prefix])
}

// plus returns p with the keys, bytes and writes of q added.
func (p Prefix) plus(q Prefix) Prefix {
	return Prefix{p.Prefix, p.Keys + q.Keys, p.Bytes + q.Bytes, p.Writes + q.Writes}
}

// listLargest returns the top prefixes by size, and one more row that sums up the rest.
func (s prefixSums) listLargest(top int) []Prefix {
	out, other := []Prefix{}, Prefix{Prefix: otherPrefix}
	for _, p := range slices.SortedFunc(maps.Values(s), func(a, b Prefix) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Prefix, b.Prefix))
	}) {
		if len(out) < top && p.Prefix != otherPrefix {
			out = append(out, p)
		} else {
			other = other.plus(p)
		}
	}
	if other.Keys > 0 {
		out = append(out, other)
	}
	return out
}
