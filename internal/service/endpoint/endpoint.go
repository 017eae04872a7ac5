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
	// retryTimeout limits how long a request is retried. It is also how long the route stays while no voter
	// is healthy. It is two of K3s's election timeouts.
	retryTimeout = 10 * time.Second
	// drainTimeout is how long requests in flight may go on at a retired voter. etcd itself gives up on a
	// request after 5 s and two election timeouts.
	drainTimeout = 10 * time.Second

	checkInterval = time.Second
	minCheckPause = 100 * time.Millisecond
	retryPause    = 20 * time.Millisecond
	// handshakeTimeout is how long a new connection may take until it can carry requests. Clients are on
	// this host, so they need milliseconds. It is short, because a silent connection delays the shutdown,
	// and the requests in flight need all of drainTimeout.
	handshakeTimeout = 2 * time.Second
	// checksToPreferLocal is how many checks in a row this host's own voter must pass before reads move to
	// it.
	checksToPreferLocal = 60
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

// Options are what New needs.
type Options struct {
	Config Config
	Host   string
	// Address is this host's address in the mesh. The voter at that address is the local one.
	Address netip.Addr
	// Etcd says how to connect to voters. Its endpoints are tried beside those that etcd lists.
	Etcd etcd.Config
	TLS  TLS
	// Socket already listens at Config.Listen, such as one that systemd holds across restarts. If it is
	// nil, the endpoint listens itself.
	Socket  net.Listener
	Metrics *Metrics
	Log     *slog.Logger
}

// Endpoint forwards the requests of clients to healthy voters.
type Endpoint struct {
	o        Options
	route    atomic.Pointer[route]
	checkNow chan struct{} // asks the router for a check at once
	clients  atomic.Int64  // open connections, on all ports
	ports    []*port
	grants   *grants
	offers   certificateOffers

	mu            sync.Mutex
	draining      []*voterConn // retired, and perhaps not closed yet
	lastRefusal   string       // the last refusal of a client that was logged
	lastRefusalAt time.Time
}

// New checks the options and returns an Endpoint. It does nothing before Run.
func New(o Options) (*Endpoint, error) {
	if err := errors.Join(o.Config.Validate(), o.Etcd.Validate()); err != nil {
		return nil, fmt.Errorf("endpoint: configuration: %w", err)
	}
	e := &Endpoint{o: o, checkNow: make(chan struct{}, 1), grants: newGrants()}
	if o.Config.Listen != "" {
		datastore := &port{setting: "endpoint.listen", address: o.Config.Listen, socket: o.Socket, serve: e.serveDatastore}
		e.ports = append(e.ports, datastore)
	}
	if o.Config.ClientPort != 0 {
		clients := &port{setting: "endpoint.client_port", address: e.clientAddress(), serve: e.serveClients}
		e.ports = append(e.ports, clients)
	}
	e.route.Store(&route{replaced: make(chan struct{})})
	return e, nil
}

// Run serves all ports until the context ends. If another program has an address, Run logs that and
// retries. It does not fail, because the rest of the agent works without the endpoint.
func (e *Endpoint) Run(ctx context.Context) error {
	var all sync.WaitGroup
	routing, stop := context.WithCancel(context.WithoutCancel(ctx))
	r := &router{Endpoint: e}
	all.Go(func() { r.run(routing) })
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
	socket           net.Listener // nil if the endpoint listens itself
	serve            func(context.Context, net.Listener) error
	listenError      atomic.Pointer[string] // why it does not listen; empty while it does, nil before the first attempt
}

// keepListening serves one port until the context ends. If it cannot listen, or its server fails, it
// retries every five seconds.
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
		e.noteListenResult(p, fmt.Errorf("endpoint: listen on %s: %w: does a member, or K3s's own etcd, listen there (%s)?",
			p.address, err, p.setting))
		if !poll.Sleep(ctx, 5*time.Second) {
			return
		}
	}
}

// noteListenResult records that a port listens, or the error why it does not. It logs a repeated error only
// once. It sets the metric to 1 while all ports listen.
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

// serveDatastore serves gRPC to this host's own clients, such as the API server, until the context ends.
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

// runServer calls run, and shuts that server down when the context ends. Watches then end at once, and
// other requests have drainTimeout to finish. drain must wait for the requests in flight, and stop must
// abort them.
func (e *Endpoint) runServer(ctx context.Context, run func() error, drain, stop func()) error {
	done := make(chan error, 1)
	go func() { done <- run() }()
	select {
	case err := <-done:
		stop()
		return err
	case <-ctx.Done():
	}
	// drain tells the clients to disconnect, so they do not resume their watches here.
	ended := make(chan struct{})
	go func() {
		drain()
		close(ended)
	}()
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

// logRefusal logs why a client was refused. It skips a reason that it has just logged, and logs at most
// once a second.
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

// requestCheck asks the router to check the voters now. It does not wait.
func (e *Endpoint) requestCheck() {
	select {
	case e.checkNow <- struct{}{}:
	default:
	}
}

// trackDraining remembers a retired voter until its connection is closed, so that Facts can report it and
// Run can abort its requests.
func (e *Endpoint) trackDraining(v *voterConn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.draining = append(slices.DeleteFunc(e.draining, (*voterConn).isClosed), v)
}

// abortDraining aborts the requests that are still in flight at retired voters.
func (e *Endpoint) abortDraining() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, v := range e.draining {
		v.abortRequests()
	}
}

// routedVoters returns the voters that get the reads and the writes now: none, one or two.
func (e *Endpoint) routedVoters() (out []*voterConn) {
	r := e.route.Load()
	for _, v := range []*voterConn{r.reads, r.writes} {
		if v != nil && !slices.Contains(out, v) {
			out = append(out, v)
		}
	}
	return out
}

// Facts returns the endpoint's state for the host's report: where requests go, and what is wrong.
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

// Validate returns a config.Problem for each key with a wrong value.
func (c Config) Validate() error {
	var errs []error
	checkLoopback := func(key, address, example string) {
		if address == "" {
			return
		}
		if at, err := netip.ParseAddrPort(address); err != nil || !at.Addr().IsLoopback() || at.Port() == 0 {
			errs = append(errs, config.Problem{Key: key, Found: strconv.Quote(address),
				Allowed: "a loopback address and a port, such as " + example + ", or nothing for no endpoint"})
		}
	}
	checkLoopback("listen", c.Listen, "127.0.0.1:2379")
	checkLoopback("kubernetes", c.Kubernetes, "127.0.0.1:16443")
	if c.ClientPort != 0 && (c.ClientPort < 1024 || c.ClientPort > 65535) { // the agent is not root
		errs = append(errs, config.Problem{Key: "client_port", Found: strconv.Itoa(c.ClientPort),
			Allowed: "1024 to 65535, such as 2479, or 0 for none"})
	}
	return errors.Join(errs...)
}
