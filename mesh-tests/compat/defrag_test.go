package compat

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
	"suffrage/mesh-tests/defrag"
)

// TestDefragWithoutAgents has three members that somebody else runs, and nothing of Suffrage but the command.
func TestDefragWithoutAgents(t *testing.T) {
	program := os.Getenv("SUFFRAGE_BIN")
	each(t, func(t *testing.T, r release) {
		if program == "" {
			t.Skip("SKIPPED: SUFFRAGE_BIN is not set")
		}
		c, dir := membertest.New(t, membertest.Options{Server: r.program, TLS: true}), t.TempDir()
		cfg := etcd.DefaultConfig()
		cfg.Endpoints, cfg.CA, cfg.Cert, cfg.Key = c.Endpoints(), c.CA, c.Cert, c.Key
		kv, err := cfg.Client()
		if err != nil {
			t.Fatal(err)
		}
		defer kv.Close()
		defrag.Fragment(t, kv, 1, 8)
		file := filepath.Join(dir, "suffrage.yaml")
		settings, err := yaml.Marshal(map[string]any{"host": "anywhere", "flavour": membership.External, "dir": dir, "data": dir, "etcd": cfg,
			"controller": map[string]any{"lease": map[string]any{"duration": "15s", "renew": "1s"}}})
		if err == nil {
			err = os.WriteFile(file, settings, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		var notes strings.Builder
		says := func(args ...string) ([]byte, error) {
			cmd := exec.CommandContext(t.Context(), program, append([]string{"db", "defrag", "--yes", "--config", file}, args...)...)
			cmd.Stderr = &notes
			return cmd.Output()
		}
		if out, err := says("--when-required"); err != nil || !strings.Contains(string(out), "nothing to do") {
			t.Errorf("a small database: %v: %s%s", err, out, &notes)
		}
		out, err := says("--soak", "0s", "-o", "json")
		t.Log(&notes)
		if membership.DefragUnsafe(r.version) != "" {
			if err == nil || !strings.Contains(notes.String(), "unsafe-version") {
				t.Errorf("etcd %s was not refused: %v", r.version, err)
			}
			return
		}
		var done rollout.Rollout
		if err != nil || json.Unmarshal(out, &done) != nil || len(done.Hosts) != 3 {
			t.Fatalf("%v: %s", err, out)
		}
		for _, h := range done.Hosts {
			if h.State != rollout.HostDone || h.SizeAfter > h.SizeBefore/2 {
				t.Errorf("%+v", h)
			}
		}
		if _, err := os.Stat(done.Snapshot); err != nil {
			t.Errorf("the snapshot: %v", err)
		}
		if lock, err := etcd.LoadDowntime(t.Context(), kv); lock != nil || err != nil {
			t.Errorf("the lock: %v, %v", lock, err)
		}
	})
}
