package formats

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/show/report"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

// storedFleet is stored.json in a fleet's archive.
type storedFleet struct {
	Dir  string
	Keys map[string]string
}

// TestStoppedFleetsOpen opens the files that a running fleet of a release had at a power cut. The owner had given h3's
// vote to h4, pinned the voters, saved a snapshot, paused, and asked for five voters.
func TestStoppedFleetsOpen(t *testing.T) {
	for _, archive := range findFiles(t, "testdata/fleets/*.tar.gz") {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			fleet := enterFleet(t, archive)
			for _, name := range []string{"h1", "h2", "h3", "h4"} {
				s := loadStoredHost(t, fleet, name)
				isVoter := name != "h3"
				wantEqual(t, errors.Is(host.Fenced(s.Data), host.ErrFenced), !isVoter)
				if isVoter {
					membertest.CommitLog(t, s.Member.DataDir)
					wantStoredFleet(t, startEtcd(t, s.Member.DataDir), fleet)
				}
			}
			wantSnapshotsOpen(t)
			wantRecordsOpen(t)
		})
	}
}

// enterFleet makes a copy of a release's fleet the working directory.
func enterFleet(t *testing.T, archive string) (fleet storedFleet) {
	t.Helper()
	dir := t.TempDir()
	must(t, exec.Command("tar", "--no-same-owner", "-C", dir, "-xzf", archive).Run())
	t.Chdir(dir)
	must(t, json.Unmarshal(readFile(t, "stored.json"), &fleet))
	return fleet
}

// loadStoredHost reads a host's settings, key and host list, after it has corrected the paths in the settings.
func loadStoredHost(t *testing.T, fleet storedFleet, name string) settings.Settings {
	t.Helper()
	dir, err := os.Getwd()
	must(t, err)
	file := filepath.Join(dir, name, "suffrage.yaml")
	must(t, os.WriteFile(file, bytes.ReplaceAll(readFile(t, file), []byte(fleet.Dir), []byte(dir)), 0o600))

	s, _, roster, err := settings.LoadHost(file)
	wantRead(t, s.Host, err, name)
	wantEqual(t, roster.Len(), 4)
	return s
}

// wantStoredFleet checks a voter's datastore: each key, and what the owner had said.
func wantStoredFleet(t *testing.T, kv clientv3.KV, fleet storedFleet) {
	t.Helper()
	ctx := t.Context()
	all, err := kv.Get(ctx, "/", clientv3.WithPrefix())
	must(t, err)
	got := map[string]string{}
	for _, pair := range all.Kvs {
		if _, isKept := fleet.Keys[string(pair.Key)]; isKept { // the others change all the time
			got[string(pair.Key)] = string(pair.Value)
		}
	}
	wantEqual(t, got, fleet.Keys)

	policy, err := etcd.LoadPolicy(ctx, kv)
	must(t, err)
	wantEqual(t, policy.Paused.Reason, "upgrade")
	marks, err := etcd.Marks(ctx, kv)
	must(t, err)
	wantEqual(t, marks["h4"].Pinned.Reason, "the server in the rack")
	request, err := etcd.LoadRequest(ctx, kv)
	must(t, err)
	wantEqual(t, request.Target, 5)
	operations, err := etcd.Operations(ctx, kv, 10)
	must(t, err)
	wantEqual(t, slices.ContainsFunc(operations, func(op membership.Operation) bool {
		return op.Out == "h3" && op.In == "h4" && op.Outcome == membership.Completed
	}), true)
}

func wantSnapshotsOpen(t *testing.T) {
	t.Helper()
	for _, file := range findFiles(t, "*/data/snapshots/*.db") {
		dir := filepath.Join(t.TempDir(), "etcd")
		_, err := snapshots.Restore(t.Context(), file, snapshots.RestoreOptions{Dir: dir, Name: "h1", Cluster: peers, Bump: 1000})
		must(t, err)
	}
}

// wantRecordsOpen reads all inputs and timelines that the controllers have recorded.
func wantRecordsOpen(t *testing.T) {
	t.Helper()
	for _, file := range findFiles(t, "*/data/decisions/*.inputs.json") {
		in, err := membership.ReadInputs(readFile(t, file))
		wantRead(t, in.View.Hosts[0].Name, err, "h1")
	}
	for _, file := range findFiles(t, "*/data/decisions/*timeline*.jsonl") {
		for _, err := range report.Lines(file, bytes.NewReader(readFile(t, file))) {
			must(t, err)
		}
	}
}

// findFiles returns the files that match a pattern. There must be one.
func findFiles(t *testing.T, pattern string) []string {
	t.Helper()
	found, err := filepath.Glob(pattern)
	if err != nil || len(found) == 0 {
		t.Fatalf("nothing matches %s: %v", pattern, err)
	}
	return found
}
