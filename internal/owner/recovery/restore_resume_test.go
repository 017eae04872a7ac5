package recovery

import (
	"errors"
	"os"
	"slices"
	"testing"

	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/unfinished"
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

func TestRestoreOfAnOlderVersionContinues(t *testing.T) {
	f := newLostFleet(t, "etcd")
	s := f.interruptedAfter("identity")
	const old = `{"from":"own","host":"h1","address":"127.0.0.1","voters":3,"members":["h2","h3"],"gone":["h2","h3"],
		"places":[],"done":["stop","copy","aside","settings"]}`
	must(t, os.RemoveAll(string(unfinished.Journal(s))), os.WriteFile(s.Data+"-restore/restore.json", []byte(old), 0o600))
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
