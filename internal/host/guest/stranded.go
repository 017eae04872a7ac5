package guest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
)

// serverCache is where K3s's agent remembers the servers (pkg/agent/loadbalancer). It reads the file only at its start,
// and only if ServerURL is the server in its settings. An agent is stranded if none of these servers answers, while
// another host of the fleet does.
type serverCache struct {
	ServerURL       string
	ServerAddresses []string
}

func (k K3s) serverCacheFile() string {
	return k.path(k.Paths.DataDir, "agent", "etc", "k3s-agent-load-balancer.json")
}

// readServerCache ignores a missing or damaged file, as K3s does.
func (k K3s) readServerCache() (c serverCache) {
	if text, err := os.ReadFile(k.serverCacheFile()); err != nil || json.Unmarshal(text, &c) != nil {
		return serverCache{}
	}
	return c
}

// urls returns the servers that the agent tries. The one in its settings comes last.
func (c serverCache) urls() (all []string) {
	for _, address := range c.ServerAddresses {
		all = append(all, "https://"+address)
	}
	return append(all, c.ServerURL)
}

// readBalancedServer returns the server in the agent's settings. It returns "" if the agent's load balancer is off,
// because K3s then ignores the cache.
func (k K3s) readBalancedServer(ctx context.Context) (string, error) {
	const switchedOff = "disable-apiserver-lb"
	var file map[string][]string
	text, renderErr := k.RenderAgentFile(ctx)
	owner, _, computeErr := k.computeAgent(ctx)
	command, commandErr := k.Agent.Command()
	if err := cmp.Or(renderErr, computeErr, commandErr, yaml.Unmarshal(text, &file)); err != nil {
		return "", err
	}
	s := k3sconfig.Settings{}
	for _, flag := range []string{"server", switchedOff} {
		for _, value := range file[flag] {
			s[flag] = append(s[flag], k3sconfig.Setting{Value: value})
		}
	}
	s.Add(command)
	if isOff, err := s.On(switchedOff); isOff || err != nil {
		return "", err
	}
	return cmp.Or(s.Last("server").Value, owner.Last("server").Text), nil
}

// SeedServerCache gives K3s's agent a server that answers, if its next start would be stranded. That also works with a
// server on its command line, which no setting overrides. It returns the URLs that it has added.
//
// After a power cut no server answers yet, and a host that a swap has fenced has never learnt any. So that host gets all
// the other voters then. K3s tries one after the other, until a connection succeeds.
func (k K3s) SeedServerCache(ctx context.Context, f Facts) ([]string, error) {
	server, err := k.readBalancedServer(ctx)
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(server)
	if err != nil || u.Scheme != "https" { // K3s reports a wrong one
		return nil, nil
	}
	cache := k.readServerCache()
	if server = "https://" + net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")); cache.ServerURL != server {
		cache = serverCache{ServerURL: server}
	}

	var added []string
	switch s := k.searchServers(ctx, cache, f); {
	case s.found != "":
		added, cache.ServerAddresses = []string{s.found}, nil // K3s learns the others from that one
	case len(s.silentVoters) > 0 && k.Role() == additions.Undecided: // a standby's record of the voters may be old
		added = s.silentVoters
	default:
		return nil, nil
	}
	for _, server := range added {
		cache.ServerAddresses = append(cache.ServerAddresses, strings.TrimPrefix(server, "https://"))
	}
	text, err := json.Marshal(cache)
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(k.serverCacheFile()), 0o700)); err != nil {
		return nil, err
	}
	return added, durable.WriteFile(k.serverCacheFile(), text, 0o644)
}

// FindMissedServer returns the URL of a server that answers if the running agent of K3s is stranded, or "". isSettled is
// false while that agent has yet to start, or knows no server that answers.
func (k K3s) FindMissedServer(ctx context.Context, f Facts) (missed string, isSettled bool) {
	if k.isServer() { // a fenced host runs the agent after a boot, even if it still votes
		return "", true
	}
	cache := k.readServerCache()
	if cache.ServerURL == "" || !k.Agent.Running {
		return "", false
	}
	server, _ := k.readBalancedServer(ctx) // its start logs the error
	first := cache.urls()[0]
	if server == "" || k.checkCluster(ctx, f, first) == nil && f.CheckAPI(ctx, first) == nil { // the usual case asks one server
		return "", true
	}
	s := k.searchServers(ctx, cache, f)
	return s.found, s.knowsServer
}

