package incidentlog

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"suffrage/internal/rules/cause"
)

// The file's older slot lacks the exits.
func TestRecordOfARelease(t *testing.T) {
	f := file{path: "../../../mesh-tests/formats/testdata/stored/a3dc12c9/data/agent/incidents.json"}
	got, err := f.load()
	if err != nil {
		t.Fatal(err)
	}

	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	later := noon.Add(time.Hour)
	want := Record{Since: noon.Add(-time.Hour), Dropped: noon.Add(-time.Minute), List: []Incident{
		{From: later, To: later.Add(time.Minute), Cause: cause.Restarts, Summary: "K3s on h1 exited.",
			Exits: &Exits{Program: "K3s", Count: 2, First: later, Last: later.Add(time.Minute), Error: "leaderelection lost"}},
		{From: noon, To: noon.Add(time.Minute), Cause: cause.DiskStalls, Summary: "The disk of h1 stalls.", Evidence: "An fsync took 4 s."},
	}}
	if diff := cmp.Diff(want, got, cmpopts.IgnoreUnexported(Incident{})); diff != "" {
		t.Errorf("-stored +read:\n%s", diff)
	}
}

func TestQuoteAndCausesOfARelease(t *testing.T) {
	f := file{path: "../../../mesh-tests/formats/testdata/stored/e338c087/data/agent/incidents.json"}
	got, err := f.load()
	if err != nil {
		t.Fatal(err)
	}

	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	later := noon.Add(time.Hour)
	want := Record{Since: noon, List: []Incident{
		{From: later, To: later, Cause: "not-a-member", Summary: "h1 is no member of its etcd cluster.",
			Exits: &Exits{Program: "K3s", Count: 1, First: later, Last: later, Quote: "The log says that its member was removed."}},
		{From: noon.Add(time.Minute), To: noon.Add(time.Minute), Cause: cause.NotReady, Summary: "K3s is not ready on h1."},
		{From: noon, To: noon, Cause: cause.HostDown, Summary: "h1 keeps going down."},
	}}
	if diff := cmp.Diff(want, got, cmpopts.IgnoreUnexported(Incident{})); diff != "" {
		t.Errorf("-stored +read:\n%s", diff)
	}
}
