package recovery

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/owner/backupfile"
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

func TestRestoreWarnsOfABundleWithoutQuorum(t *testing.T) {
	f := newLostFleet(t, "etcd")
	f.h2.Close()
	old := f.restorer(f.newSurvivor(), founding.Own).s
	saved, err := snapshots.Copy(t.Context(), old.Member.DataDir, "h1", t.TempDir())
	saved.NoQuorum = true
	var file bytes.Buffer
	_, keyErr := backupfile.ChangeRecipients(old, f.key.Recipients(), nil)
	old.K3s.DataDir = t.TempDir()
	must(t, err, keyErr, backupfile.WriteScheduledBundle(t.Context(), old, saved, &file))
	must(t, os.WriteFile(f.bundle, file.Bytes(), 0o600))

	r := f.restorer(f.newHost(""), f.bundle)
	unlock, err := r.lockWorkDir()
	must(t, err)
	defer unlock()
	must(t, r.resumeOrPlan(t.Context()))
	if !strings.Contains(r.report, "its voter had no quorum") {
		t.Errorf("the plan has no warning:\n%s", r.report)
	}
}
