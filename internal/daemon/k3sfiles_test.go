package daemon

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"suffrage/fitness"
	"suffrage/internal/rules/distro"
	"suffrage/internal/service/agent"
)

type serverWithFacts struct {
	agent.Server
	facts fitness.ServerFacts
}

func (s *serverWithFacts) Facts(context.Context) (fitness.ServerFacts, error) { return s.facts, nil }

func TestK3sFilesAreSyncedAfterEachStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, syncs := &serverWithFacts{}, 0
		syncer := newK3sFileSyncer(server, distro.Paths{}, slog.New(slog.DiscardHandler))
		syncer.syncFiles = func() error { syncs++; return nil }
		go syncer.Run(t.Context())

		joined := fitness.ServerFacts{Running: true, Member: "a1", Checks: &fitness.ServerChecks{APIServer: "not ready"}}
		ready := fitness.ServerFacts{Running: true, Member: "a1", Checks: &fitness.ServerChecks{}}
		for _, step := range []struct {
			name  string
			facts fitness.ServerFacts
			syncs int
		}{
			{"a standby", fitness.ServerFacts{}, 0},
			{"it starts", fitness.ServerFacts{Running: true}, 0},
			{"it has joined", joined, 1},
			{"it is ready", ready, 2},
			{"it stays ready", ready, 2},
			{"its API server fails", joined, 2},
			{"it has stopped", fitness.ServerFacts{Member: "a1"}, 2},
			{"it runs again", ready, 3},
		} {
			server.facts = step.facts
			_, err := syncer.Facts(t.Context())
			synctest.Wait()
			if err != nil || syncs != step.syncs {
				t.Errorf("%s: %d syncs, want %d: %v", step.name, syncs, step.syncs, err)
			}
		}
	})
}

func TestK3sFilesThatAreMissingNeedNoSync(t *testing.T) {
	paths := distro.Paths{DataDir: t.TempDir()}
	if err := os.MkdirAll(filepath.Join(paths.DataDir, "server/tls/etcd"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syncK3sFiles(paths); err != nil {
		t.Error(err)
	}
}
