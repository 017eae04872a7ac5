package leaving

import (
	"os"
	"testing"

	"suffrage/internal/host/standby"
)

func TestKillallFilesEndWithEmbeddedEtcd(t *testing.T) {
	r := swappedRig(t, "agent", "agent")
	r.Must(r.ForgetK3s(t.Context(), false))
	for _, file := range []string{r.Units.Link(standby.KillallUnit), r.Path(standby.LocalUnitDir + "/" + standby.KillallUnit),
		r.Path(standby.DropInPath(serverUnit, standby.KillallDropIn)), r.Path(standby.DropInPath(k3sAgentUnit, standby.KillallDropIn))} {
		if _, err := os.Lstat(file); err == nil {
			t.Errorf("%s outlasts K3s's embedded etcd", file)
		}
	}
}
