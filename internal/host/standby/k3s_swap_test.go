package standby

import (
	"os"
	"strings"
	"testing"
)

// A host that has stored a swap starts only as the member that it is, although it has all that K3s needs to join.
func TestBeforeStartWithAStoredSwap(t *testing.T) {
	for _, tt := range []struct {
		files  []string
		starts bool
	}{
		{[]string{"member/wal/0.wal"}, true},
		{[]string{"member/wal/0.wal", "tombstone"}, false},
		{nil, false},
	} {
		r := k3sRig(t)
		r.Put(r.K3sConfigFile(), "cluster-init: true\ntoken: x\nserver: https://100.64.0.1:6443")
		r.Put(r.Data+"/swap.json", `{"operation": "op"}`)
		for _, file := range tt.files {
			r.Put(r.Datastore+"/"+file, "")
		}
		err := r.BeforeStart(t.Context())
		if (err == nil) != tt.starts || err != nil && !strings.Contains(err.Error(), "a swap takes this host's vote") {
			t.Errorf("with %v: %v", tt.files, err)
		}
		for _, file := range tt.files {
			if _, err := os.Stat(r.underRoot(r.Datastore + "/" + file)); err != nil {
				t.Errorf("the datastore was moved: %v", err)
			}
		}
	}
}
