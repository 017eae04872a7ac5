package recovery

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/text"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/backup"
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
	_, sealErr := backupfile.WriteScheduledBundle(t.Context(), old, saved, &file)
	must(t, err, keyErr, sealErr)
	must(t, os.WriteFile(f.bundle, file.Bytes(), 0o600))

	r := f.restorer(f.newHost(""), f.bundle)
	unlock, err := r.lockWorkDir()
	must(t, err)
	defer unlock()
	must(t, r.resumeOrPlan(t.Context()))
	if r.doubt != snapshots.NoQuorum || !strings.Contains(strings.ReplaceAll(r.report, "\n", " "), "its voter had no quorum") {
		t.Errorf("the plan has no warning:\n%s", r.report)
	}
}

// The survivor is a laptop that has slept for three days, and a wired host has sent it a backup since.
func TestResetShowsTheAgeOfTheDataAndANewerBackup(t *testing.T) {
	f := newLostFleet(t, "etcd")
	f.h2.Close()
	r := f.restorer(f.newSurvivor(), founding.Own)
	slept := time.Now().Add(-73 * time.Hour)
	putKey(t, r.s.Member.DataDir, "/suffrage/data", `{"at":"`+slept.Format(time.RFC3339)+`"}`)
	copies := backup.CopiesDir(r.s.Snapshots.Dir)
	must(t, os.MkdirAll(copies, 0o700), os.MkdirAll(unfinished.RestoreDir(r.s), 0o700))
	bundle, err := os.ReadFile(f.bundle)
	must(t, err)
	planWith := func(backup snapshots.Name) (file, preview string) {
		file = filepath.Join(copies, backup.Bundle())
		must(t, os.WriteFile(file, bundle, 0o600))
		preview, err := r.planRestore(t.Context())
		must(t, err)
		return file, preview
	}
	_, preview := planWith(snapshots.Name{Time: slept.Add(-time.Hour), Host: "h2", Revision: 900})
	if !strings.Contains(preview, text.UTCMinute(slept)+", 3 d ago") || strings.Contains(preview, "NEWER") {
		t.Errorf("with a backup of an earlier cluster:\n%s", preview)
	}
	file, preview := planWith(snapshots.Name{Time: time.Now().Add(-time.Hour), Host: "h2", Revision: 80})
	if !strings.Contains(preview, "NEWER BACKUP has revision 80") || !strings.Contains(preview, "init --from "+file) || !strings.Contains(preview, "--key") {
		t.Errorf("with a newer backup:\n%s", preview)
	}
}
