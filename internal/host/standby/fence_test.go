package standby

import (
	"os"
	"strings"
	"testing"
)

func TestOnlyAFencedDatastoreIsToBeMoved(t *testing.T) {
	for name, tt := range map[string]struct {
		rig                    func(*testing.T) *rig
		fenced, runs, ok, move bool
	}{
		"a stopped K3s voter":     {rig: k3sRig, ok: true},
		"a stopped member":        {rig: laid},
		"a fenced host":           {rig: laid, fenced: true, move: true},
		"a fenced host that runs": {rig: laid, fenced: true, runs: true, ok: true},
	} {
		r := tt.rig(t)
		r.Put(r.Datastore+"/member/wal/0.wal", "x")
		r.Units.Running[r.Unit] = tt.runs
		if !tt.fenced {
			r.Must(os.RemoveAll(r.underRoot(r.Data + "/fence.json")))
		}
		if c := r.checkDatastore(t.Context()); (c.State != Wrong) != tt.ok || strings.Contains(c.Help, "mv ") != tt.move {
			t.Errorf("%s: %+v", name, c)
		}
	}
}
