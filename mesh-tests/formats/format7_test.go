package formats

import (
	"os"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/host/secret"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
)

const format7 = "37b5dc20"

func TestUndoAndRolloutDuringAPause(t *testing.T) {
	enter(t, format7)
	ctx, kv := t.Context(), loadKeys(t)
	policy, err := etcd.LoadPolicy(ctx, kv)
	wantRead(t, policy.Undo, err, &etcd.Said[string]{Value: "op-1", By: "anna", At: noon, Reason: "wrong host"})
	stored, err := etcd.LoadRollout(ctx, kv)
	wantRead(t, stored, err, &rollout.Rollout{ID: "r-2", Work: rollout.RebootHost, By: "anna", Only: []string{"h1"},
		WhenRequired: true, For: fitness.Duration(time.Hour), DuringPause: noon, Begun: later, Moved: later, State: rollout.Running,
		Hosts: []rollout.Host{{Host: "h1", State: rollout.HostWorks, BootID: "boot-1"}}})
}

func TestPredictedTime(t *testing.T) {
	enter(t, format7)
	ops, err := etcd.Operations(t.Context(), loadKeys(t), 10)
	if err != nil || len(ops) != 1 {
		t.Fatalf("the history has %d operations, want 1: %v", len(ops), err)
	}
	wantEqual(t, ops[0].PredictedTime(), time.Minute)
}

func TestHeartbeatAndSecrets(t *testing.T) {
	enter(t, format7)
	own, err := secret.Load("etc")
	wantRead(t, own.HeartbeatURL.Reveal(), err, "https://ping.example/own")
	wantEqual(t, reveal(own.Notify), []string{"ntfy://ntfy.example/own"})
	must(t, os.Remove(secret.File("etc")))
	url, err := inherited.HeartbeatURL()
	wantRead(t, url.Reveal(), err, "https://ping.example/voter")
}

func TestRevisionOfARestore(t *testing.T) {
	enter(t, format7)
	restore := loadRestore(t)
	wantEqual(t, restore.From, founding.Own)
	wantEqual(t, restore.Revision, 42)
}
