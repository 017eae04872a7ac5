package page

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/serve"
	"suffrage/internal/fleet/settings"
)

// Listen opens the page's address. If other machines can reach it, a client has to show a key
// of the roster, as this host does.
func Listen(c settings.Page, key *identity.Key, roster func() *identity.Roster) (net.Listener, error) {
	if key == nil && !c.Loopback() {
		return nil, config.Problem{Key: "controller.page.listen", Found: c.Listen, Allowed: "an address such as 127.0.0.1:7403 without agents, since others are served with this host's key"}
	}
	l, err := net.Listen("tcp", c.Listen)
	if err != nil {
		return nil, fmt.Errorf("page: controller.page.listen %s: %w; is another controller running here? Another address, or none for no page, goes there", c.Listen, err)
	}
	l = serve.Limit(l)
	if c.Loopback() {
		return l, nil
	}
	return tls.NewListener(l, identity.ServerTLS(key, roster, "http/1.1")), nil
}

// Serve answers until the context ends.
func Serve(ctx context.Context, l net.Listener, h http.Handler, log *slog.Logger) error {
	srv := serve.NewServer(h, serve.Options{IdleTimeout: time.Minute, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug)})
	return serve.HTTP(ctx, "page", srv, l)
}
