package formats

import (
	"context"
	"os"
	"strings"
	"testing"

	"suffrage/internal/base/datafence"
	"suffrage/internal/host/leaving"
	"suffrage/internal/host/standby"
	"suffrage/internal/host/standby/standbytest"
)

// The owner takes back the line that systemd has rejected, and makes another change. Only the checksum tells an edit.
func TestUnitOfAPromotedAgentFollowsUnlessEdited(t *testing.T) {
	for name, edit := range map[string]string{"as written": "", "edited": "# mine\n"} {
		t.Run(name, func(t *testing.T) {
			h, m := installOn(t, format11, "promoted", "server")
			rejected := standby.RejectedTwinPath(standbytest.ServerUnit)
			wantEqual(t, strings.Contains(string(readFile(t, m.Path(rejected))), "LimitNOFILE=many"), true)

			m.Put("/usr/local/lib/systemd/system/k3s.service", h.ReadTwin(standbytest.ServerUnit)+edit)
			m.Put("/etc/systemd/system/k3s-agent.service.d/wrong.conf", "[Service]\nLimitNOFILE=4096\n")
			must(t, m.Units.Reload(t.Context()))
			_, err := h.Prepare(t.Context(), false)
			must(t, err)

			m.WantBoot("server", "after the upgrade")
			unit, isFollowed := h.ReadTwin(standbytest.ServerUnit), edit == ""
			wantEqual(t, strings.Contains(unit, "LimitNOFILE=4096"), isFollowed)
			wantEqual(t, m.Has(rejected), !isFollowed)

			secrets := standby.TwinSecretsPath(standbytest.ServerUnit)
			wantEqual(t, string(readFile(t, m.Path(secrets))), "K3S_TOKEN=\"hidden\"\n")
			wantEqual(t, strings.Contains(unit, secrets) && !strings.Contains(unit, "=hidden"), true)
		})
	}
}

// A promoted agent has left its fleet as a server. It joins another, loses its vote there, and leaves as it came.
func TestSecondFleetEndsWhatALeaveHasLeft(t *testing.T) {
	h, m := installOn(t, format11, "left", "server")
	ofTheLeave := []string{"/etc/rancher/k3s/suffrage-role", "/etc/rancher/k3s/suffrage-token.sh",
		"/usr/local/lib/systemd/system/check-k3s-uninstall.service", "/usr/local/lib/systemd/system/check-k3s-uninstall.path"}
	m.WantBoot("server", "before it joins")
	for _, file := range ofTheLeave {
		findFile(t, m.Path(file))
	}

	_, err := h.Prepare(t.Context(), false)
	must(t, err)
	m.WantBoot("server", "in the second fleet")

	m.Put(standbytest.Data+"/fence.json", `{"operation": "op"}`)
	m.Put(standbytest.Data+"/role.json", `{"role": "standby"}`)
	must(t, os.RemoveAll(m.Path(standbytest.K3sDatastore)))
	must(t, datafence.Set(m.Path(standbytest.K3sDatastore)))
	_, err = leaving.Host{Host: h, KeepsK3sRole: true}.Remove(t.Context(), false, func(context.Context) (string, error) { return "", nil })
	must(t, err)
	m.WantBoot("agent", "after the second leave")
	for _, file := range ofTheLeave {
		if m.Has(file) {
			t.Errorf("%s stays", file)
		}
	}
}
