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
