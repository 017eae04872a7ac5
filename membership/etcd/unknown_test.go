package etcd

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

const laterField = `"later":1`

// asLaterVersion adds an unknown field to each object of a JSON text.
func asLaterVersion(value []byte) string {
	return strings.ReplaceAll(string(value), `{"`, `{`+laterField+`,"`)
}

func readValue(t *testing.T, ctx context.Context, kv clientv3.KV, key string) []byte {
	t.Helper()
	g, err := kv.Get(ctx, key)
	if err != nil || len(g.Kvs) == 0 {
		t.Fatalf("%s is missing: %v", key, err)
	}
	return g.Kvs[0].Value
}

func errorOf[T any](_ T, err error) error { return err }

// Each row stores a record, lets a later version add fields to it, and changes it. Every change reads the record first.
func TestWritersKeepUnknownFields(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	ctx, kv, at := r.ctx, r.client(), time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	r.put(kv, electionPrefix+"/1", asLaterVersion([]byte(`{"host":"h1"}`)))
	leads, err := Leader(ctx, kv)
	if hosts, listErr := Controllers(ctx, kv); err != nil || listErr != nil || len(hosts) != 1 {
		t.Fatalf("the controllers are %v: %v, %v", hosts, err, listErr)
	}

	say := func(reason string) *membership.Say {
		return &membership.Say{Value: true, By: "anna", At: at, Reason: reason}
	}
	mark := func(m membership.Mark) func() error {
		return func() error {
			return errorOf(UpdateMark(ctx, kv, "h1", func(membership.Mark) (membership.Mark, error) { return m, nil }))
		}
	}
	policy := func(p Policy) func() error {
		return func() error { return errorOf(UpdatePolicy(ctx, kv, func(Policy) (Policy, error) { return p, nil })) }
	}
	lead := func(reason string) Policy {
		return Policy{Mode: &Said[string]{membership.LeadOnly, "anna", at, reason}}
	}
	request := func(voters int, reason string) func() error {
		return func() error {
			return SetTarget(ctx, kv, membership.Request{Target: voters, By: "anna", At: at, Reason: reason}, true)
		}
	}
	move := func(minutes time.Duration, why string) func() error {
		return func() error {
			return NewLeaderHistory(kv, nil).Record(ctx, membership.LeaderMove{From: "h1", To: "h2", At: at.Add(minutes * time.Minute), Why: why})
		}
	}
	record := func(voter string) func() error {
		return func() error {
			return SaveRecord(ctx, kv, leads, Record{ClusterID: "c", Members: []string{voter}, Since: at})
		}
	}
	down := func(since time.Time, task string) func() error {
		d := membership.Downtime{Host: "h1", By: "anna", Since: since, Until: since.Add(time.Hour), Task: task}
		return func() error { return TakeDown(ctx, kv, nil, d) }
	}
	roll := func(id, why string) func() error {
		next := rollout.Rollout{ID: id, Work: rollout.RebootHost, By: "anna", Begun: at, For: fitness.Duration(time.Hour),
			State: rollout.Running, Why: why, Hosts: []rollout.Host{{Host: "h1", State: rollout.HostWaits}}}
		return func() error {
			return ChangeRollout(ctx, kv, nil, func(*rollout.Rollout) (*rollout.Rollout, error) { return &next, nil })
		}
	}
	client := func(pins string) func() error {
		return func() error { return SaveClient(ctx, kv, Client{Name: "app", Pins: pins}, LogEntry{At: at}) }
	}
	restore := func() error { return errorOf(CancelRestoredWork(ctx, kv, at)) }

	const markKey = hostsPrefix + "h1" + markSuffix
	for _, tt := range []struct {
		why, key       string
		create, change func() error
		kept           int // how many objects keep their field. The change removes the word "stale".
	}{
		{"a mark", markKey, mark(membership.Mark{Pinned: say("stale"), Eligible: say("stale")}), mark(membership.Mark{Pinned: say("")}), 2},
		{"a witness", hostsPrefix + "h1" + witnessSuffix, mark(membership.Mark{Witness: say("stale")}),
			mark(membership.Mark{Witness: say("")}), 1},
		{"the policy", policyKey, policy(Policy{Paused: say("stale"), Stop: &membership.Stop{Operation: "stale"}}),
			policy(Policy{Paused: say("")}), 2},
		{"mode lead", leadModeKey, policy(lead("stale")), policy(lead("")), 1},
		{"the target", policyKey, request(3, "stale"), request(5, ""), 2},
		{"another request", requestKey, request(3, "stale"), request(5, ""), 0},
		{"a leader move", leaderMovesKey, move(0, "stale"), move(0, ""), 1},
		{"another leader move", leaderMovesKey, move(0, ""), move(1, ""), 1},
		{"the membership", recordKey, record("stale"), record("a"), 1},
		{"a maintenance", downtimeKey, down(at, "stale"), down(at, ""), 1},
		{"another maintenance", downtimeKey, down(at, "stale"), down(at.Add(time.Minute), ""), 0},
		{"a restored maintenance", downtimeKey, down(at, "stale"), restore, 1},
		{"a rollout", rolloutKey, roll("a", "stale"), roll("a", ""), 2},
		{"another rollout", rolloutKey, roll("a", "stale"), roll("b", ""), 0},
		{"a restored rollout", rolloutKey, roll("a", "stale"), restore, 2},
		{"a client", clientNamesPrefix + "app", client("stale"), client(""), 1},
	} {
		if err := errors.Join(errorOf(kv.Delete(ctx, tt.key)), tt.create()); err != nil {
			t.Fatalf("%s: %v", tt.why, err)
		}
		r.put(kv, tt.key, asLaterVersion(readValue(t, ctx, kv, tt.key)))
		readErr := errors.Join(errorOf(Marks(ctx, kv)), errorOf(LoadPolicy(ctx, kv)), errorOf(LoadRequest(ctx, kv)),
			errorOf(LeaderMoves(ctx, kv)), errorOf(LoadRecord(ctx, kv)))
		if err := errors.Join(readErr, tt.change()); err != nil {
			t.Errorf("%s: %v", tt.why, err)
		}
		if got := string(readValue(t, ctx, kv, tt.key)); strings.Count(got, laterField) != tt.kept || strings.Contains(got, "stale") {
			t.Errorf("%s: %s, want %d unknown fields", tt.why, got, tt.kept)
		}
	}
}

