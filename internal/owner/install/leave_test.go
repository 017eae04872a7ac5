package install

import (
	"path/filepath"
	"testing"

	"suffrage/internal/datastore/member"
)

func TestSilentEtcdIsNotTheLastMember(t *testing.T) {
	one, two := filepath.Join(t.TempDir(), "etcd"), filepath.Join(t.TempDir(), "etcd")
	must(t, member.Create(one, "h1", map[string]string{"h1": "http://127.0.0.1:1"}, "t"))
	must(t, member.Create(two, "h1", map[string]string{"h1": "http://127.0.0.1:1", "h2": "http://127.0.0.2:1"}, "t"))
	for dir, want := range map[string]bool{one: true, two: false, t.TempDir(): true} {
		if got := isOnlyMember(nil, dir); got != want {
			t.Errorf("%s: %t, want %t", dir, got, want)
		}
	}
}
