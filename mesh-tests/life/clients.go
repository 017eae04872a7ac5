package life

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"suffrage/internal/base/poll"
	"suffrage/mesh-tests/history"
)

const (
	// Each writer pauses for clientPause, and the watch on the voters for lookPause.
	clientPause, lookPause = time.Second, 250 * time.Millisecond
	callTimeout            = 4 * time.Second
	// maxGap is the longest time without a write that is no outage: ten election timeouts.
	maxGap = 30 * time.Second
)

// clients write through one connection for the whole life. One writes numbered keys, which prove that no step loses
// an earlier write. The others record a history, which is judged after each step.
type clients struct {
	etcd  *clientv3.Client
	hosts []*host

	acknowledged atomic.Int64
	// kept are the ranges of numbered keys that must exist. The last one is open.
	kept [][2]int64

	voters     atomic.Pointer[[]*host] // of the last member list
	tooFew     atomic.Pointer[string]  // set if most of them had no etcd at one moment
	recordings int
	recorder   *history.Clients
	endRecord  func() (history.History, history.Writes)
}

// startClients starts clients that take their certificates from any host that works.
func (l *life) startClients() {
	var turn atomic.Int64
	source := func() *host {
		for range l.hosts {
			if h := l.hosts[int(turn.Add(1))%len(l.hosts)]; h.usable() && h.Listens(peerPort) {
				return h
			}
		}
		if running := withEtcd(l.hosts); len(running) > 0 && l.setup.has(installer) { // K3s outlives its fleet
			return running[0]
		}
		return l.hosts[0]
	}
	c := &clients{etcd: l.connect(nil, l.tlsOf(source), clientURLs(l.hosts)), hosts: l.hosts, kept: [][2]int64{{1, math.MaxInt64}}}
	c.voters.Store(new([]*host))
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	repeat := func(pause time.Duration, do func(context.Context)) {
		all.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(pause) {
				call, done := context.WithTimeout(ctx, time.Second)
				do(call)
				done()
			}
		})
	}
	repeat(clientPause, c.writeNumber)
	repeat(2*lookPause, c.listVoters)
	repeat(lookPause, c.countRunning)
	l.clients = c
	c.record()
	l.t.Cleanup(func() {
		cancel()
		all.Wait()
		c.endRecord()
		c.etcd.Close()
	})
}

func numberedKey(n int64) string { return fmt.Sprintf("/life/numbered/%09d", n) }

func (c *clients) writeNumber(ctx context.Context) {
	if _, err := c.etcd.Put(ctx, numberedKey(c.acknowledged.Load()+1), ""); err == nil {
		c.acknowledged.Add(1)
	}
}

func (c *clients) listVoters(ctx context.Context) {
	list, err := c.etcd.MemberList(ctx)
	if err != nil {
		return
	}
	var voters []*host
	for _, m := range list.Members {
		i := slices.IndexFunc(c.hosts, func(h *host) bool { return strings.Contains(m.PeerURLs[0], "/"+h.Address()+":") })
		if i >= 0 && !m.IsLearner {
			voters = append(voters, c.hosts[i])
		}
	}
	c.voters.Store(&voters)
}

// countRunning sees a loss of the quorum that is too short to show in the writes.
func (c *clients) countRunning(context.Context) {
	voters := *c.voters.Load()
	stopped := slices.DeleteFunc(slices.Clone(voters), func(h *host) bool { return h.Listens(peerPort) })
	if len(voters) > 0 && len(voters)-len(stopped) <= len(voters)/2 {
		text := fmt.Sprintf("at %s the voters were %s, and etcd did not run on %s", time.Now().Format(time.TimeOnly), names(voters), names(stopped))
		c.tooFew.CompareAndSwap(nil, &text)
	}
}

// record begins a new history, with keys of its own.
func (c *clients) record() {
	c.recordings++
	c.tooFew.Store(nil)
	recorder := &history.Clients{Client: c.etcd, Prefix: fmt.Sprintf("/life/history/%d/", c.recordings), Pause: clientPause}
	ctx, cancel := context.WithCancel(context.Background())
	var h history.History
	var seen history.Writes
	var run sync.WaitGroup
	run.Go(func() { h, seen = recorder.Run(ctx) })
	c.recorder, c.endRecord = recorder, func() (history.History, history.Writes) {
		cancel()
		run.Wait()
		return h, seen
	}
}

// judge ends the history. It returns what shows a lost write, and what shows an outage.
func (c *clients) judge() (lost, outage error) {
	before := c.recorder.Acknowledged()
	stalled := within(maxGap, func() error {
		if c.recorder.Acknowledged() == before {
			return fmt.Errorf("no write succeeds for %s", maxGap)
		}
		return nil
	})
	h, seen := c.endRecord()
	if text := c.tooFew.Load(); text != nil {
		outage = errors.New(*text)
	} else if seen.Gap > maxGap {
		outage = fmt.Errorf("no write succeeded for %s", seen.Gap.Round(time.Second))
	}
	if stalled != nil {
		return errors.Join(history.Check(h), fmt.Errorf("the writes cannot be checked: %w", stalled)), outage
	}
	return errors.Join(history.Check(h), history.CheckReads(h), within(maxGap, c.checkNumbers)), outage
}

