package nextstart

import (
	"testing"

	"pgregory.net/rapid"
)

var (
	withMember    = Answer{Host: "h3", Address: "10.0.0.3", Cluster: "old", Members: []string{"h2", "h3"}}
	withoutMember = Answer{Host: "h1", Address: "10.0.0.1", Cluster: "old", Members: []string{"h1"}}
	otherCluster  = Answer{Host: "h1", Address: "10.0.0.1", Cluster: "new", Members: []string{"h1"}}
	restore       = &Replacement{Host: "h1", Address: "10.0.0.1", Cluster: "old"}
)

func TestPredict(t *testing.T) {
	answers := func(all ...Answer) func(*Evidence) { return func(e *Evidence) { e.Fleet.Answers = all } }
	replaced := func(e *Evidence) { e.Fleet.Replacement = restore }
	missing := func(e *Evidence) { e.Datastore, e.Cluster, e.Member = Missing, "", "" }
	runs := func(e *Evidence) { e.Runs = true }
	founds := func(e *Evidence) { e.WouldFound = true }
	type changes = []func(*Evidence)

	for _, tt := range []struct {
		why          string
		changes      changes
		outcome      Outcome
		sign         Sign
		moves, holds bool
	}{
		{why: "nobody answers", outcome: Serves},
		{why: "a member", changes: changes{answers(withMember), founds}, outcome: Serves},
		{why: "a member beside a stray etcd", changes: changes{answers(otherCluster, withMember)}, outcome: Serves},
		{why: "a member that is off the list", changes: changes{answers(withMember), func(e *Evidence) { e.Fleet.IsUnlisted = true }},
			outcome: Serves},
		{why: "a server that loses its vote", changes: changes{founds, func(e *Evidence) { e.IsLosingVote = true }}, outcome: Founds},

		{"replaced", changes{replaced}, Wakes, Replaced, true, true},
		{"removed, or reset by K3s", changes{answers(withoutMember)}, Wakes, Removed, true, true},
		{"a tombstone", changes{func(e *Evidence) { e.HasTombstone = true }}, Wakes, Tombstone, true, true},
		{"replaced, and its etcd runs", changes{replaced, runs}, Wakes, Replaced, false, false},
		{"replaced, and the old cluster serves", changes{replaced, answers(otherCluster, withMember)}, Wakes, Replaced, false, false},
		{why: "it has joined the restored cluster, which has the old ID", outcome: Serves,
			changes: changes{replaced, answers(Answer{Address: "10.0.0.1", Cluster: "old", Members: []string{"h1", "h2"}})}},

		{"restored by K3s", changes{answers(otherCluster)}, Serves, OtherCluster, false, true},
		{"the proof names another cluster", changes{replaced, func(e *Evidence) { e.Cluster = "third" }}, Serves, Replaced, false, true},
		{"a proof without a host list", changes{func(e *Evidence) { e.Fleet.HasUncheckedProof = true }}, Serves, UncheckedProof, false, true},
		{"off the list", changes{func(e *Evidence) { e.Fleet.IsUnlisted = true }}, Serves, Unlisted, false, true},
		{"no fence would hold", changes{replaced, func(e *Evidence) { e.IsElsewhere = true }}, Serves, Replaced, false, true},
		{"replaced, and perhaps not mounted", changes{replaced, missing}, Joins, Replaced, false, true},

		{why: "no datastore", changes: changes{missing, answers(otherCluster)}, outcome: Joins},
		{why: "nothing to join with", changes: changes{missing, founds}, outcome: Founds},
		{why: "the fence", changes: changes{founds, func(e *Evidence) { e.Datastore = Fenced }}, outcome: Exits, holds: true},
		{why: "an agent", changes: changes{replaced, func(e *Evidence) { e.Role = Agent }}, outcome: RunsAgent},
		{why: "no K3s", changes: changes{replaced, func(e *Evidence) { e.Role = NotInstalled }}, outcome: Nothing},
	} {
		e := Evidence{Role: Server, Datastore: Present, Cluster: "old", Member: "h2"}
		for _, change := range tt.changes {
			change(&e)
		}
		s := Predict(e)
		if s.Outcome != tt.outcome || s.Sign != tt.sign || s.MovesDatastore() != tt.moves || s.MustStayOff() != tt.holds {
			t.Errorf("%s: %+v, moves %t, holds %t", tt.why, s, s.MovesDatastore(), s.MustStayOff())
		}
	}
}

func TestNoDatastoreInUseIsTouched(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		e := rapid.Make[Evidence]().Draw(t, "evidence")
		e.Role, e.Datastore, e.Cluster, e.Member = Server, Present, "old", "h2"
		e.Fleet.Answers = rapid.SliceOf(rapid.SampledFrom([]Answer{withMember, withoutMember, otherCluster})).Draw(t, "answers")
		s := Predict(e)

		isInUse := e.Runs
		for _, a := range e.Fleet.Answers {
			isInUse = isInUse || a.Host == withMember.Host
		}
		if isInUse && (s.MovesDatastore() || s.MustStayOff()) {
			t.Fatalf("it touches a datastore in use: %+v", s)
		}
		if (s.MovesDatastore() || s.MustStayOff()) && !s.NeedsOwner() {
			t.Fatalf("it acts without the owner: %+v", s)
		}
	})
}

func TestRejoinedServerHasNoOtherCluster(t *testing.T) {
	joined := Answer{Address: restore.Address, Cluster: "new", Members: []string{"h1", "h2"}}
	e := Evidence{Role: Server, Datastore: Present, Cluster: "new", Member: "h2",
		Fleet: Fleet{Replacement: restore, Answers: []Answer{joined}}}
	if s := Predict(e); s.Witness.Address != "" || s.NeedsOwner() {
		t.Errorf("%+v", s)
	}
}
