package move

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
)

// Direction is the name of the command.
type Direction string

// Adopt moves K3s's data to Suffrage's etcd. Release moves them to K3s's embedded etcd.
const (
	Adopt   Direction = "adopt"
	Release Direction = "release"
)

// Command is what the owner types.
func (d Direction) Command() advice.Command { return advice.Sudo("suffrage cluster %s", d) }

// UndoCommand is the command that undoes the move.
func (d Direction) UndoCommand() advice.Command { return advice.Sudo("suffrage cluster %s --undo", d) }

// CheckQuota refuses a database that would fill more than four fifths of a new voter's quota.
func (d Direction) CheckQuota(host string, size, quota int64) error {
	if size <= quota/5*4 {
		return nil
	}
	raise := "member.quota"
	if d == Release {
		raise = "quota-backend-bytes in K3s's etcd-arg"
	}
	return advice.Errorf("the data have %d MiB, and the new etcd on %s would be full at %d MiB\n  → Raise %s, or run: %s",
		size>>20, host, quota>>20, raise, advice.Sudo("suffrage db defrag"))
}

// Store is where a K3s server keeps its data.
type Store string

// The stores that a move knows.
const (
	Embedded Store = "embedded etcd"
	SQLite   Store = "SQLite"
	Endpoint Store = "Suffrage's etcd"
)

// Facts are what a host finds out about itself before a move.
type Facts struct {
	Host      string    `json:"host"`
	Direction Direction `json:"direction"`
	Software  string    `json:"software"`
	// Cluster names its K3s cluster. It is empty without K3s.
	Cluster string `json:"cluster,omitempty"`
	// Store is empty unless it runs a K3s server.
	Store Store `json:"store,omitempty"`
	// Addresses are those that a server may advertise. APIServers are the addresses of all API servers.
	Addresses  []string `json:"addresses,omitempty"`
	APIServers []string `json:"api_servers,omitempty"`
	// Members are the hosts of the present etcd's members. Only a voter has them.
	Members []string `json:"members,omitempty"`
	// Peer is its peer URL in the new etcd.
	Peer string `json:"peer"`
	// Size is that of its databases, and Quota that of its member of the new etcd, in bytes.
	Size  int64 `json:"size"`
	Quota int64 `json:"quota"`
	// KeepElectionTimeout: the settings would give its member of the new etcd a shorter election timeout than K3s's has.
	KeepElectionTimeout bool `json:"keep_election_timeout,omitempty"`
}

// Votes reports whether the host has a vote in the present etcd.
func (f Facts) Votes() bool { return len(f.Members) > 0 }

// Plan is a move that all hosts can do.
type Plan struct {
	ID        string    `json:"id"`
	Direction Direction `json:"direction"`
	// From is where K3s has its data now.
	From Store `json:"from"`
	// Hosts are all hosts. Servers run K3s's server, and Voters the present etcd.
	Hosts   []string `json:"hosts"`
	Servers []string `json:"servers"`
	Voters  []string `json:"voters"`
	// Peers are the peer URLs of the new etcd's voters, by host.
	Peers map[string]string `json:"peers"`
	// Size is that of the largest host's databases, in bytes.
	Size int64 `json:"size"`
	// KeepElectionTimeout: the move makes K3s's election timeout a shared setting.
	KeepElectionTimeout bool `json:"keep_election_timeout,omitempty"`
}

