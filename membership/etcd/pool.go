package etcd

import (
	"context"
	"sync"
)

// Pool keeps a connection to each endpoint that answers, for observers that only display. Whoever
// acts connects anew, which proves that new clients can. The zero Pool is empty, and so is a nil one.
type Pool struct {
	mu    sync.Mutex
	conns map[string]*Conn // by endpoint
}

// Refresh connects to the endpoints of cfg, and closes the connections that do not answer. Call it every
// few seconds, because the connection to a host that has lost its power looks sound.
func (p *Pool) Refresh(ctx context.Context, cfg Config) {
	t, err := cfg.TLS()
	if err != nil {
		p.Close() // an observer then connects by itself, and reports the error
		return
	}
	ctx = cfg.WithLogin(ctx)
	answering := make([]*Conn, len(cfg.Endpoints))
	var all sync.WaitGroup
	for i, endpoint := range cfg.Endpoints {
		all.Go(func() {
			conn, err := p.get(endpoint), error(nil)
			if conn == nil {
				conn, err = dialShared(endpoint, t, cfg.Timeout.Std())
			}
			switch {
			case err != nil:
			case conn.Ping(ctx) != nil:
				conn.grpc.Close()
			default:
				answering[i] = conn
			}
		})
	}
	all.Wait()
	p.replace(answering)
}

// Close closes all connections. Refresh opens them again.
func (p *Pool) Close() { p.replace(nil) }

// replace keeps these connections, and closes all others. It skips nil.
func (p *Pool) replace(conns []*Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.conns
	p.conns = map[string]*Conn{}
	for _, conn := range conns {
		if conn != nil {
			p.conns[conn.Endpoint] = conn
		}
	}
	for endpoint, conn := range old {
		if p.conns[endpoint] != conn {
			conn.grpc.Close()
		}
	}
}

// get returns the working connection to an endpoint, or nil.
func (p *Pool) get(endpoint string) *Conn {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if conn := p.conns[endpoint]; conn != nil && !conn.isBroken() {
		return conn
	}
	return nil
}
