package guest

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"suffrage/internal/base/httpclient"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
)

const (
	// probeTimeout leaves time for a TLS connection and a request on a link of 600 ms.
	probeTimeout = 4 * time.Second
	// maxCA limits a server's CA certificates, in bytes.
	maxCA = 1 << 20
)

// FetchCA makes the first request of a joining K3s. An open port would prove nothing, because a K3s agent with the
// embedded registry listens there too.
func FetchCA(ctx context.Context, server string) ([]byte, error) {
	answer, err := get(ctx, server, "/cacerts")
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers with status %d", server, answer.StatusCode)
	}
	return io.ReadAll(io.LimitReader(answer.Body, maxCA))
}

// CheckAPI returns nil if a K3s server runs an API server. That usually refuses us, and without one K3s answers 503.
func CheckAPI(ctx context.Context, server string) error {
	answer, err := get(ctx, server, "/version")
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode >= http.StatusInternalServerError {
		return fmt.Errorf("%s answers with status %d", server, answer.StatusCode)
	}
	return nil
}

// get sends no secret, so it does not verify the server.
func get(ctx context.Context, server, path string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(server, "/")+path, nil)
	if err != nil {
		return nil, err
	}
	return httpclient.New(probeTimeout, httpclient.Options{TLS: &tls.Config{InsecureSkipVerify: true}, SingleUse: true}).Do(r)
}

// checkAnswers returns nil if a K3s server answers at a URL.
func (f Facts) checkAnswers(ctx context.Context, server string) error {
	_, err := f.FetchCA(ctx, server)
	return err
}

// findPort returns the port at which the servers accept new nodes. All of them use the same one.
func (k K3s) findPort(in additions.Inputs) string {
	ports := k3sconfig.Settings{}
	for _, flag := range []string{"supervisor-port", "https-listen-port"} {
		_, carried := in.Present.Find(flag)
		ports[flag] = []k3sconfig.Setting{{Value: cmp.Or(carried, in.Owner.Last(flag).Text)}}
	}
	_, present := in.Present.Find("server")
	// An agent has lost the carried port, so its server's URL tells. A load balancer may have a port of its own.
	hosts := k.listOthers(slices.Concat(in.Record.Voters, in.Record.Former))
	if u, err := url.Parse(present); err == nil && in.Role == additions.Agent && slices.Contains(hosts, u.Hostname()) {
		return cmp.Or(u.Port(), ports.Port(), k3sconfig.DefaultPort)
	}
	return cmp.Or(ports.Port(), k3sconfig.DefaultPort)
}

// probeServers asks only the servers whose answer can change the additions.
func (k K3s) probeServers(ctx context.Context, in *additions.Inputs, f Facts) {
	owner := in.Owner.Last("server")
	_, present := in.Present.Find("server")
	voters := in.Record.Voters
	if f.Voters != nil {
		voters = f.Voters
	}
	in.Fleet.Servers = map[string]additions.ServerState{}
	if !in.NeedsServer() {
		// A voter starts without its server, so only an override that may have to end delays a start.
		if owner.Text == "" || owner.Source >= additions.LateFile || f.IsStopped && present == "" {
			return
		}
		isVoter := names(ctx, owner.Text, append([]string{k.Address.String()}, voters...))
		if isVoter && present == "" {
			return
		}
		if !isVoter && names(ctx, owner.Text, slices.Concat(in.Record.Voters, in.Record.Former)) {
			in.Fleet.Servers[owner.Text] = additions.Gone // if it answers, it runs another cluster
			return
		}

		state := k.classify(ctx, *in, owner.Text, f.checkAnswers(ctx, owner.Text))
		if state == additions.Answers || !isVoter && len(voters) > 0 {
			in.Fleet.Servers[owner.Text] = state
		}
		return
	}

	// An agent with a server of the owner finds the others by itself.
	if in.Role == additions.Agent && present == "" && owner.Text != "" {
		return
	}
	k.findServerToJoin(ctx, in, f, voters)
}

// findServerToJoin asks the owner's server and Suffrage's. If neither serves this cluster, it looks for a host that does.
func (k K3s) findServerToJoin(ctx context.Context, in *additions.Inputs, f Facts, voters []string) {
	owners := in.Owner.Last("server").Text
	_, ours := in.Present.Find("server")
	check := func(ctx context.Context, server string) error {
		switch server {
		case "":
			return errNoServer
		case owners:
			return k.checkCluster(ctx, f, server)
		}
		return k.checkFoundServer(ctx, f, server)
	}

	var ownersErr, oursErr error
	var both sync.WaitGroup
	both.Go(func() { ownersErr = check(ctx, owners) })
	both.Go(func() { oursErr = check(ctx, ours) })
	both.Wait()
	in.Fleet.Servers[owners], in.Fleet.Servers[ours] = k.classify(ctx, *in, owners, ownersErr), k.classify(ctx, *in, ours, oursErr)

	if oursErr == nil {
		return
	}
	if ownersErr == nil {
		in.Fleet.Answering = owners
		return
	}

	in.Fleet.Answering = findFirst(ctx, listURLs(in.Fleet, k.listOthers(voters)), check)
	if in.Fleet.Answering != "" {
		return
	}

	// This host may have missed a rotation of the CA. So a server that the owner names now still wins.
	if errors.Is(ownersErr, errOtherCluster) && owners != ours {
		in.Fleet.Servers[owners] = additions.Unchecked
	}

	// K3s should wait for a voter that is down, and not join the other cluster.
	if errors.Is(oursErr, errOtherCluster) {
		in.Fleet.Substitute = findFirst(ctx, listURLs(in.Fleet, voters), func(ctx context.Context, server string) error {
			if errors.Is(check(ctx, server), errOtherCluster) {
				return errOtherCluster
			}
			return nil
		})
	}
}

var errNoServer = errors.New("no server is set")

// classify returns what is behind a URL. err is the result of a request to it.
func (k K3s) classify(ctx context.Context, in additions.Inputs, server string, err error) additions.ServerState {
	switch {
	case server == "":
		return additions.Unchecked
	case err == nil:
		return additions.Answers
	case errors.Is(err, errOtherCluster):
		return additions.Gone
	case names(ctx, server, slices.Concat(k.listOthers(in.Record.Voters), in.Record.Former, []string{k.Address.String()})):
		return additions.Gone
	}
	return additions.Silent
}

// listOthers returns the addresses of these voters and of the other listed hosts. A voter may lack Suffrage.
func (k K3s) listOthers(voters []string) []string {
	all := slices.Clone(voters)
	for _, address := range k.Others {
		all = append(all, address.String())
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func listURLs(fleet additions.Fleet, addresses []string) (urls []string) {
	for _, address := range addresses {
		urls = append(urls, fleet.URL(address))
	}
	return urls
}

// findFirst checks all servers at once. It returns the first that passes, or "".
func findFirst(ctx context.Context, servers []string, check func(context.Context, string) error) (found string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var all sync.WaitGroup
	var first sync.Once
	for _, server := range servers {
		all.Go(func() {
			if check(ctx, server) == nil {
				first.Do(func() { found = server })
				cancel()
			}
		})
	}
	all.Wait()
	return found
}

// names reports whether a URL leads to one of these addresses.
func names(ctx context.Context, server string, addresses []string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout/2)
	defer cancel()
	found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", additions.HostOf(server)) // an unknown name names no host
	return slices.ContainsFunc(found, func(a netip.Addr) bool { return slices.Contains(addresses, a.Unmap().String()) })
}
