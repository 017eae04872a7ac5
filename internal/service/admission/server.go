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

// Agents is the CA's client for the agents of the fleet's hosts.
type Agents interface {
	// List returns the host's signed list if its number is above after, and otherwise nil.
	List(ctx context.Context, host string, after uint64) ([]byte, error)
	// SendList gives the host a signed list.
	SendList(ctx context.Context, host string, text []byte) error
	// Root asks for the public half of the host's root key.
	Root(ctx context.Context, host string) (identity.Root, error)
	// Close ends the connections.
	Close()
}

// Server is the running CA. It has a folder of its own, which no other service can read.
type Server struct {
	dir             string
	authority       *identity.Authority
	ca              []byte // ca.crt; it has two CAs while one replaces the other
	source          identity.Source
	agents          Agents                          // the client that shows the key of authority
	clients         map[identity.Fingerprint]Agents // all open clients, by their key; two during a replacement
	newClient       func(*identity.Key) Agents
	probePort       func(ctx context.Context, host string, at netip.AddrPort, ca *identity.Authority) etcdProbe
	probeRevocation func(ctx context.Context, at netip.AddrPort, ca *identity.Authority, key identity.Fingerprint) (bool, error)
	newRegister     func(own *identity.Authority, l *identity.List) Register
	etcdAt          map[netip.Addr]netip.AddrPort
	kubernetes      Kubernetes // nil unless K3s runs the fleet's etcd
	validity        time.Duration
	software, etcd  string
	log             *slog.Logger
	limiter         rateLimiter
	roster          atomic.Pointer[identity.Roster] // the hosts that the client of the agents can reach
	tlsConfig       atomic.Pointer[tls.Config]      // shows the key of authority
	published       atomic.Pointer[identity.List]   // the same as list, for readers that must not wait for mu
	stop            context.CancelCauseFunc         // ends Run

	mu    sync.Mutex // held while the list, the store or the authority changes
	list  *identity.List
	store Store
	// withdrawn is the successor that postponeMove has withdrawn. It may have unpacked its copy already.
	withdrawn string
}

// Options are what New needs.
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
	// Validity is how long the certificates that it signs are valid. 0 means identity.DefaultValidity.
	Validity time.Duration
	// Software is this program's version, and Etcd that of its etcd.
	Software, Etcd string
	Log            *slog.Logger
}

// ListIn returns the paths of the last signed list and of ca.crt in the CA's folder.
func ListIn(dir string) identity.Source {
	return identity.Source{List: filepath.Join(dir, "hosts.signed"), Authority: filepath.Join(dir, "ca.crt")}
}

// New loads the CA's key, the list and the invitations from o.Dir. The Server does nothing before Run.
func New(o Options) (*Server, error) {
	authority, err := identity.LoadAuthority(o.Dir)
	if err != nil {
		return nil, err
	}
	s := &Server{
		dir:         o.Dir,
		source:      ListIn(o.Dir),
		newRegister: o.Register,
		etcdAt:      o.EtcdAt,
		kubernetes:  o.Kubernetes,
		validity:    cmp.Or(o.Validity, identity.DefaultValidity),
		software:    o.Software,
		etcd:        o.Etcd,
		log:         o.Log,
		stop:        func(error) {},
	}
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

// useAuthority makes a the CA that signs. The Server shows its key to hosts and to agents from now on.
func (s *Server) useAuthority(a *identity.Authority) {
	s.authority, s.agents = a, s.agentsWithKey(a.Key())
	s.tlsConfig.Store(identity.JoinServerTLS(a.Key()))
	s.closeClients(a.Key().Fingerprint())
}

// agentsWithKey returns the client of the agents that shows this key, and creates it at the first call. An
// agent limits the connections from each host, so a new client for each poll would soon lock the CA's host
// out.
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

// List returns the newest signed list. It never waits for a running change.
func (s *Server) List() *identity.List { return s.published.Load() }

// Fingerprint returns the fingerprint of the CA's key.
func (s *Server) Fingerprint() identity.Fingerprint {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.authority.Key().Fingerprint()
}

// setList makes l the current host list in memory. It neither stores nor sends it.
func (s *Server) setList(l *identity.List) {
	s.list = l
	s.published.Store(l)
	s.roster.Store(l.Roster())
}

// InvitationsFile is the file in the CA's folder that has the Store. The first invitation creates it.
const InvitationsFile = "invitations.json"

// storeFile returns the path of InvitationsFile.
func (s *Server) storeFile() string { return filepath.Join(s.dir, InvitationsFile) }

// loadStore reads the invitations and the asking hosts from InvitationsFile. A missing file is an empty
// Store.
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

// saveStore writes the invitations and the asking hosts durably to InvitationsFile.
func (s *Server) saveStore() error {
	text, err := json.Marshal(s.store)
	if err == nil {
		err = durable.WriteFile(s.storeFile(), text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("admission: save the invitations: %w", err)
	}
	return nil
}
