package guest

import (
	"context"
	"encoding/pem"
	"errors"
	"os"
	"testing"

	"suffrage/internal/k3s/additions"
)

// K3s's uninstall script deletes the agent's CA and Suffrage's record of the voters. h2 has left for a new cluster.
func TestReinstalledHostFindsTheFleetsCluster(t *testing.T) {
	fleetCA := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("fleet")})
	for _, tt := range []struct {
		why, config string
		role        additions.Role
		serving     map[string][]byte
		want        string
	}{
		{"a first server", "", additions.Joining, map[string][]byte{h2: []byte("new"), h3: fleetCA}, h3},
		{"a former first server", "", additions.Agent, map[string][]byte{h2: []byte("new"), h3: fleetCA}, h3},
		{"only the new cluster answers", "", additions.Joining, map[string][]byte{h2: []byte("new")}, ""},
		{"the owner names the new cluster", "server: " + h2, additions.Joining, map[string][]byte{h2: []byte("new"), h3: fleetCA}, ""},
	} {
		r := newRig(t)
		r.must(os.RemoveAll(r.path(r.Paths.DataDir)))
		r.put(config, tt.config)
		r.FleetCA = func() []byte { return fleetCA }
		fetch := func(_ context.Context, server string) ([]byte, error) {
			if ca, serves := tt.serving[server]; serves {
				return ca, nil
			}
			return nil, errors.New("connection refused")
		}

		_, result, err := r.compute(t.Context(), tt.role, Facts{FetchCA: fetch})
		if _, got := result.Additions.Find("server"); got != tt.want || err != nil {
			t.Errorf("%s: Suffrage adds the server %q, want %q: %v", tt.why, got, tt.want, err)
		}
	}
}
