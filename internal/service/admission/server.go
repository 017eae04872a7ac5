package admission

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
)

// Agents are those of the fleet's hosts.
type Agents interface {
	// List gives a signed list whose number is above after, or nil.
	List(ctx context.Context, host string, after uint64) ([]byte, error)
	SendList(ctx context.Context, host string, text []byte) error
	// Root asks for the public half of the host's root key.
	Root(ctx context.Context, host string) (identity.Root, error)
	// Close ends the connections.
	Close()
}

// Server is the fleet's authority at work. It has a folder of its own, which no other process can read.
type Server struct {
	dir             string
	authority       *identity.Authority
	ca              []byte // ca.crt; it has two authorities while one replaces the other
	source          identity.Source
	agents          Agents // with the key of authority
	clients         map[identity.Fingerprint]Agents
	newClient       func(*identity.Key) Agents
	probePort       func(ctx context.Context, host string, at netip.AddrPort, ca *identity.Authority) etcdProbe
	probeRevocation func(ctx context.Context, at netip.AddrPort, ca *identity.Authority, key identity.Fingerprint) (bool, error)
	newRegister     func(own *identity.Authority, l *identity.List) Register
	etcdAt          map[netip.Addr]netip.AddrPort
	kubernetes      Kubernetes // nil: K3s does not run the fleet's etcd
	validity        time.Duration
	software, etcd  string
	log             *slog.Logger
	limiter         rateLimiter
	roster          atomic.Pointer[identity.Roster] // of list, for the client of the agents
	tlsConfig       atomic.Pointer[tls.Config]      // with the authority's key
	published       atomic.Pointer[identity.List]   // list, for those who must not wait for mu
	stop            context.CancelCauseFunc         // ends Run

	mu    sync.Mutex // held while the list, the store or the authority changes
	list  *identity.List
	store Store
	// withdrawn is the successor that postponeMove has withdrawn. It may have unpacked its copy already.
	withdrawn string
}

// Options are what a Server is made of.
type Options struct {
	// Dir has ca.key, ca.crt, the signed list, and the invitations.
	Dir string
	// Agents makes the client of the agents. It has the authority's key, and looks up hosts in the roster
	// that the function gives.
	Agents func(key *identity.Key, roster func() *identity.Roster) Agents
	// Register makes the client of the fleet's datastore.
	Register func(own *identity.Authority, l *identity.List) Register
	// EtcdAt is where a host's etcd serves clients, if that is not the usual port.
	EtcdAt map[netip.Addr]netip.AddrPort
	// Kubernetes is nil unless K3s runs the fleet's etcd.
	Kubernetes Kubernetes
	// Validity is how long the certificates that it signs are good; 0 is identity.DefaultValidity.
	Validity time.Duration
	// Software is this program's version, and Etcd that of its etcd.
	Software, Etcd string
	Log            *slog.Logger
}

// ListIn is where the authority keeps the list that it signed last.
func ListIn(dir string) identity.Source {
	return identity.Source{List: filepath.Join(dir, "hosts.signed"), Authority: filepath.Join(dir, "ca.crt")}
}

// New reads the authority's folder.
func New(o Options) (*Server, error) {
	authority, err := identity.LoadAuthority(o.Dir)
	if err != nil {
		return nil, err
	}
	s := &Server{dir: o.Dir, source: ListIn(o.Dir), newRegister: o.Register, etcdAt: o.EtcdAt, kubernetes: o.Kubernetes,
		validity: cmp.Or(o.Validity, identity.DefaultValidity), software: o.Software, etcd: o.Etcd, log: o.Log, stop: func(error) {}}
	if s.ca, err = os.ReadFile(s.source.Authority); err != nil {
		return nil, err
	}
	l, err := s.source.LoadList()
	if err != nil {
		return nil, err
	}
	s.setList(l)
	if err := s.loadStore(); err != nil {
		return nil, err
	}
	s.clients = map[identity.Fingerprint]Agents{}
	s.newClient = func(key *identity.Key) Agents { return o.Agents(key, s.roster.Load) }
	s.probePort, s.probeRevocation = probeEtcdPort, refusesSerialOf
	s.useAuthority(authority)
	return s, nil
}

// useAuthority has an authority sign, and show its key.
func (s *Server) useAuthority(a *identity.Authority) {
	s.authority, s.agents = a, s.agentsWithKey(a.Key())
	s.tlsConfig.Store(identity.JoinServerTLS(a.Key()))
	s.closeClients(a.Key().Fingerprint())
}

// agentsWithKey returns the one client with this key. An agent limits the connections from each host, so a new client
// for each poll would soon lock the CA's host out.
func (s *Server) agentsWithKey(key *identity.Key) Agents {
	if s.clients[key.Fingerprint()] == nil {
		s.clients[key.Fingerprint()] = s.newClient(key)
	}
	return s.clients[key.Fingerprint()]
}

// closeClients closes all clients of the agents, except those with these keys.
func (s *Server) closeClients(except ...identity.Fingerprint) {
	for key, client := range s.clients {
		if !slices.Contains(except, key) {
			client.Close()
			delete(s.clients, key)
		}
	}
}

// List is the list that was signed last.
func (s *Server) List() *identity.List { return s.published.Load() }

// Fingerprint is that of the fleet's key.
func (s *Server) Fingerprint() identity.Fingerprint {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.authority.Key().Fingerprint()
}

func (s *Server) setList(l *identity.List) {
	s.list = l
	s.published.Store(l)
	s.roster.Store(l.Roster())
}

// InvitationsFile is in the authority's folder from its first invitation on.
const InvitationsFile = "invitations.json"

func (s *Server) storeFile() string { return filepath.Join(s.dir, InvitationsFile) }

func (s *Server) loadStore() error {
	text, err := os.ReadFile(s.storeFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(text, &s.store)
	}
	if err != nil {
		return fmt.Errorf("admission: read the invitations: %s: %w: move the file away; then invite hosts again", s.storeFile(), err)
	}
	return nil
}

func (s *Server) saveStore() error {
	text, err := json.Marshal(s.store)
	if err == nil {
		err = durable.WriteFile(s.storeFile(), text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("admission: keep the invitations: %w", err)
	}
	return nil
}
