package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"go.yaml.in/yaml/v3"

	"suffrage/internal/datastore/member"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// Two clusters answer at the endpoints in the settings. Whichever is faster, status
// says the same, and says it first.
func TestStatusOfTwoClusters(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real etcd")
	}
	ignore := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, ignore) })
	f := newOrdered(t, []string{"h1", "h4"}, []string{"h1"})
	s := f.settings["h1"]
	for _, name := range []string{"h1", "h4"} {
		own := f.settings[name]
		m, err := own.MemberConfig()
		if err != nil {
			t.Fatal(err)
		}
		if err := member.Create(m.DataDir, name, map[string]string{name: m.ListenPeer}, "suffrage"); err != nil {
			t.Fatal(err)
		}
	}
	f.begin("h1", "h4")
	s.Etcd.Endpoints = []string{s.Member.ListenClient, f.settings["h4"].Member.ListenClient}
	data, err := yaml.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	both := filepath.Join(s.Dir, "both.yaml")
	if err := os.WriteFile(both, data, 0o600); err != nil {
		t.Fatal(err)
	}
	const want = "2 clusters answer, and each accepts writes: one on h1; one on h4"
	look := func() (out string, seen bool) {
		out, _, _ = f.suffrage("h1", "status", "--config", both)
		first, _, _ := strings.Cut(strings.Join(strings.Fields(out), " "), " →")
		return out, first == "SPLIT: "+want
	}
	f.eventually("both serve", func() bool { _, seen := look(); return seen })
	for range 5 {
		if out, seen := look(); !seen {
			t.Errorf("status begins with something else:\n%s", out)
		}
	}
	for _, command := range []string{"plan", "explain h1", "mode", "pause", "host list", "operations list", "rollout status", "versions"} {
		var out strings.Builder
		run(t.Context(), append(strings.Fields(command), "--config", both), &out, &out)
		if !strings.Contains(out.String(), "warning: "+want) {
			t.Errorf("%s does not warn of the split:\n%s", command, &out)
		}
	}
	out, _, _ := f.suffrage("h1", "status", "--config", both, "-o", "json")
	var got view.Status
	if err := json.Unmarshal([]byte(out), &got); err != nil || len(got.Decision.Refusals) != 1 || got.Decision.Refusals[0].Code != membership.ManyClusters {
		t.Errorf("%v: %s", err, out)
	}
}
