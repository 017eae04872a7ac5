package observe

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/ready"
	"suffrage/internal/base/text"
)

// readyInterval is the time between two checks of the API server.
const readyInterval = 2 * time.Second

// readAPIAddress returns where K3s's own components reach its API server, or "" if that is not on this host.
func readAPIAddress(dataDir string) string {
	var kubeconfig struct {
		Clusters []struct{ Cluster struct{ Server string } }
	}
	err := yaml.Unmarshal(readSmallFile(filepath.Join(dataDir, "server", "cred", "admin.kubeconfig")), &kubeconfig)
	if err != nil || len(kubeconfig.Clusters) == 0 {
		return ""
	}

	server := kubeconfig.Clusters[0].Cluster.Server
	if !isOwnAddress(hostOf(server)) {
		return ""
	}
	return addressOf(server)
}

// watchAPIServer checks K3s's readiness until the result is called. That returns why it is not ready, or "". systemd hears only once
// that K3s is ready, and with K3s's setting log it hears so at once.
func watchAPIServer(ctx context.Context, dataDir, address string) (result func() string) {
	if address == "" {
		return func() string { return "" }
	}
	return watchReadiness(ctx, func(ctx context.Context) error { return ready.Client{K3s: dataDir}.Ask(ctx, address) })
}

// watchReadiness takes one failure after a success for chance. It always finishes its first check.
func watchReadiness(ctx context.Context, check func(context.Context) error) (result func() string) {
	watching, stop := context.WithCancel(ctx)
	var failure error
	var wg sync.WaitGroup
	wg.Go(func() {
		failure = check(ctx)
		for previous := failure; poll.Sleep(watching, readyInterval); {
			err := check(watching)
			if watching.Err() != nil {
				return
			}
			if err == nil || previous != nil {
				failure = err
			}
			previous = err
		}
	})

	return func() string {
		stop()
		wg.Wait()
		if failure == nil || errors.Is(failure, context.Canceled) {
			return ""
		}
		return text.Line(failure.Error())
	}
}