func (c *clients) checkNumbers() error {
	for _, span := range c.kept {
		first, last := span[0], min(span[1], c.acknowledged.Load())
		if last < first {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
		got, err := c.etcd.Get(ctx, numberedKey(first), clientv3.WithRange(numberedKey(last+1)), clientv3.WithCountOnly())
		if cancel(); err != nil {
			return fmt.Errorf("read the numbered keys: %w", err)
		}
		if want := last - first + 1; got.Count != want {
			return fmt.Errorf("%d of the acknowledged writes %d to %d are missing", want-got.Count, first, last)
		}
	}
	return nil
}

// allowLoss gives up the writes after the last one that the source of a restore has. The old cluster must be off.
func (c *clients) allowLoss(last int64) {
	for i := range c.kept {
		c.kept[i][1] = min(c.kept[i][1], last)
	}
	c.kept = append(c.kept, [2]int64{c.acknowledged.Load() + 2, math.MaxInt64}) // one answer may be on its way
}

const peerPort = 2380

// credentials returns where a host has etcd's CA, and a client's key pair.
func (l *life) credentials() (ca, pair string) {
	if l.setup.has(embedded) && !l.adopted.Load() {
		return k3sEtcdTLS + "server-ca.crt", k3sEtcdTLS + "client"
	}
	return "/etc/suffrage/ca.crt", "/etc/suffrage/host"
}

// tlsOf uses the present credentials of a host.
func (l *life) tlsOf(source func() *host) *tls.Config {
	return l.newTLS(func() []byte {
		ca, _ := l.credentials()
		return source().read(ca)
	}, func() (tls.Certificate, error) {
		_, pair := l.credentials()
		return source().keyPair(pair)
	})
}

func (h *host) keyPair(path string) (tls.Certificate, error) {
	return tls.X509KeyPair(h.read(path+".crt"), h.read(path+".key"))
}

// newTLS asks for the certificates at each handshake.
func (l *life) newTLS(ca func() []byte, pair func() (tls.Certificate, error)) *tls.Config {
	return &tls.Config{
		InsecureSkipVerify: true, // VerifyConnection does it
		VerifyConnection: func(s tls.ConnectionState) error {
			o := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: l.now()}
			o.Roots.AppendCertsFromPEM(ca())
			for _, c := range s.PeerCertificates[1:] {
				o.Intermediates.AddCert(c)
			}
			_, err := s.PeerCertificates[0].Verify(o)
			return err
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			p, err := pair()
			return &p, err
		},
	}
}

func clientURLs(hosts []*host) (urls []string) {
	for _, h := range hosts {
		urls = append(urls, "https://"+h.Address()+":2379")
	}
	return urls
}

// connect returns a client on a host, or with nil on the test's own machine.
func (l *life) connect(from *host, trust *tls.Config, urls []string) *clientv3.Client {
	retry := backoff.Config{BaseDelay: time.Second, Multiplier: 1, MaxDelay: time.Second}
	options := []grpc.DialOption{grpc.WithNoProxy(), grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: callTimeout})}
	if from != nil {
		options = append(options, grpc.WithContextDialer(from.Dial))
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: urls, TLS: trust, Logger: zap.NewNop(), DialOptions: options,
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: callTimeout})
	l.must(err)
	return client
}

// probe is the result of a read and a write on a new connection.
type probe struct {
	reads, writes bool
	cluster       uint64
}

// probe uses the network and the present certificates of a host.
func (l *life) probe(from *host, to ...*host) (p probe) {
	if len(to) == 0 {
		return p
	}
	owner := from
	if from.hasK3s && !from.Listens(peerPort) { // K3s's agents have no certificate for etcd
		owner = to[0]
	}
	trust := l.tlsOf(func() *host { return owner })
	client := l.connect(from, trust, clientURLs(to))
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	got, err := client.Get(ctx, "/life/probe")
	if err != nil {
		return p
	}
	_, err = client.Put(ctx, "/life/probe", "")
	return probe{true, err == nil, got.Header.ClusterId}
}

// writeAsAPIServer writes through a host's datastore endpoint, if it has one. Like an API server, the client reads
// its CA only when the host boots, and keeps its connection.
func (l *life) writeAsAPIServer(h *host) error {
	_, rest, found := strings.Cut(string(h.read(datastoreDropIn)), `datastore-cafile: "`)
	if !found {
		return nil
	}
	if h.apiServer == nil || h.apiServerBoot != h.Boots() {
		h.stopAPIServer()
		file, _, _ := strings.Cut(rest, `"`)
		ca := h.read(file)
		trust := l.newTLS(func() []byte { return ca }, func() (tls.Certificate, error) { return h.keyPair("/etc/suffrage/datastore") })
		h.apiServer, h.apiServerBoot = l.connect(h, trust, []string{"https://127.0.0.1:2379"}), h.Boots()
	}
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	if _, err := h.apiServer.Put(ctx, "/registry/life/"+h.Name(), ""); err != nil {
		return fmt.Errorf("the client of the datastore endpoint on %s cannot write: %w", h.Name(), err)
	}
	return nil
}

func (h *host) stopAPIServer() {
	if h.apiServer != nil {
		h.apiServer.Close()
		h.apiServer = nil
	}
}

// within tries until it succeeds, and returns the last error after the timeout.
func within(timeout time.Duration, try func() error) (last error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_ = poll.Until(ctx, time.Second, func() error { last = try(); return last })
	return last
}

func names(hosts []*host) string {
	var all []string
	for _, h := range hosts {
		all = append(all, h.Name())
	}
	return strings.Join(all, ", ")
}
