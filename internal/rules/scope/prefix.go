// Package scope confines an etcd client to a key prefix. It is pure: it looks at one message at a time.
//
// A client may read, write and watch keys under its prefix. Revoking a lease deletes keys, so leases have
// an owner too: the upper bits of a lease's ID come from the prefix. Every endpoint knows the owner
// without storing it, and clients with the same prefix share their leases.
//
// Filter refuses unknown requests.
package scope

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
)

// Prefix is the beginning of all keys of a client. Only Parse makes a valid one.
type Prefix struct{ text string }

// reserved are the keys that no client gets.
var reserved = []struct{ prefix, owner string }{
	{"/suffrage/", "Suffrage"}, {"/registry/", "Kubernetes"}, {"/bootstrap/", "K3s"}, {"k3s/", "K3s"},
}

// wellFormed needs the last slash, so that /app/ does not cover /apple/. It allows nothing that a shell or
// YAML would have to quote.
var wellFormed = regexp.MustCompile(`^([\w/][\w./-]{0,198})?/$`)

// Parse checks a prefix.
func Parse(s string) (Prefix, error) {
	if !wellFormed.MatchString(s) {
		return Prefix{}, fmt.Errorf("prefix %.80q: use up to 200 letters, digits and _.-/ with a slash at the end, such as /service/", s)
	}
	for _, r := range reserved {
		if strings.HasPrefix(s, r.prefix) || strings.HasPrefix(r.prefix, s) {
			return Prefix{}, fmt.Errorf("prefix %s overlaps the keys of %s (%s): choose another, such as /service/", s, r.owner, r.prefix)
		}
	}
	return Prefix{s}, nil
}

func (p Prefix) String() string { return p.text }

// covers reports whether all keys of a range are under the prefix. As in etcd, no end means one key, and
// a zero byte means all keys from there on.
func (p Prefix) covers(key, end []byte) bool {
	if p.text == "" || !bytes.HasPrefix(key, []byte(p.text)) {
		return false
	}
	return len(end) == 0 || string(end) != "\x00" && string(end) <= rangeEnd(p.text)
}

// narrow turns the range of /app into that of the prefix /app/. Traefik and APISIX read their keys so.
func (p Prefix) narrow(key, end *[]byte) {
	if bare := strings.TrimSuffix(p.text, "/"); bare != "" && string(*key) == bare && string(*end) == rangeEnd(bare) {
		*key, *end = []byte(p.text), []byte(rangeEnd(p.text))
	}
}

// rangeEnd returns the first key after all that begin with an ASCII text.
func rangeEnd(text string) string {
	end := []byte(text)
	end[len(end)-1]++
	return string(end)
}

// leaseTag is the upper half of the prefix's lease IDs. It is positive, so 0 is nobody's lease. A lease
// of another owner has the same tag by a chance of 1 in 2^31, and clients cannot choose their prefix.
func (p Prefix) leaseTag() int64 {
	sum := sha256.Sum256([]byte(p.text))
	return max(1, int64(binary.BigEndian.Uint32(sum[:])>>1))
}

func (p Prefix) ownsLease(id int64) bool { return id>>32 == p.leaseTag() }

func (p Prefix) newLease() int64 { return p.leaseTag()<<32 | int64(rand.Uint32()) }
