package serve

import (
	"cmp"
	"context"
	"crypto/tls"
	"log"
	"net"
	"net/http"
	"time"
)

// NoTimeout turns a timeout off, for streams, large files and requests that wait for long work.
const NoTimeout time.Duration = -1

// Options say where a server differs from the defaults, which suit short requests.
type Options struct {
	// HeaderTimeout limits the TLS handshake, and then a request's headers. The default is 5 seconds: a
	// handshake at the longest round trip, rtt.Max, fits into it.
	HeaderTimeout time.Duration
	// ReadTimeout limits a request with its body. The default is 10 seconds.
	ReadTimeout time.Duration
	// WriteTimeout limits the handler and its answer. The default is 30 seconds.
	WriteTimeout time.Duration
	// IdleTimeout is how long a connection stays open for the next request. The default is ReadTimeout.
	IdleTimeout time.Duration
	// MaxHeader limits a request's headers, in bytes. The default is 16 KiB.
	MaxHeader int

	// TLS is nil for plain HTTP, and if the listener does the handshake.
	TLS *tls.Config
	// HTTP2 has the limits of that protocol, and OnlyHTTP2 refuses HTTP/1.
	HTTP2     *http.HTTP2Config
	OnlyHTTP2 bool

	// Context, if set, is the parent of each request's context.
	Context context.Context
	// ErrorLog gets the errors of connections. The default is the standard logger.
	ErrorLog *log.Logger
}

// NewServer returns a server that has every limit, except those that the options turn off. It does not wrap
// connections, because the pings read TCP_INFO from them.
func NewServer(h http.Handler, o Options) *http.Server {
	srv := &http.Server{
		Handler:           h,
		ReadHeaderTimeout: cmp.Or(o.HeaderTimeout, 5*time.Second),
		ReadTimeout:       max(0, cmp.Or(o.ReadTimeout, 10*time.Second)),
		WriteTimeout:      max(0, cmp.Or(o.WriteTimeout, 30*time.Second)),
		IdleTimeout:       o.IdleTimeout,
		MaxHeaderBytes:    cmp.Or(o.MaxHeader, 16<<10),
		TLSConfig:         o.TLS,
		HTTP2:             o.HTTP2,
		ErrorLog:          o.ErrorLog,
	}
	if o.OnlyHTTP2 {
		srv.Protocols = new(http.Protocols)
		srv.Protocols.SetHTTP2(true)
	}
	if o.Context != nil {
		srv.BaseContext = func(net.Listener) context.Context { return o.Context }
	}
	return srv
}
