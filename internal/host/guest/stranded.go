package guest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/durable"
	"suffrage/internal/rules/additions"
	"suffrage/membership/host"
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

// SeedServerCache gives K3s's agent a server that answers, if its next start would be stranded. That also works with a
// server on its command line, which no setting overrides. It returns the URL that it has written, or "".
func (k K3s) SeedServerCache(ctx context.Context, f Facts) (string, error) {
	owner, ours, computeErr := k.computeAgent(ctx)
	command, commandErr := k.Agent.Command()
	if err := errors.Join(computeErr, commandErr); err != nil {
		return "", err
	}
	flags := host.Settings{}
	flags.Add(command)
	_, added := ours.Find("server")
	u, err := url.Parse(cmp.Or(flags.Last("server").Value, added, owner.Last("server").Text))
	if err != nil || u.Scheme != "https" { // K3s reports that
		return "", nil
	}
	cache := k.readServerCache()
	if server := "https://" + net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")); cache.ServerURL != server {
		cache = serverCache{ServerURL: server}
	}
	found := k.findUnknownServer(ctx, cache, f)
	if found == "" {
		return "", nil
	}
	cache.ServerAddresses = []string{strings.TrimPrefix(found, "https://")} // K3s learns the others from that one
	text, err := json.Marshal(cache)
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(k.serverCacheFile()), 0o700)); err != nil {
		return "", err
	}
	return found, durable.WriteFile(k.serverCacheFile(), text, 0o644)
}

// FindMissedServer returns the URL of a server that answers if the running agent of K3s is stranded, or "".
func (k K3s) FindMissedServer(ctx context.Context, f Facts) string {
	cache := k.readServerCache()
	if cache.ServerURL == "" || k.Role() != additions.Agent {
		return ""
	}
	if f.checkAnswers(ctx, cache.urls()[0]) == nil { // the usual case costs one request
		return ""
	}
	return k.findUnknownServer(ctx, cache, f)
}

// findUnknownServer looks for a server of the agent's own cluster, unless one in the cache answers.
func (k K3s) findUnknownServer(ctx context.Context, cache serverCache, f Facts) string {
	known := cache.urls()
	if findFirst(ctx, known, f.checkAnswers) != "" {
		return ""
	}
	in, err := k.Server.ReadAdditions(k.Paths.ConfigDir)
	if err != nil { // Update reports that
		return ""
	}
	fleet := additions.Fleet{Port: k.findPort(in)}
	others := k.listOthers(in.Record.Voters)
	// The server in the settings may be a load balancer with a port of its own.
	u, err := url.Parse(known[0])
	if err == nil && (len(known) > 1 || names(ctx, known[0], slices.Concat(others, in.Record.Former, []string{k.Address.String()}))) {
		fleet.Port = u.Port()
	}
	ownCA, _ := os.ReadFile(k.path(k.Paths.DataDir, "agent", "server-ca.crt")) // an agent without one has no cluster yet
	unknown := slices.DeleteFunc(listURLs(fleet, others), func(server string) bool { return slices.Contains(known, server) })
	return findFirst(ctx, unknown, func(ctx context.Context, server string) error {
		ca, err := f.FetchCA(ctx, server)
		if err != nil {
			return err
		}
		if !bytes.Contains(ca, bytes.TrimSpace(ownCA)) {
			return fmt.Errorf("%s serves another cluster", server)
		}
		return f.CheckAPI(ctx, server)
	})
}
