package setup

import (
	"testing"

	"suffrage/internal/founding"
	"suffrage/internal/member/membertest"
	"suffrage/snapshots"
)

func TestRestoreFromOwnKeepsWritesInTheLog(t *testing.T) {
	f := newLostFleet(t, "etcd")
	f.h2.Close()
	r := f.restorer(f.newSurvivor(), founding.Own)
	membertest.PutInLog(t, r.s.Member.DataDir, "last", "write")
	must(t, r.restore(t.Context(), "", new([]string)))
	restored, err := snapshots.Copy(t.Context(), r.s.Member.DataDir, "h1", t.TempDir())
	must(t, err)
	if restored.Keys != 1 {
		t.Errorf("the new cluster has %d keys, want the one from the log", restored.Keys)
	}
}
