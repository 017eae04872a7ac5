package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	etcdversion "go.etcd.io/etcd/api/v3/version"

	"suffrage/internal/admission"
	"suffrage/internal/agent"
	"suffrage/internal/config"
	"suffrage/internal/identity"
	"suffrage/internal/nearby"
	"suffrage/internal/settings"
	"suffrage/internal/setup"
	"suffrage/internal/version"
)

// RunAuthority runs the CA in dir. The settings file only says whether to announce the fleet.
func RunAuthority(ctx context.Context, path, dir string, validity time.Duration, log *slog.Logger) error {
	if validity < identity.MinValidity || validity > 10*identity.DefaultValidity {
		return config.Invalid(fmt.Errorf("--validity %s: allowed are 1h to 87600h", validity))
	}
	o := admission.Options{
		Dir: dir, Validity: validity, Software: version.This().String(), Etcd: etcdversion.Version, Log: log,
		Agents: func(key *identity.Key, roster func() *identity.Roster) admission.Agents {
			return agent.NewClient(key, roster)
		},
	}
	if i := setup.KubeconfigIssuer(dir); i.Readable() {
		o.Kubernetes = i
	}
	s, err := admission.New(o)
	if err != nil {
		return err
	}
	if shouldAnnounce(path, o.Log) {
		go announce(ctx, s, o.Log)
	}
	return s.Run(ctx)
}

// announce shows the fleet to hosts on the local network until the context ends.
func announce(ctx context.Context, s *admission.Server, log *slog.Logger) {
	log.Info("the fleet is announced on the local network")
	err := nearby.Announce(ctx, func() nearby.Fleet {
		l := s.List()
		return nearby.Fleet{Host: setup.AuthorityHost(l), Authority: l.Authority, Fingerprint: s.Fingerprint()}
	})
	if err != nil {
		log.Warn("the fleet is not announced on the local network; to let a host join, run 'sudo suffrage host invite'", "err", err)
	}
}

// shouldAnnounce reports whether the owner wants the fleet to be announced. Hosts can join without that, so wrong settings
// do not stop the authority.
func shouldAnnounce(path string, log *slog.Logger) bool {

	s, err := settings.Read(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("authority.announce is not known, so the fleet is not announced; run 'sudo suffrage config check'", "err", err)
	}
	return err == nil && s.Authority.Announce
}
