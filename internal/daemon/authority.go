package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/authority"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/nearby"
)

// RunAuthority runs the CA in dir. The settings file says where etcd is, and whether to announce the fleet.
func RunAuthority(ctx context.Context, path, dir string, validity time.Duration, log *slog.Logger) error {
	if validity < identity.MinValidity || validity > 10*identity.DefaultValidity {
		return config.Invalid(fmt.Errorf("--validity %s: allowed are 1h to 87600h", validity))
	}
	here, err := settings.Read(path)
	if err != nil { // hosts can join without them, so they do not stop the authority
		if here = settings.Default(); !errors.Is(err, fs.ErrNotExist) {
			log.Warn(fmt.Sprintf("the settings are not used, so the fleet is not announced; run '%s'", advice.Sudo("suffrage config check")), "err", err)
		}
	}
	err = admission.ErrTakenOver
	if !admission.Inactive(dir) {
		o := authority.Options(here, dir, log)
		o.Validity = validity
		err = serveAuthority(ctx, o, here.Authority.Announce)
	}
	if !errors.Is(err, admission.ErrTakenOver) {
		return err
	}
	log.Warn(fmt.Sprintf("the CA runs on another host, so this service does nothing; to run it here: %s",
		advice.Sudo("suffrage authority take")))
	<-ctx.Done() // systemd would start it again
	return nil
}

func serveAuthority(ctx context.Context, o admission.Options, announced bool) error {
	s, err := admission.New(o)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if announced {
		go announce(ctx, s, o.Log)
	}
	return s.Run(ctx)
}

// announce shows the fleet to hosts on the local network until the context ends.
func announce(ctx context.Context, s *admission.Server, log *slog.Logger) {
	log.Info("the fleet is announced on the local network")
	err := nearby.Announce(ctx, func() nearby.Fleet {
		l := s.List()
		return nearby.Fleet{Host: l.Signer().Name, Authority: l.Authority, Fingerprint: s.Fingerprint()}
	})
	if err != nil {
		log.Warn(fmt.Sprintf("the fleet is not announced on the local network; to let a host join, run '%s'", advice.Sudo("suffrage host invite")),
			"err", err)
	}
}

// handoverRetry is the wait after an attempt to take the CA over.
const handoverRetry = 30 * time.Second

// followAuthority takes the CA over whenever the signed list names this host as its successor.
func followAuthority(ctx context.Context, s settings.Settings, log *slog.Logger) {
	failed := ""
	for poll.Sleep(ctx, pollInterval) {
		if l, err := s.HostList().LoadList(); err != nil || l.Successor() != s.Host {
			continue
		}
		if err := startHandover(ctx, s); err != nil && ctx.Err() == nil && err.Error() != failed {
			failed = err.Error()
			log.Warn(fmt.Sprintf("the CA has not moved to this host; trying again; to do it by hand: %s", advice.Sudo("suffrage authority take")), "err", err)
		}
		poll.Sleep(ctx, handoverRetry)
	}
}

// startHandover leaves the work to a unit of root's. In a container the agent is root, and has no sandbox.
func startHandover(ctx context.Context, s settings.Settings) error {
	if container.Inside() {
		_, err := authority.TakeIfSuccessor(ctx, s.Path, nil)
		return err
	}
	return services.Local().Start(ctx, standby.HandoverUnit)
}
