package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
)

// smallVoter is a K3s fleet in which the owner has given the vote of h3 to h4, a host with 4 GB. As a server
// it has less memory than the limit. The standbys have 8 GiB.
func smallVoter(t *testing.T) *fleet {
	t.Helper()
	f := newFleet(3, 2)
	f.mustApply(t, "grades 1.5GiB; ram 4GiB 3200MiB h4; request h3 h4 1s")
	d := Decide(f.inputs())
	if d.Plan == nil {
		t.Fatalf("no swap is planned: %s", d)
	}
	op := Begin(f.inputs(), *d.Plan, 1, ByController, "")
	op.Outcome, op.Ended = Completed, f.in.Now.Add(-2*time.Hour)
	f.in.Request, f.in.Operations = nil, []Operation{op}
	f.addMember("h4")
	f.mustApply(t, "removed h3; server h3 standby aside stopped; grades 1.5GiB; memory h4 300x1900MiB")
	return f
}

// SmallVotersAndALaptop is a fleet whose voters miss the memory limit, beside a distant standby that meets it.
func SmallVotersAndALaptop(t *testing.T) Inputs {
	f := newFleet(3, 1)
	f.mustApply(t, "grades 1.5GiB; delays 0.2ms 0.2ms 0.2ms 30ms; link h4 wifi; ram 3815MiB 1517MiB h1 h2 h3; days")
	return f.inputs()
}

// mustApply applies script lines that semicolons separate.
func (f *fleet) mustApply(t *testing.T, lines string) {
	t.Helper()
	for _, line := range strings.Split(lines, ";") {
		if strings.TrimSpace(line) == "" {
			continue
		}
		if err := f.apply(line); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAcceptedShortfall(t *testing.T) {
	for _, tc := range []struct{ name, changes, want string }{
		{"it keeps its vote and its API server", "", "steady"},
		{"with less than it began with", "memory h4 300x500MiB", "steady"},
		{"another voter's disk fails", "wal_fsync h2 300x500ms", "plan h2>h3"},
		{"another voter is under pressure", "memory h2 300x500MiB", "plan regrade h2 to etcd-only"},
		{"real pressure", "memory h4 300x300MiB", "plan regrade h4 to etcd-only"},
		{"a large database", "database 1GiB", "plan regrade h4 to etcd-only"},
		{"one dip", "record memory h4 20x1900MiB; memory h4 299x1900MiB 1x300MiB", "refused not-held(h4)"},
		{"an earlier step down ends", "server h4 etcd-only; memory h4 300x2000MiB; regraded 6h h4 etcd-only controller completed",
			"plan regrade h4 to full"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := smallVoter(t)
			f.mustApply(t, tc.changes)
			if d := Decide(f.inputs()); d.Key() != tc.want {
				t.Errorf("got %s\nwant %s", d, tc.want)
			}
		})
	}
}

func TestAcceptedShortfallIsToldOnce(t *testing.T) {
	d := Decide(smallVoter(t).inputs())
	if len(d.Warnings) != 1 || !strings.Contains(d.Warnings[0], "safe on h4,") || !d.hasNote(MemoryAccepted) || d.FitVoters != 3 {
		t.Errorf("warnings %q in %s", d.Warnings, d)
	}
}

func TestOwnersMemoryLimitHolds(t *testing.T) {
	f := smallVoter(t)
	f.in.Policy.Limits.StorageQuota = 3 << 30
	if d := Decide(f.inputs()); d.Key() != "plan regrade h4 to etcd-only" {
		t.Errorf("got %s", d)
	}
}

// A controller reads only the newest operations, so each one repeats what was accepted.
func TestAcceptanceOutlastsItsOperation(t *testing.T) {
	f := smallVoter(t)
	for i := range 3 {
		op := Begin(f.inputs(), Plan{Regrade: "h1", To: fitness.Full}, uint64(2+i), "anna", "")
		op.Outcome, op.Ended = Completed, f.in.Now.Add(-time.Hour)
		if len(op.Reasons()) > 0 {
			t.Errorf("shown as reasons: %v", op.Reasons())
		}
		f.in.Operations = []Operation{op}
	}
	if d := Decide(f.inputs()); d.Kind != Steady {
		t.Errorf("got %s", d)
	}
}

// The owner's swap to a small host is not undone for the memory that its server takes.
func TestSoakAcceptsTheShortfall(t *testing.T) {
	for _, samples := range []int{10, 300} {
		f := newFleet(3, 2)
		f.mustApply(t, "k3s; ram 4GiB 3200MiB h4")
		figures := Begin(f.inputs(), Plan{Out: "h3", In: "h4"}, 1, "anna", "").Figures
		f.mustApply(t, fmt.Sprintf("soaked-swap h3 h4; memory h4 %dx1900MiB", samples))
		f.in.Open.Figures = slices.Clone(figures)
		if d := Decide(f.inputs()); d.Key() != "step regrade(h3)" {
			t.Errorf("with %d samples: %s", samples, d)
		}
	}
}
