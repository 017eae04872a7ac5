package membership

import (
	"strings"
	"testing"

	"suffrage/fitness"
)

func TestPlanSaysWhatWorkloadsSee(t *testing.T) {
	const slowDisk = "wal_fsync h3 300x30ms"
	for _, tt := range []struct {
		why         string
		lines, want []string
	}{
		{"a swap", []string{"grades", "drains h3", "drains h4", slowDisk},
			[]string{"K3s restarts on h4 and then on h3.", "a kubeconfig that points to h3 stops working"}},
		{"a step down", []string{"grades 1GiB", "drains h3", "memory h3 300x500MiB"}, []string{"K3s restarts on h3.", "points to h3"}},
		{"no kubelets", []string{"grades", slowDisk}, []string{"points to h3"}},
		{"the servers' own settings", []string{"grades", slowDisk, "k3s-carry h1 node-taint=a selinux",
			"k3s-carry h2 node-taint=a", "k3s-carry h3", "k3s-carry h4 selinux"},
			[]string{"h4 will not get these K3s settings, which a server has: node-taint=a (", "points to h3"}},
		{"etcd runs outside Kubernetes", []string{"drains h3", slowDisk}, nil},
	} {
		f := newFleet(3, 1)
		for _, line := range tt.lines {
			if err := f.apply(line); err != nil {
				t.Fatal(err)
			}
		}
		d := Decide(f.inputs())
		if d.Plan == nil {
			t.Fatalf("%s: %s", tt.why, d)
		}
		if len(d.Plan.Notes) != len(tt.want) {
			t.Fatalf("%s: the notes are %q", tt.why, d.Plan.Notes)
		}
		for i, want := range tt.want {
			if !strings.Contains(d.Plan.Notes[i], want) {
				t.Errorf("%s: %q lacks %q", tt.why, d.Plan.Notes[i], want)
			}
		}
	}
}

func TestPlanNamesStayingPods(t *testing.T) {
	for _, situation := range []string{"grades; drains h3; wal_fsync h3 300x30ms", "grades 1GiB; drains h3; memory h3 300x500MiB"} {
		for want, pods := range map[string]Node{
			"keep running on h3, but none can restart until its K3s is back: ops/prometheus-0 (emptyDir)": {PinnedPods: "ops/prometheus-0 (emptyDir)"},
			"the pods on h3 could not be read": {PodsError: "forbidden"},
		} {
			f := newFleet(3, 1)
			f.mustApply(t, situation)
			node := f.host("h3").Node
			node.PinnedPods, node.PodsError = pods.PinnedPods, pods.PodsError
			if d := Decide(f.inputs()); d.Plan == nil || !strings.Contains(d.Plan.Why, want) {
				t.Errorf("%s: want %q:\n%s", situation, want, d)
			}
		}
	}
}

func TestPlanNamesObstacles(t *testing.T) {
	f := newFleet(3, 1)
	f.mustApply(t, "grades; wal_fsync h3 300x30ms")
	f.host("h3").Node, f.host("h3").Obstacles = nil, "it has no Node"
	if d := Decide(f.inputs()); d.Plan == nil ||
		!strings.Contains(d.Plan.Why, "the change of h3 will be undone unless you fix this: it has no Node") {
		t.Errorf("got\n%s", d)
	}
}

// A swap of a full server for an etcd-only one would be undone after the new server has joined.
func TestEtcdOnlyCandidateIsRefusedBeforehand(t *testing.T) {
	for own, refused := range map[string]bool{"selinux": false, "disable-apiserver": true} {
		f := newFleet(3, 1)
		f.mustApply(t, "grades; wal_fsync h3 300x30ms; k3s-carry h1; k3s-carry h2; k3s-carry h3; k3s-carry h4 "+own)
		if d := Decide(f.inputs()); (d.Plan == nil) != refused ||
			strings.Contains(d.String(), "cannot replace the API server of h3") != refused {
			t.Errorf("h4 has %s:\n%s", own, d)
		}
	}
}

// K3s has to start in its new role on both hosts. Only the owner may take the risk for the outgoing one.
func TestUnitConditionIsNamedForBothHosts(t *testing.T) {
	decide := func(host, situation string) Decision {
		f := newFleet(3, 1)
		f.mustApply(t, "grades; "+situation)
		f.host(host).Facts.K3sProblems = []fitness.K3sProblem{{Code: "unit-condition", Text: "it has a condition", Next: "remove it"}}
		return Decide(f.inputs())
	}
	const slowDisk = "wal_fsync h3 300x30ms"
	if d := decide("h4", slowDisk); d.Plan != nil || !strings.Contains(d.String(), "h4 cannot get a vote: it has a condition") {
		t.Errorf("on the standby:\n%s", d)
	}
	if d := decide("h3", slowDisk); d.Plan != nil || !strings.Contains(d.String(), "remove it; or take its vote: suffrage swap h3") {
		t.Errorf("on the outgoing voter:\n%s", d)
	}
	if d := decide("h3", slowDisk+"; request h3 h4 3s"); d.Plan == nil || !strings.Contains(d.Plan.Why, "a condition, so first remove it") {
		t.Errorf("on the outgoing voter of the owner's swap:\n%s", d)
	}
	for mark, want := range map[string]int{"eligible": 1, "ineligible": 0} {
		if d := decide("h4", "mark h4 "+mark); len(d.K3sProblems) != want {
			t.Errorf("on an %s host:\n%s", mark, d)
		}
	}
}
