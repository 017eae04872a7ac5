package k3sconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
)

// The server and the token move to the unit's environment, and back for a leave. After a crash at any point K3s has both.
func TestAdditionsMoveWithoutAGap(t *testing.T) {
	for crashAt, crashed := 0, true; crashed; crashAt++ {
		u := unitWith(t, map[string]string{
			"/etc/rancher/k3s/config.yaml":    "server: https://gone:6443\n",
			configDir + "/" + joinDropIn:      "server: https://voter:6443\n",
			configDir + "/" + carriedFile:     "token-file: /carried\n",
			configDir + "/" + additionsRecord: `{"newer":1}`,
		}, "k3s", "server", "--token", "agent")
		u.EnvironmentFiles = []string{filepath.Join(configDir, additions.EnvironmentFile)}
		steps := 0
		f := durable.Folder{Before: func(what string) {
			if steps++; steps > crashAt {
				panic(what)
			}
		}}
		func() {
			defer func() { _, crashed = recover().(string) }()
			for _, leave := range []bool{false, true} {
				if err := u.request(t.Context(), f, configDir, additions.Voter, additions.Request{Leave: leave}); err != nil {
					t.Fatal(err)
				}
			}
		}()
		if !crashed {
			u.EnvironmentFiles = []string{}
		}
		if s, err := u.Settings(configDir); err != nil || s.Last("server").Value != "https://voter:6443" ||
			s.Last("token-file").Value != "/carried" {
			t.Fatalf("after %d steps K3s gets %v: %v", crashAt, s, err)
		}
		if record, err := os.ReadFile(u.underRoot(configDir + "/" + additionsRecord)); !strings.Contains(string(record), `"newer":1`) {
			t.Fatalf("the record has lost a later release's field: %s %v", record, err)
		}
	}
}
