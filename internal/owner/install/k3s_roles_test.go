package install

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"suffrage/internal/rules/distro"
	"suffrage/mesh-tests/apart"
)

// In a cluster with split roles, init starts no second etcd and leaves nothing half done.
func TestSplitRolesAreRefused(t *testing.T) {
	if apart.RanInSandbox(t) {
		return
	}
	for _, tt := range []struct {
		name, flag string
		keepsFiles bool // some releases write the member's name on every server
	}{
		{"no etcd", "disable-etcd", false},
		{"no etcd, but its name", "disable-etcd", true},
		{"no API server", "disable-apiserver", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newSandboxHost(t)
			h.startK3s()
			h.write(k3sConfig, "server: https://192.0.2.9:6443\ntoken: secret\n"+tt.flag+": true\n")
			if !tt.keepsFiles {
				must(t, os.RemoveAll(distro.K3s.Paths.Datastore()))
			}
			before := h.describe()
			errs := []error{initWith(Options{})(t.Context())}
			if tt.flag == "disable-etcd" {
				errs = append(errs, planAndApply(t.Context(), &JoinAction{Options: onSandboxHost(Options{}), Authority: firstAddress}))
			}
			for _, err := range errs {
				for _, want := range []string{"nothing was changed", tt.flag + " is set in " + k3sConfig, "has both etcd and an API server"} {
					if !strings.Contains(fmt.Sprint(err), want) {
						t.Errorf("it does not say %q: %v", want, err)
					}
				}
			}
			if after := h.describe(); after != before {
				t.Errorf("the host had\n%s\nand has\n%s", before, after)
			}
		})
	}
}
