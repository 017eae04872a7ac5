package daemon

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"

	"suffrage/fitness"
	"suffrage/internal/base/durable"
	"suffrage/internal/rules/distro"
	"suffrage/internal/service/agent"
)

// k3sFileSyncer syncs the files that K3s's server writes when it starts. K3s syncs neither its member's name nor its
// certificates and keys. A power cut soon after a promotion would leave them empty, beside a datastore that has a vote.
type k3sFileSyncer struct {
	agent.Server
	syncFiles func() error
	log       *slog.Logger
	due       chan struct{}

	mu    sync.Mutex
	stage k3sStartStage
}

// k3sStartStage is how far a start of K3s's server has come. The zero value is a server that does not run as a member.
type k3sStartStage struct {
	member  string
	isReady bool
}

func newK3sFileSyncer(server agent.Server, paths distro.Paths, log *slog.Logger) *k3sFileSyncer {
	syncFiles := func() error { return syncK3sFiles(paths) }
	return &k3sFileSyncer{Server: server, syncFiles: syncFiles, log: log, due: make(chan struct{}, 1)}
}

// Facts asks for a sync when the server has become a member, and again when its API server is ready. It does not
// wait, because a slow disk must not hide the server's state.
func (k *k3sFileSyncer) Facts(ctx context.Context) (fitness.ServerFacts, error) {
	facts, err := k.Server.Facts(ctx)
	if err != nil {
		return facts, err
	}

	var stage k3sStartStage
	if facts.Running && facts.Member != "" {
		stage = k3sStartStage{member: facts.Member, isReady: facts.Checks != nil && facts.Checks.APIServer == ""}
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	hasAdvanced := stage.member != k.stage.member || stage.isReady && !k.stage.isReady
	k.stage = stage
	if stage.member != "" && hasAdvanced {
		select {
		case k.due <- struct{}{}:
		default:
		}
	}
	return facts, nil
}

// Run syncs the files whenever that is due, until the context ends.
func (k *k3sFileSyncer) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.due:
		}

		if err := k.syncFiles(); err != nil {
			k.log.Warn("cannot sync K3s's files, so a power cut may empty the newest ones; check the disk", "err", err)
		}
	}
}

// syncK3sFiles leaves out the datastore, which etcd syncs, and the images, which can take minutes.
func syncK3sFiles(paths distro.Paths) error {
	server := filepath.Join(paths.DataDir, "server")

	var errs []error
	for _, name := range []string{"tls", "cred"} {
		if err := durable.SyncTree(filepath.Join(server, name)); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}

	err := durable.SyncExisting(filepath.Join(paths.Datastore(), "name"), paths.Datastore(), filepath.Join(server, "token"), server)
	return errors.Join(append(errs, err)...)
}
