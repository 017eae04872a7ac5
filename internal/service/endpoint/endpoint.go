package endpoint

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"suffrage/fitness"
	"suffrage/internal/base/config"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/text"
	"suffrage/membership/etcd"
)

const (
	// retryTimeout is how long a request may be sent again, and how long a voter that
	// was healthy is still believed in while no other is: two of K3s's election timeouts.
	retryTimeout = 10 * time.Second
	// drainTimeout is how long requests that are under way may go on at a voter that is
	// left. etcd itself gives one up after 5 s + 2·E.
	drainTimeout = 10 * time.Second

	checkInterval = time.Second
	minCheckPause = 100 * time.Millisecond
	retryPause    = 20 * time.Millisecond
	// handshakeTimeout is how long a new connection may take until it can carry requests.
	// Clients are on this host, so that is milliseconds. One that says nothing
	// holds up the end of the endpoint, of whose Grace the requests under way need all.
	handshakeTimeout    = 2 * time.Second
	checksToPreferLocal = 60 // looks
	// A silent client gets a ping, and loses its connection if it does not answer.
	pingAfter, pingTimeout = time.Minute, 20 * time.Second

	// A kube-apiserver may keep a connection for every kind of object.
	maxConnections = 4096
	maxStreams     = 4096 // of one connection, at a time
	// etcd refuses what is above 1.5 MiB, and answers with up to 2 GiB.
	maxRequest   = 2 << 20
	maxResponse  = 1<<31 - 1
	maxHeaders   = 64 << 10
	maxErrorText = 500
)

// Options are what an Endpoint is made of.
type Options struct {
	Config Config
	Host   string
	// Address is this host's in the mesh, by which its own voter is known.
	Address netip.Addr
	// Etcd is how voters are reached; its endpoints are where they are looked for
	// as long as nobody has listed them.
	Etcd etcd.Config
	TLS  TLS
	// Socket listens already, as one that systemd holds across restarts. Nil: the
	// endpoint listens itself.
	Socket  net.Listener
	Metrics *Metrics
	Log     *slog.Logger
}

// Endpoint leads clients on this host to voters.
type Endpoint struct {
	o        Options
	route    atomic.Pointer[route]
	checkNow chan struct{} // a look is wanted now
	clients  atomic.Int64
	ports    []*port
	grants   *grants
	offers   certificateOffers

	mu            sync.Mutex
	draining      []*voterConn // left, and perhaps not gone yet
	lastRefusal   string       // why a client was not let in last, as logged
	lastRefusalAt time.Time
}

// New checks the options. Run must be called then.
func New(o Options) (*Endpoint, error) {
	if err := errors.Join(o.Config.Validate(), o.Etcd.Validate()); err != nil {
		return nil, fmt.Errorf("endpoint: configuration: %w", err)
	}
	e := &Endpoint{o: o, checkNow: make(chan struct{}, 1), grants: newGrants()}
	if o.Config.Listen != "" {
		e.ports = append(e.ports, &port{setting: "endpoint.listen", address: o.Config.Listen, socket: o.Socket, serve: e.serveDatastore})
	}
	if o.Config.ClientPort != 0 {
		e.ports = append(e.ports, &port{setting: "endpoint.client_port", address: e.clientAddress(), serve: e.serveClients})
	}
	e.route.Store(&route{replaced: make(chan struct{})})
	return e, nil
}

// Run listens and leads until the context ends. An address that something else
// has is tried again, and said: the rest of the agent does not depend on it.
func (e *Endpoint) Run(ctx context.Context) error {
	var all sync.WaitGroup
	looking, stop := context.WithCancel(context.WithoutCancel(ctx))
	all.Go(func() { (&router{Endpoint: e}).run(looking) })
	defer func() {
		stop()
		all.Wait()
		e.abortDraining()
	}()
	var listeners sync.WaitGroup
	for _, p := range e.ports {
		listeners.Go(func() { e.keepListening(ctx, p) })
	}
	listeners.Wait()
	return nil
}

// port is an address at which the endpoint serves.
type port struct {
	setting, address string
	socket           net.Listener // nil: the endpoint listens itself
	serve            func(context.Context, net.Listener) error
	listenError      atomic.Pointer[string] // why it does not listen; nil before the first try
}

func (e *Endpoint) keepListening(ctx context.Context, p *port) {
	l, err := p.socket, error(nil)
	for {
		if l == nil {
			l, err = net.Listen("tcp", p.address)
		}
		if err == nil {
			e.noteListenResult(p, nil)
			err = p.serve(ctx, l)
			l = nil
		}
		if ctx.Err() != nil {
			return
		}
		e.noteListenResult(p, fmt.Errorf("endpoint: listen on %s: %w: does a member, or K3s's own etcd, listen there (%s)?", p.address, err, p.setting))
		if !poll.Sleep(ctx, 5*time.Second) {
			return
		}
	}
}

// noteListenResult notes whether a port does. The metric is 1 while all do.
func (e *Endpoint) noteListenResult(p *port, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	trouble := ""
	if err != nil {
		trouble = text.Clip(err.Error(), maxErrorText)
	}
	was := p.listenError.Swap(&trouble)
	switch {
	case err == nil:
		e.o.Log.Info("datastore endpoint listens", "listen", p.address)
	case was == nil || *was != trouble:
		e.o.Log.Error("datastore endpoint does not listen", "err", err)
	}
	listening := 1.0
	for _, p := range e.ports {
		if t := p.listenError.Load(); t == nil || *t != "" {
			listening = 0
		}
	}
	e.o.Metrics.listening.Set(listening)
}

