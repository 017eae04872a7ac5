package guest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

const cacheFile = "/var/lib/rancher/k3s/agent/etc/k3s-agent-load-balancer.json"

func TestNoAgentIsStranded(t *testing.T) {
	cache := func(server, address string) string {
		return `{"ServerURL": "` + server + `", "ServerAddresses": ["` + address + `"]}`
	}
	for _, tt := range []struct {
		name              string
		flag, variable    string // the owner's server
		config, cache     string
		answering         string
		etcdOnly, foreign string
		missed            string // by the running agent
		want              string // what its next start tries
	}{
		{name: "a step down has deleted the cache", flag: h1, answering: h3, want: h3 + " " + h1},
		{name: "all votes have moved", variable: h1, cache: cache(h1, "10.0.0.2:6443"), answering: h3, missed: h3, want: h3 + " " + h1},
		{name: "it names itself", flag: "https://10.0.0.4:6443", answering: h3, want: h3 + " https://10.0.0.4:6443"},
		{name: "the flag beats the variable", flag: h1, variable: h3, answering: h3, want: h3 + " " + h1},
		{name: "K3s would drop the cache", flag: h1 + "/", cache: cache(h2, "10.0.0.3:6443"), answering: h3, want: h3 + " " + h1},
		{name: "its server was reinstalled", flag: h1, answering: h1 + " " + h3, foreign: h1, want: h3 + " " + h1},
		{name: "the file beats the variable", config: "server: " + h1, variable: h3, answering: h3, want: h3 + " " + h1},
		{name: "a damaged cache", flag: h1, cache: "{", answering: h3, want: h3 + " " + h1},
		{name: "a dead load balancer", flag: "https://10.0.0.99", answering: h3, want: h3 + " https://10.0.0.99:443"},
		{name: "another port", flag: "https://10.0.0.1:7443", answering: "https://10.0.0.3:7443",
			want: "https://10.0.0.3:7443 https://10.0.0.1:7443"},
		{name: "its server was removed, and still offers its CA", flag: h1, cache: `{"ServerURL": "` + h1 + `"}`, answering: h1 + " " + h3,
			etcdOnly: h1, missed: h3, want: h3 + " " + h1},
		{name: "so does the one in its cache", flag: h1, cache: cache(h1, "10.0.0.2:6443"), answering: h2 + " " + h3, etcdOnly: h2,
			missed: h3, want: h3 + " " + h1},

		{name: "its own server answers", flag: h2, answering: h2 + " " + h3},
		{name: "a cached one answers", flag: h1, cache: cache(h1, "10.0.0.2:6443"), answering: h2 + " " + h3, want: h2 + " " + h1},
		{name: "no network", flag: h1, cache: cache(h1, "10.0.0.2:6443"), want: h2 + " " + h1},
		{name: "only etcd is up", flag: h1, cache: cache(h1, "10.0.0.2:6443"), answering: h3, etcdOnly: h3, want: h2 + " " + h1},
		{name: "another cluster", flag: h1, cache: cache(h1, "10.0.0.2:6443"), answering: h3, foreign: h3, want: h2 + " " + h1},
		{name: "K3s ignores the cache", flag: h1, config: "disable-apiserver-lb: true", cache: cache(h1, "10.0.0.2:6443"), answering: h3,
			want: h2 + " " + h1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRig(t)
			r.Agent = r.Server
			r.Agent.Name, r.Agent.Program, r.Agent.EnvironmentFiles = "k3s-agent.service", []string{"k3s", "agent"}, []string{variables}
			r.Agent.Running = true
			if r.Twin = r.Server.Name; tt.flag != "" {
				r.Agent.Program = append(r.Agent.Program, "--server", tt.flag)
			}
			r.wipe()
			r.put(r.Data+"/fence.json", "{}")
			r.put(variables, "K3S_TOKEN=first\nK3S_URL="+tt.variable)
			r.put("/var/lib/rancher/k3s/agent/server-ca.crt", "the CA\n")
			r.put(config, tt.config)
			if tt.cache != "" {
				r.put(cacheFile, tt.cache)
			}
			r.answering = strings.Fields(tt.answering)
			f := r.facts()
			f.FetchCA = func(ctx context.Context, server string) ([]byte, error) {
				if server == tt.foreign {
					return []byte("another CA"), nil
				}
				return r.facts().FetchCA(ctx, server)
			}
			f.CheckAPI = func(_ context.Context, server string) error {
				if server == tt.etcdOnly {
					return errors.New("apiserver disabled")
				}
				return nil
			}
			if got, _ := r.FindMissedServer(t.Context(), f); got != tt.missed {
				t.Errorf("the running agent misses %q, want %q", got, tt.missed)
			}
			r.update()
			_, err := r.SeedServerCache(t.Context(), f)
			r.must(err)
			if got := strings.Join(r.readServerCache().urls(), " "); got != tt.want {
				t.Errorf("the cache has %q, want %q", got, tt.want)
			}
			if got, _ := r.FindMissedServer(t.Context(), f); got != "" {
				t.Errorf("after its restart it still misses %s", got)
			}
		})
	}
}

// A swap has fenced h4, and the power fails before its removal. Its server h1 lost its vote long ago.
func TestFencedVoterFindsAServerAfterAPowerCut(t *testing.T) {
	for _, tt := range []struct {
		name               string
		answering, foreign []string
		want               string
	}{
		{"the others are up", []string{h3}, nil, h3 + " " + h1},
		{"they boot too", nil, nil, h2 + " " + h3 + " " + h1},
		{"one runs another cluster", []string{h2}, []string{h2}, h3 + " " + h1},
	} {
		r := newRig(t)
		r.Agent = r.Server
		r.Agent.Name, r.Agent.Program, r.Agent.EnvironmentFiles = "k3s-agent.service", []string{"k3s", "agent", "--server", h1}, nil
		r.update()
		r.put(r.Data+"/fence.json", `{"operation": "op"}`)
		r.Agent.Running = true
		f := func() Facts {
			f := r.facts()
			f.CheckAPI = func(context.Context, string) error { return nil }
			return f
		}

		r.put(cacheFile, `{"ServerURL": "`+h1+`"}`)
		if got, isSettled := r.FindMissedServer(t.Context(), f()); got != h2 && got != h3 || isSettled {
			t.Errorf("%s: an agent that knows only h1 misses %q", tt.name, got)
		}

		r.answering, r.foreign = tt.answering, tt.foreign
		_, err := r.SeedServerCache(t.Context(), f())
		r.must(err)
		if got := strings.Join(r.readServerCache().urls(), " "); got != tt.want {
			t.Errorf("%s: the cache has %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestServerIsNeverStranded(t *testing.T) {
	r := newRig(t)
	r.put(cacheFile, `{"ServerURL": "`+h1+`"}`)
	if got, _ := r.FindMissedServer(t.Context(), r.facts()); got != "" {
		t.Errorf("a voter misses %s", got)
	}
}

func TestCheckAPI(t *testing.T) {
	for status, want := range map[int]bool{http.StatusOK: true, http.StatusUnauthorized: true, http.StatusServiceUnavailable: false} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		if err := CheckAPI(t.Context(), server.URL); (err == nil) != want {
			t.Errorf("status %d: %v", status, err)
		}
		server.Close()
	}
}
