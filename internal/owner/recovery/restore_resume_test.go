package recovery

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"

	"suffrage/internal/base/procedure/proceduretest"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/member"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/unfinished"
	"suffrage/snapshots"
)

// interruptedAfter returns the settings of a survivor whose restore has failed at the end of a step.
func (f *lostFleet) interruptedAfter(step string) settings.Settings {
	f.h2.Close()
	r := f.restorer(f.newSurvivor(), founding.Own)
	if err := r.restore(f.t.Context(), step, new([]string)); !errors.Is(err, errKilled) {
		f.t.Fatal(err)
	}
	return r.s
}

// storeAsOlderVersion replaces the journal with the file of an older version.
func storeAsOlderVersion(t *testing.T, s settings.Settings, done string) {
	old := `{"from":"own","host":"h1","address":"127.0.0.1","voters":3,"members":["h2","h3"],"gone":["h2","h3"],
		"places":[{"Host":"h3","Peer":"http://127.0.0.3:1","Client":"http://127.0.0.3:2"}],"done":` + done + `}`
	must(t, os.RemoveAll(string(unfinished.Journal(s))), os.WriteFile(s.Data+"-restore/restore.json", []byte(old), 0o600))
}

func TestRestoreOfAnOlderVersionTellsTheOldHosts(t *testing.T) {
	f := newLostFleet(t, "etcd")
	s := f.interruptedAfter("stop")
	storeAsOlderVersion(t, s, "null")
	r := f.restorer(s.Path, founding.Own)
	must(t, r.confirmAndRestore(t.Context(), nil, "", new([]string)))
	if r.state.Former == nil || r.state.Places[0].Peer == "" {
		t.Errorf("the proof or the address for the old hosts is missing: %+v", r.state)
	}
}

func TestRestoreOfAnOlderVersionContinues(t *testing.T) {
	f := newLostFleet(t, "etcd")
	s := f.interruptedAfter("settings")
	e, err := f.restorer(s.Path, founding.Own).quietInstaller(t.Context())
	must(t, err)
	_, err = e.CreateFleet(t.Context(), 3) // older versions write the number of voters into the host list
	must(t, err)
	storeAsOlderVersion(t, s, `["stop","copy","aside","settings"]`)
	if unfinished.CheckRestoreComplete(s.Path) == nil {
		t.Error("status does not name the restore")
	}
	var ran []string
	if err := f.restorer(s.Path, founding.Own).confirmAndRestore(t.Context(), nil, "start", &ran); !errors.Is(err, errKilled) {
		t.Fatal(err)
	}
	must(t, f.restorer(s.Path, founding.Own).confirmAndRestore(t.Context(), nil, "", &ran), unfinished.CheckNoRestore(s))
	if want := []string{"identity", "datastore", "start", "start", "accept"}; !slices.Equal(ran, want) {
		t.Errorf("it ran %v, want %v", ran, want)
	}
}

func TestCancelledRestoreBeginsAnew(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	f := newLostFleet(t, "etcd")
	s := f.interruptedAfter("copy")
	must(t, os.RemoveAll(unfinished.RestoreDir(s)), unfinished.CheckRestoreComplete(s.Path))
	if lines := unfinished.DescribeInterrupted(s.Path); len(lines) > 0 {
		t.Errorf("status says %v", lines)
	}
	var ran []string
	confirm := func(string) error { ran = append(ran, "confirm"); return nil }
	must(t, f.restorer(s.Path, founding.Own).confirmAndRestore(t.Context(), confirm, "", &ran))
	if !slices.Equal(ran[:2], []string{"confirm", "stop"}) {
		t.Errorf("it ran %v", ran)
	}
}

// resumeAfterCopy kills a survivor's restore before its datastore goes aside, lets the test change that datastore, and
// continues. It returns the steps of the second run, and the number of restored keys.
func resumeAfterCopy(t *testing.T, change func(f *lostFleet, datastore string)) (ran []string, keys int64) {
	f := newLostFleet(t, "etcd")
	f.h2.Close()
	r := f.restorer(f.newSurvivor(), founding.Own)
	membertest.PutInLog(t, r.s.Member.DataDir, "first", "write")
	proceduretest.KillAt(t, "before aside", func(ctx context.Context) error { return r.restore(ctx, "", new([]string)) })
	change(f, r.s.Member.DataDir)
	must(t, f.restorer(r.Config, founding.Own).confirmAndRestore(t.Context(), nil, "", &ran))
	restored, err := snapshots.Copy(t.Context(), r.s.Member.DataDir, "h1", t.TempDir())
	must(t, err)
	return ran, restored.Keys
}

func TestResumedRestoreHasWhatTheOldClusterWroteMeanwhile(t *testing.T) {
	ran, keys := resumeAfterCopy(t, func(_ *lostFleet, datastore string) { membertest.PutInLog(t, datastore, "second", "write") })
	if ran[0] != "stop" || keys != 2 {
		t.Errorf("it ran %v, and restored %d of 2 keys", ran, keys)
	}
}

func TestResumedRestoreIgnoresAnEmptyDatastore(t *testing.T) {
	_, keys := resumeAfterCopy(t, func(f *lostFleet, datastore string) {
		must(t, os.RemoveAll(datastore), member.Create(datastore, "h1", f.members, "new"))
	})
	if keys != 1 {
		t.Errorf("it restored %d keys, want the one of the first copy", keys)
	}
}