func (e *Endpoint) serveDatastore(ctx context.Context, l net.Listener) error {
	s := newPassthroughServer(e.handleDatastoreRequest, grpc.WaitForHandlers(true), grpc.ConnectionTimeout(handshakeTimeout),
		grpc.Creds(&connLimiter{TransportCredentials: e.datastoreCredentials(), e: e}),
		grpc.MaxConcurrentStreams(maxStreams), grpc.MaxHeaderListSize(maxHeaders),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: pingAfter, Timeout: pingTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}))
	return e.runServer(ctx, func() error { return s.Serve(countedListener{l}) }, s.GracefulStop, s.Stop)
}

// newPassthroughServer returns a gRPC server that passes every request to one handler, undecoded.
func newPassthroughServer(handler grpc.StreamHandler, options ...grpc.ServerOption) *grpc.Server {
	return grpc.NewServer(append(options, grpc.UnknownServiceHandler(handler), grpc.ForceServerCodecV2(frameCodec{}),
		grpc.MaxRecvMsgSize(maxRequest), grpc.MaxSendMsgSize(maxResponse))...)
}

// runServer runs a server until the context ends: then watches end at once, and the rest
// within Grace. drain waits for the requests under way, and stop cuts them.
func (e *Endpoint) runServer(ctx context.Context, run func() error, drain, stop func()) error {
	done := make(chan error, 1)
	go func() { done <- run() }()
	select {
	case err := <-done:
		stop()
		return err
	case <-ctx.Done():
	}
	// Clients are told to go, and take nothing up here again.
	ended := make(chan struct{})
	go func() { drain(); close(ended) }()
	for _, v := range e.routedVoters() {
		v.endStreams()
	}
	select {
	case <-ended:
	case <-time.After(drainTimeout):
		stop()
		<-ended
	}
	<-done
	return nil
}

// logRefusal logs why a client was not let in: what is new, and at most one a second.
func (e *Endpoint) logRefusal(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	text := text.Clip(err.Error(), maxErrorText)
	if text == e.lastRefusal || time.Since(e.lastRefusalAt) < time.Second {
		return
	}
	e.lastRefusal, e.lastRefusalAt = text, time.Now()
	e.o.Log.Warn("client of the datastore endpoint refused", "err", text)
}

// requestCheck asks for a look now.
func (e *Endpoint) requestCheck() {
	select {
	case e.checkNow <- struct{}{}:
	default:
	}
}

// trackDraining keeps a voter that is being left, until it is gone.
func (e *Endpoint) trackDraining(v *voterConn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.draining = append(slices.DeleteFunc(e.draining, (*voterConn).isClosed), v)
}

// abortDraining ends whatever is left at the end.
func (e *Endpoint) abortDraining() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, v := range e.draining {
		v.abortRequests()
	}
}

// routedVoters are the voters of the route.
func (e *Endpoint) routedVoters() (out []*voterConn) {
	r := e.route.Load()
	for _, v := range []*voterConn{r.reads, r.writes} {
		if v != nil && !slices.Contains(out, v) {
			out = append(out, v)
		}
	}
	return out
}

// Facts are where requests are led, for the host's report.
func (e *Endpoint) Facts() *fitness.EndpointFacts {
	r := e.route.Load()
	f := &fitness.EndpointFacts{Clients: int(e.clients.Load())}
	f.Handshake, f.FormerCA = e.offers.report()
	if r.reads != nil {
		f.Reads, f.Writes = etcd.ID(r.reads.id), etcd.ID(r.writes.id)
	} else if r.err != nil {
		f.Error = r.err.Error()
	}
	for _, p := range e.ports {
		if t := p.listenError.Load(); t != nil && *t != "" {
			f.Error = *t
		}
	}
	e.mu.Lock()
	e.draining = slices.DeleteFunc(e.draining, (*voterConn).isClosed)
	on := append(e.routedVoters(), e.draining...)
	e.mu.Unlock()
	for _, v := range on {
		f.On = append(f.On, etcd.ID(v.id))
	}
	slices.Sort(f.On)
	f.On = slices.Compact(f.On)
	return f
}

// Config is the section "endpoint" of the settings file. It is empty by default, because only the
// owner may open a port that leads into etcd.
type Config struct {
	// Listen is where clients of this host find the datastore, such as
	// 127.0.0.1:2379. It has to be a loopback address, and nothing else may have
	// it: a member that listens on 127.0.0.1 or on all addresses, or K3s's own etcd.
	// Empty: there is no local endpoint.
	Listen string `yaml:"listen"`
	// ClientPort is the port on this host's own address for the clients of suffrage client add, also
	// from other machines. 0: none.
	ClientPort int `yaml:"client_port"`
	// Kubernetes is where clients of this host find a Kubernetes API server, such as
	// 127.0.0.1:16443. K3s itself uses 127.0.0.1:6444. Empty: nowhere.
	Kubernetes string `yaml:"kubernetes"`
}

// Validate gives a config.Problem per key.
func (c Config) Validate() error {
	var errs []error
	for _, l := range []struct{ key, at, example string }{{"listen", c.Listen, "127.0.0.1:2379"}, {"kubernetes", c.Kubernetes, "127.0.0.1:16443"}} {
		if at, err := netip.ParseAddrPort(l.at); l.at != "" && (err != nil || !at.Addr().IsLoopback() || at.Port() == 0) {
			errs = append(errs, config.Problem{Key: l.key, Found: strconv.Quote(l.at), Allowed: "a loopback address and a port, such as " + l.example + ", or nothing for no endpoint"})
		}
	}
	if c.ClientPort != 0 && (c.ClientPort < 1024 || c.ClientPort > 65535) { // the agent is not root
		errs = append(errs, config.Problem{Key: "client_port", Found: strconv.Itoa(c.ClientPort), Allowed: "1024 to 65535, such as 2479, or 0 for none"})
	}
	return errors.Join(errs...)
}