// A reader that takes an unreadable value for none reports no error, so this test checks the values.
func TestReadersSkipUnknownFields(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	ctx, kv := r.ctx, r.client()
	for key, value := range map[string]string{
		wordsPrefix + "1":                  `{"what":"pause"}`,
		dataKey:                            `{"revision":7}`,
		previousKey:                        `{"key":"steady"}`,
		policyKey:                          `{"mode":{"value":"dry-run","by":"anna"}}`,
		leadModeKey:                        `{"value":"lead","by":"anna"}`,
		hostsPrefix + "h1" + witnessSuffix: `{"value":true}`,
	} {
		r.put(kv, key, asLaterVersion([]byte(value)))
	}
	if got, err := LogEntries(ctx, kv, 1); err != nil || len(got) != 1 || got[0].What != "pause" {
		t.Errorf("the log: %+v, %v", got, err)
	}
	if got, err := LoadData(ctx, kv); err != nil || got.Revision != 7 {
		t.Errorf("the comparison: %+v, %v", got, err)
	}
	if got, err := LoadPrevious(ctx, kv); err != nil || got == nil {
		t.Errorf("the decision: %+v, %v", got, err)
	}
	if got, err := LoadPolicy(ctx, kv); err != nil || got.Mode.Value != membership.LeadOnly {
		t.Errorf("the mode: %+v, %v", got.Mode, err)
	}
	if got, err := Marks(ctx, kv); err != nil || got["h1"].Witness == nil {
		t.Errorf("the witness: %+v, %v", got, err)
	}
}

// This version finishes an operation that a later one has begun.
func TestOperationKeepsUnknownFields(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	ctx, kv, at := r.ctx, r.client(), time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	held, release := holding(t, ctx, kv)
	defer release()
	journal := NewJournal(held)
	history := journal.History(kv, nil)
	want := func(when string, err error, value []byte, kept int) {
		t.Helper()
		if err != nil || strings.Count(string(value), laterField) != kept || strings.Contains(string(value), "stale") {
			t.Errorf("%s: %s, %v; want %d unknown fields", when, value, err, kept)
		}
	}

	if err := held.Write(ctx, []byte(asLaterVersion([]byte(`{"id":"op-1","why":"stale","steps":[{"name":"join"}]}`)))); err != nil {
		t.Fatal(err)
	}
	op, err := journal.Load()
	if err != nil {
		t.Fatal(err)
	}
	op.Why, op.Steps[0].Ended = "", at
	op.Steps = append(op.Steps, membership.StepRecord{Name: "promote", Begun: at})
	err = journal.Save(ctx, op)
	want("the next step", err, held.Journal(), 2)

	op.Outcome, op.Ended = membership.Completed, at
	err = history.Record(ctx, 1, *op)
	want("its end", err, readValue(t, ctx, kv, operationsPrefix+op.ID), 2)

	err = journal.Save(ctx, &membership.Operation{ID: "op-2"})
	want("another operation", err, held.Journal(), 0)

	op.MembersAfter = []string{"a"}
	err = history.Record(ctx, 1, *op)
	want("its last figures", err, readValue(t, ctx, kv, operationsPrefix+op.ID), 2)
	if all, err := Operations(ctx, kv, 1); err != nil || len(all) != 1 || len(all[0].MembersAfter) != 1 {
		t.Errorf("the history has %+v, %v", all, err)
	}
}
