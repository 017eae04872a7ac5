package fleet

import (
	"runtime"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

// If two clusters answer, State does not wait for its read of the Lease. The race detector
// checks that this read shares no variable with the search for the controller.
func TestStateOfASplitClusterHasNoDataRace(t *testing.T) {
	s := settings.Default()
	s.Flavour, s.Dir, s.Data = "external", t.TempDir(), t.TempDir()
	s.Etcd.Endpoints, s.Etcd.Timeout = membertest.New(t, membertest.Options{Size: 1}).Endpoints(), fitness.Duration(time.Minute)
	f, err := New(s, nil, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })

	in, err := f.Gather(t.Context(), f.NewGatherer(nil))
	if err != nil {
		t.Fatal(err)
	}
	in.View.Error, in.View.Clusters = "2 clusters answer", make([]membership.Cluster, 2)
	f.Model = &in

	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that the read starts late
	for range 20 {
		l, err := f.State(t.Context())
		if err != nil || !l.LacksController() {
			t.Fatalf("%v; service: %s; controller: %s", err, quorum.ServiceOf(in).State, l.ControllerNote)
		}
	}
}
