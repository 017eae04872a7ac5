package recovery

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"

	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// unitWith is a systemd whose units all have this command line.
type unitWith struct {
	machinetest.Services
	command string
}

func (u unitWith) File(context.Context, host.Systemd) (host.UnitFile, error) {
	return host.UnitFile{Loaded: "loaded", Program: strings.Fields(u.command)}, nil
}

// Without K3s's cloud controller nobody would remove the taint.
func TestLostNodesNeedTheCloudController(t *testing.T) {
	for command, touchesNodes := range map[string]bool{"k3s server": true, "k3s server --disable-cloud-controller": false} {
		var isAsked atomic.Bool
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			isAsked.Store(true)
			http.NotFound(w, req)
		}))
		defer api.Close()

		var r restorer
		r.s.K3s, r.state.K3sUnit, r.names.silent = distro.K3s.Paths, "k3s.service", []string{"h2"}
		r.finder = localk3s.Finder{Systemd: unitWith{command: command}, Root: t.TempDir()}
		if err := r.forgetAddresses(t.Context(), &rest.Config{Host: api.URL}); err != nil || isAsked.Load() != touchesNodes {
			t.Errorf("%s: it has asked for the Node: %t (%v)", command, isAsked.Load(), err)
		}
	}
}
