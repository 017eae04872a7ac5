package install

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/distro"
	"suffrage/mesh-tests/apart"
)

// Init and join change nothing on a running server that would not start again with their drop-ins.
func TestInstallTriesTheNextStartOfK3s(t *testing.T) {
	if apart.RanInSandbox(t) {
		return
	}
	wal := distro.K3s.Paths.Datastore() + "/member/wal"
	write := func(path, text string) func(*sandboxHost) { return func(h *sandboxHost) { h.write(path, text) } }
	for want, change := range map[string]func(*sandboxHost){
		"wal-dir=/nvme/wal":          write(k3sConfig, "etcd-arg: [wal-dir=/nvme/wal]\n"),
		"data-dir=/nvme/etcd":        write(k3sConfig+".d/disk.yaml", "etcd-arg+: [data-dir=/nvme/etcd]\n"),
		"needs an absolute path":     write(k3sConfig, "cluster-init: true\ndata-dir: ~/k3s\n"),
		"k3s.data_dir is /srv/k3s":   write(settings.DefaultPath, "host: h1\nflavour: k3s\nk3s: {data_dir: /srv/k3s}\n"),
		"left from an earlier fleet": write(settings.Default().Data+"/fence.json", `{"prepared": true}`),
		"its log is not in":          func(h *sandboxHost) { must(h.t, os.Rename(wal, wal+".moved")) },
	} {
		t.Run(want, func(t *testing.T) {
			if testing.Short() && !strings.Contains(want, "fleet") {
				t.Skip("make slow runs the other kinds of hosts")
			}
			h := newSandboxHost(t)
			h.startK3s()
			change(h)
			before := h.describe()
			initErr := initWith(Options{})(t.Context())
			joinErr := planAndApply(t.Context(), &JoinAction{Options: onSandboxHost(Options{}), Authority: firstAddress})
			for _, err := range []error{initErr, joinErr} {
				if said := fmt.Sprint(err); !strings.HasPrefix(said, "nothing was changed") || !strings.Contains(said, want) {
					t.Errorf("got %v", err)
				}
			}
			if after := h.describe(); after != before {
				t.Errorf("the host had\n%s\nand has\n%s", before, after)
			}
		})
	}
}
