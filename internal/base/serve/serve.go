// Package serve makes and runs the program's HTTP servers.
package serve

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
)

// HTTP serves until ctx ends, with TLS if srv has a TLSConfig. Errors begin with name.
func HTTP(ctx context.Context, name string, srv *http.Server, l net.Listener) (err error) {
	stop := context.AfterFunc(ctx, func() { _ = srv.Close() })
	defer stop()
	if srv.TLSConfig != nil {
		err = srv.ServeTLS(l, "", "")
	} else {
		err = srv.Serve(l)
	}
	if errors.Is(err, http.ErrServerClosed) && ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("%s: serve %s: %w", name, l.Addr(), err)
}
