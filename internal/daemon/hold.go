package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/activation"

	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/host/writehold"
	"suffrage/internal/service/agent"
	"suffrage/lease"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// RunHold is suffrage-hold.service. It makes one hold, for the agent that waits at systemd's socket.
func RunHold(ctx context.Context, log *slog.Logger) error {
	sockets, err := activation.Listeners()
	if err != nil || len(sockets) != 1 || sockets[0] == nil {
		return errors.Join(errors.New("only suffrage-hold.socket can start this"), err)
	}
	defer context.AfterFunc(ctx, func() { sockets[0].Close() })()
	conn, err := sockets[0].Accept()
	if err != nil {
		return fmt.Errorf("wait for the agent: %w", err)
	}
	writehold.Serve(ctx, conn, log)
	return nil
}

// holder prepares the holds of this host's writes for its agent.
type holder struct {
	s     settings.Settings
	lease func(context.Context) (lease.Record, error)
}

// Prepare checks the order, and starts the unit. The hold ends with the context.
func (h holder) Prepare(ctx context.Context, sender string, term uint64) (agent.LocalHold, error) {
	roster, err := h.s.HostList().Load()
	if err != nil {
		return nil, err
	}
	self, _ := roster.ByName(h.s.Host)
	cfg := h.s.Refreshed().Etcd
	address := netip.AddrPortFrom(self.Address, writehold.ClientPort) // a request to the loopback address would be held
	i := slices.IndexFunc(cfg.Endpoints, func(url string) bool { return strings.HasSuffix(url, "//"+address.String()) })
	if i < 0 {
		return nil, fmt.Errorf("its etcd.endpoints do not have %s", address)
	}
	voter, err := etcd.DialLocalVoter(ctx, cfg, cfg.Endpoints[i])
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = voter.Close() }) // it has written nothing that could be lost

	if err := h.authorize(ctx, sender, term, fleet.HostOf(roster)(voter.LeaderAddress)); err != nil {
		return nil, fmt.Errorf("it refuses the order: %w", err)
	}
	server := writehold.Unit
	if container.Inside() {
		server = container.HoldServer(container.Data)
	}
	kernel, err := server.Prepare(ctx)
	return localHold{kernel, voter}, err
}

// authorize admits the holder of the Lease. It also admits the host of etcd's leader, which takes no Lease before it shuts down.
func (h holder) authorize(ctx context.Context, sender string, term uint64, leader string) error {
	if term == 0 {
		if sender != leader {
			return fmt.Errorf("%s sent it without the Lease, and does not lead etcd", sender)
		}
		return nil
	}
	record, err := h.lease(ctx)
	if err != nil {
		return fmt.Errorf("it cannot read the Lease: %w", err)
	}
	return host.CheckHolder(record, term, sender, h.s.Host)
}

// localHold joins the hold in the kernel and this host's member.
type localHold struct {
	kernel *writehold.Hold
	voter  *etcd.LocalVoter
}

func (h localHold) Limit() time.Duration { return h.kernel.Limit }

func (h localHold) Begin(ctx context.Context) error {
	if err := h.kernel.Begin(); err != nil {
		return err
	}
	return h.voter.Flush(ctx)
}

func (h localHold) AwaitMove(ctx context.Context) { h.voter.AwaitNewLeader(ctx) }
