package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/host/secret"
)

// CheckHeartbeatURL finds the mistakes that show without a connection. Its error does not quote the URL.
func CheckHeartbeatURL(u secret.Value) error {
	parsed, err := url.Parse(u.Reveal())
	if err != nil || parsed.Scheme != "http" && parsed.Scheme != "https" || parsed.Host == "" || len(strings.Fields(u.Reveal())) != 1 {
		return fmt.Errorf("%s takes one URL that begins with https:// or http://", secret.KeyHeartbeatURL)
	}
	return nil
}

// SendHeartbeat calls a monitor once. It uses GET, which both healthchecks.io and Uptime Kuma accept. Its errors never
// contain the URL.
func SendHeartbeat(ctx context.Context, u secret.Value) error {
	if err := CheckHeartbeatURL(u); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	if _, err := (request{method: http.MethodGet, url: u.Reveal(), header: http.Header{}}).send(ctx, heartbeatReceipt); err != nil {
		return hideURL(u, err)
	}
	return nil
}

// ErrNoHeartbeatURL means that the owner has set none.
var ErrNoHeartbeatURL = errors.New("there is no URL for a heartbeat")

// RunHeartbeat calls beat at once and then at each interval, until the context ends. It logs only changes.
func RunHeartbeat(ctx context.Context, interval time.Duration, beat func(context.Context) error, log *slog.Logger) {
	for last := ErrNoHeartbeatURL; ; {
		began := time.Now()
		err := beat(ctx)
		switch unset := errors.Is(err, ErrNoHeartbeatURL); {
		case ctx.Err() != nil, unset:
		case err == nil && last != nil:
			log.Info("the heartbeat arrives")
		case err != nil && (last == nil || errors.Is(last, ErrNoHeartbeatURL)):
			log.Warn("heartbeat not sent; trying again", "err", err)
		}
		if last = err; !poll.Sleep(ctx, max(interval-time.Since(began), interval/4)) {
			return
		}
	}
}