// serverSearch is the result of a search for a server of the agent's own cluster.
type serverSearch struct {
	// knowsServer says that one in the cache answers. Otherwise found is another one that does, or "".
	knowsServer bool
	found       string
	// silentVoters are the last known voters that the cache lacks, if no server answers. None is seen to run another cluster.
	silentVoters []string
}

// searchServers counts only a server with an API server, because a removed one still offers its CA.
func (k K3s) searchServers(ctx context.Context, cache serverCache, f Facts) (s serverSearch) {
	var foreign sync.Map
	serves := func(checkCA func(context.Context, Facts, string) error) func(context.Context, string) error {
		return func(ctx context.Context, server string) error {
			if err := checkCA(ctx, f, server); err != nil {
				foreign.Store(server, errors.Is(err, errOtherCluster))
				return err
			}
			return f.CheckAPI(ctx, server)
		}
	}

	known := cache.urls()
	if s.knowsServer = findFirst(ctx, known, serves(k.checkCluster)) != ""; s.knowsServer {
		return s
	}
	in, err := k.Server.ReadAdditions(k.Paths.ConfigDir)
	if err != nil { // Update reports that
		return s
	}
	fleet := additions.Fleet{Port: k.findPort(in)}
	others := k.listOthers(in.Record.Voters)
	// The server in the settings may be a load balancer with a port of its own.
	u, err := url.Parse(known[0])
	if err == nil && (len(known) > 1 || names(ctx, known[0], slices.Concat(others, in.Record.Former, []string{k.Address.String()}))) {
		fleet.Port = u.Port()
	}
	unknown := slices.DeleteFunc(listURLs(fleet, others), func(server string) bool { return slices.Contains(known, server) })
	if s.found = findFirst(ctx, unknown, serves(k.checkFoundServer)); s.found != "" {
		return s
	}

	s.silentVoters = slices.DeleteFunc(listURLs(fleet, in.Record.Voters), func(server string) bool {
		isForeign, _ := foreign.Load(server)
		return isForeign == true || slices.Contains(known, server)
	})
	return s
}

var errOtherCluster = errors.New("serves another cluster")

// checkCluster returns nil if a server answers with the CA that the agent knows. A reinstalled host has another one.
func (k K3s) checkCluster(ctx context.Context, f Facts, server string) error {
	own, _ := os.ReadFile(k.path(k.Paths.DataDir, "agent", "server-ca.crt")) // an agent without one has no cluster yet
	ca, err := f.FetchCA(ctx, server)
	if err == nil && !bytes.Contains(ca, bytes.TrimSpace(own)) {
		return fmt.Errorf("%s %w", server, errOtherCluster)
	}
	return err
}

// checkFoundServer is checkCluster for a server that the owner has not named. A reinstalled K3s knows no CA, so Suffrage
// sends it only to the fleet's cluster.
func (k K3s) checkFoundServer(ctx context.Context, f Facts, server string) error {
	if k.FleetCA == nil || k.exists(k.Paths.DataDir, "agent", "server-ca.crt") {
		return k.checkCluster(ctx, f, server)
	}
	ca, err := f.FetchCA(ctx, server)
	if err == nil && IsOtherCluster(k.FleetCA(), ca) {
		return fmt.Errorf("%s %w", server, errOtherCluster)
	}
	return err
}

// IsOtherCluster reports whether the fleet's CAs are known, and none of them is in ca. A rotation keeps the old root.
func IsOtherCluster(fleetCA, ca []byte) bool {
	isKnown := false
	for block, rest := pem.Decode(fleetCA); block != nil; block, rest = pem.Decode(rest) {
		if bytes.Contains(ca, bytes.TrimSpace(pem.EncodeToMemory(block))) {
			return false
		}
		isKnown = true
	}
	return isKnown
}