// NewPlan returns the plan for all hosts of a fleet, or why they cannot move.
func NewPlan(d Direction, coordinator string, hosts []Facts) (*Plan, error) {
	var id [4]byte
	rand.Read(id[:]) // never fails
	p := &Plan{ID: hex.EncodeToString(id[:]), Direction: d, Peers: map[string]string{}}
	var first Facts // server
	var addresses []string
	for _, h := range hosts {
		p.Hosts, p.Size = append(p.Hosts, h.Host), max(p.Size, h.Size)
		p.KeepElectionTimeout = p.KeepElectionTimeout || h.KeepElectionTimeout
		if h.Store != "" {
			if p.Servers = append(p.Servers, h.Host); first.Store == "" {
				first = h
			}
			addresses = append(addresses, h.Addresses...)
		}
		if h.Votes() {
			p.Voters = append(p.Voters, h.Host)
		}
		if d == Adopt && h.Votes() || d == Release && h.Store != "" {
			p.Peers[h.Host] = h.Peer
		}
	}
	if p.From = first.Store; p.From == "" {
		return nil, advice.Errorf("no host of the fleet runs a K3s server\n  → Let each server join: %s", advice.Sudo("suffrage host invite"))
	}
	for _, h := range hosts {
		if err := p.checkHost(h, first, addresses); err != nil {
			return nil, err
		}
	}
	switch {
	case len(p.Voters) == 0:
		return nil, advice.Errorf("no host of the fleet has a vote\n  → %s", advice.Sudo("suffrage status"))
	case p.From == SQLite && len(p.Servers) > 1:
		return nil, fmt.Errorf("%s each have their own SQLite, and only one K3s can move", strings.Join(p.Servers, ", "))
	case d == Release && len(p.Servers)%2 == 0:
		return nil, fmt.Errorf("every K3s server would get a vote, and there are %d\n  → Add or remove one server", len(p.Servers))
	case d == Release && !slices.Contains(p.Servers, coordinator):
		return nil, advice.Errorf("%s has the certificate authority, and is no K3s server\n  → Run %s",
			coordinator, advice.Sudo("suffrage authority take").On(first.Host))
	}
	return p, nil
}

// checkHost compares a host with the first server. addresses are those of all servers.
func (p *Plan) checkHost(h, first Facts, addresses []string) error {
	switch {
	case h.Direction != p.Direction:
		return advice.Errorf("%s runs cluster %s\n  → Stop that, and run there: %s", h.Host, h.Direction, p.Direction.Command())
	case h.Software != first.Software:
		return fmt.Errorf("%s has Suffrage %s, and %s has %s\n  → Install one version on all hosts", h.Host, h.Software, first.Host, first.Software)
	case h.Cluster != "" && h.Cluster != first.Cluster:
		return fmt.Errorf("K3s on %s belongs to another cluster than on %s", h.Host, first.Host)
	case h.Store != "" && h.Store != p.From:
		return fmt.Errorf("K3s uses %s on %s, and %s on %s", h.Store, h.Host, p.From, first.Host)
	case h.Votes() && !slices.Equal(slices.Sorted(slices.Values(h.Members)), slices.Sorted(slices.Values(p.Voters))):
		return advice.Errorf("etcd on %s has members on %s, but its data are on %s\n  → %s",
			h.Host, strings.Join(h.Members, ", "), strings.Join(p.Voters, ", "), advice.Sudo("suffrage status"))
	}
	for _, at := range h.APIServers {
		if !slices.Contains(addresses, at) {
			return advice.Errorf("the K3s server at %s is not in the fleet, so nobody would stop it\n  → Let it join: %s",
				at, advice.Sudo("suffrage host invite"))
		}
	}
	if p.Peers[h.Host] == "" || p.From == SQLite { // most of that file may be history, which is not copied
		return nil
	}
	return p.Direction.CheckQuota(h.Host, p.Size, h.Quota)
}

// Pause is how long the API is expected to be away. Most of it is the start of K3s. The data are copied,
// sent and verified several times.
func (p *Plan) Pause() time.Duration {
	const bytesPerSecond = 10 << 20
	return (40*time.Second + time.Duration(p.Size/bytesPerSecond)*time.Second).Round(10 * time.Second)
}

// Phrase is what the owner types to confirm the plan.
func (p *Plan) Phrase() string {
	return string(p.Direction) + " K3s on " + strings.Join(p.Servers, ",")
}
