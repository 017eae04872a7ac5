package main

import (
	"bytes"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/page/pagetest"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// The placement is written with the mode, outlasts it, and stays out of the key that older versions read.
func testPlacement(t *testing.T, o owner, kv clientv3.KV) {
	stored := func(key string) (value string, revision int64) {
		g, err := kv.Get(t.Context(), key)
		if err != nil {
			t.Fatal(err)
		}
		return string(g.Kvs[0].Value), g.Kvs[0].ModRevision
	}
	o.fails(exitUsage, "allowed are limits and best", "mode", "dry-run", "--placement", "")
	o.fails(exitUsage, "needs a mode", "mode", "--placement", "best")
	o.fails(exitUsage, "with placement best", "mode", "active", "--placement", "best")
	o.says("placement limits", "mode")
	if _, err := kv.Put(t.Context(), "/suffrage/placement", `{"value":"cheapest","newer":1}`); err != nil {
		t.Fatal(err)
	}
	o.says("placement limits", "mode")

	o.says("placement best", "mode", "dry-run", "--placement", "best", "--by", "anna", "--reason", "LTE")
	policy, first := stored("/suffrage/policy")
	placement, second := stored("/suffrage/placement")
	if first != second || strings.Contains(policy, "best") || !strings.Contains(placement, `"newer":1`) {
		t.Errorf("revision %d: %s; revision %d: %s", first, policy, second, placement)
	}
	o.says("placement best", "mode", "lead", "--yes")
	o.fails(exitUsage, "with placement best", "mode", "active")
	words, err := etcd.Words(t.Context(), kv, 50)
	words = slices.DeleteFunc(words, func(w etcd.Word) bool { return w.What != "placement best" })
	if err != nil || len(words) != 1 || words[0].By != "anna" || words[0].Reason != "LTE" {
		t.Errorf("the history has %+v, %v", words, err)
	}
	var m view.Mode
	if o.json(&m, "mode", "dry-run", "--placement", "limits"); m.Placement != membership.PlaceByLimits {
		t.Errorf("mode: %+v", m)
	}
	var out bytes.Buffer
	if run(t.Context(), []string{"__complete", "mode", "active", "--placement", ""}, &out, io.Discard); !strings.HasPrefix(out.String(), "limits\nbest\n") {
		t.Errorf("--placement is completed with %q", &out)
	}
}

func TestDryRunTimerCountsOnlyWatchedTime(t *testing.T) {
	in := pagetest.Fleet{}.Look(time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)).Inputs
	timer := dryRunTimer{own: "v1.0.0", maxGap: time.Minute}
	saved, writes := map[string]time.Duration{}, 0
	rounds := func(n int, gap time.Duration) {
		for range n {
			in.Now = in.Now.Add(gap)
			due := timer.count(in)
			if due != nil {
				writes++
			}
			for name, d := range due {
				saved[name] += d
			}
		}
	}
	rounds(1+55, time.Minute)
	rounds(1, 8*time.Hour) // the controller slept
	rounds(1, -time.Hour)  // the clock was set back
	in.View.Error = "no quorum"
	rounds(30, time.Minute)
	in.View.Error, in.Policy.Mode = "", membership.Active
	rounds(30, time.Minute)
	in.Policy.Mode, in.View.Members[2].Version, in.View.Hosts[4].Software = membership.DryRun, "3.7.4", "v1.1.0"
	rounds(1+15, time.Minute)
	want := map[string]time.Duration{"suffrage v1.0.0": 70 * time.Minute, "etcd 3.7.3": 70 * time.Minute, "etcd 3.7.4": 15 * time.Minute}
	if !maps.Equal(saved, want) || writes != 7 {
		t.Errorf("%d writes saved %v; want 7 and %v", writes, saved, want)
	}
	saved["etcd 3.7.3"] += 21 * 24 * time.Hour
	var out bytes.Buffer
	view.PrintDryRunTimes(&out, in.View, saved)
	if !strings.HasSuffix(out.String(), `
  suffrage v1.0.0  1 h 10 min
  suffrage v1.1.0  none recorded
  etcd 3.7.3       21 days
  etcd 3.7.4       15 min
`) {
		t.Errorf("it prints\n%s", &out)
	}
}
