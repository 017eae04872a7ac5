package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/show/view"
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
	words, err := etcd.LogEntries(t.Context(), kv, 50)
	words = slices.DeleteFunc(words, func(w etcd.LogEntry) bool { return w.What != "placement best" })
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

func TestConfigSetAdvisesTheModeCommand(t *testing.T) {
	path, content := filepath.Join(t.TempDir(), "suffrage.yaml"), "host: h1\n"
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"controller.mode active":                           "suffrage mode active",
		"controller.mode active --dry-run":                 "suffrage mode active",
		"controller.mode active --local":                   "suffrage mode active",
		"controller.mode lead --local":                     "suffrage mode lead",
		"controller.mode dry-run":                          "suffrage mode dry-run",
		"controller.mode on":                               "suffrage mode",
		"agent.reboot true controller.mode active":         "suffrage mode active",
		"agent.reboot true controller.mode active --local": "suffrage mode active",
	} {
		var out strings.Builder
		code := run(t.Context(), append(strings.Fields("config set "+args), "--config", path), &out, &out)
		if code != exitUsage || !strings.HasSuffix(out.String(), "sudo "+want+"\n") || contentOf(t, path) != content {
			t.Errorf("%s: exit %d, want the advice %q:\n%s", args, code, want, &out)
		}
	}
}
