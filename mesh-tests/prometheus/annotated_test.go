package prometheus

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"suffrage/mesh-tests/kubetest"
	"suffrage/mesh-tests/scripted"
)

// annotatedFleet is a demo in dry-run with scripted samples, Nodes in a real API server, and a Prometheus.
type annotatedFleet struct {
	*fleet
	*cluster
	prometheus *server
	script     *scripted.File
}

// controllers are the hosts on which the demo runs one.
var controllers = []string{"h1", "h2"}

// startAnnotatedFleet gives the controllers the permissions of deploy/kubernetes, and a log in JSON. prepare runs before
// they see any Node.
func startAnnotatedFleet(t *testing.T, prepare func(*fleet)) *annotatedFleet {
	t.Helper()
	folder, _, lab := programs(t)
	dir := t.TempDir()
	script, err := scripted.Create(dir, scripted.Script{})
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv(scripted.Variable, script.Path)
	f := &annotatedFleet{fleet: &fleet{dir: filepath.Join(dir, "fleet"), program: lab}, script: script}
	run(t, filepath.Join(dir, "log"), lab, "demo", "--until", "stopped", "--mode", "dry-run", "--slow", "h3=0s", "--period", "100ms",
		"--dir", f.dir)
	targets := f.targets(t)
	for job, all := range targets { // leave out the other fleet
		targets[job] = slices.DeleteFunc(all, func(x target) bool { return x.fleet != attic })
	}
	targets["suffrage-address"] = []target{{madeUp(t, ""), "h1", attic}} // there is no virtual IP
	f.prometheus = startServer(t, folder, targets)
	holds(t, f.prometheus, "a controller leads", `suffrage_voters{fleet="`+attic+`"} == 3`)

	const account = "system:serviceaccount:suffrage:suffrage"
	c := &cluster{Server: f.startAPIServer(t, account)}
	f.cluster = c
	c.admin = c.Kubeconfig(t, kubetest.Admin)
	c.kubectl(t, "apply", "-k", "../../deploy/kubernetes")
	for _, h := range hosts {
		c.Create(t, "/api/v1/nodes", `{"metadata":{"name":"`+h+`"}}`)
	}

	prepare(f.fleet)
	kubeconfig := c.Kubeconfig(t, account)
	for _, h := range hosts {
		f.change(t, h, "controller", map[string]any{"lease_store": "kubernetes"})
		f.change(t, h, "kubernetes", map[string]any{"kubeconfig": kubeconfig})
		f.change(t, h, "log", map[string]any{"format": "json"})
		f.runAgent(t, h, lab) // it checks each order against the Lease
	}
	f.restartControllers(t)
	return f
}

// startAPIServer starts one on the fleet's own etcd, because the Lease has to be there. It uses h1, which keeps its vote.
func (f *fleet) startAPIServer(t *testing.T, user string) *kubetest.Server {
	t.Helper()
	endpoint, dir := f.client(t).Endpoints()[0], filepath.Join(f.dir, "h1")
	below := kubetest.Below{Endpoints: []string{endpoint},
		CA: filepath.Join(dir, "ca.crt"), Cert: filepath.Join(dir, "host.crt"), Key: filepath.Join(dir, "host.key")}
	return kubetest.Over(t, netip.MustParseAddrPort(strings.TrimPrefix(endpoint, "https://")).Addr(), below, user)
}

// restartControllers returns when a new process leads, and Prometheus has its first round.
func (f *annotatedFleet) restartControllers(t *testing.T) {
	t.Helper()
	began := time.Now()
	for _, h := range controllers {
		eventually(t, patience, "the controller of "+h+" is stopped", func() error {
			pid, err := f.find("controller", h)
			if err != nil {
				return err
			}
			return syscall.Kill(pid, syscall.SIGTERM)
		})
	}
	// The kernel rounds the time of its boot down to a second.
	holds(t, f.prometheus, "a new controller leads",
		fmt.Sprintf(`suffrage_voters and on (instance) process_start_time_seconds{job="suffrage-controller"} >= %d`, began.Unix()-1))
}

// slowDisk makes a host's fsyncs three times as slow as the demo allows.
func (f *annotatedFleet) slowDisk(t *testing.T, host string) {
	t.Helper()
	if err := f.script.Change(func(s *scripted.Script) { s.Hosts[host] = scripted.Host{Fsync: 600 * time.Millisecond} }); err != nil {
		t.Fatal(err)
	}
}

// annotations returns one annotation of all Nodes that have it, by host.
func (f *annotatedFleet) annotations(t *testing.T, key string) map[string]string {
	t.Helper()
	var nodes struct {
		Items []struct {
			Metadata struct {
				Name        string
				Annotations map[string]string
			}
		}
	}
	if err := json.Unmarshal(f.Get(t, "/api/v1/nodes"), &nodes); err != nil {
		t.Fatal(err)
	}
	values := map[string]string{}
	for _, node := range nodes.Items {
		if value, has := node.Metadata.Annotations[key]; has {
			values[node.Metadata.Name] = value
		}
	}
	return values
}

// controllerLog returns what all controllers have logged.
func (f *annotatedFleet) controllerLog(t *testing.T) (log string) {
	t.Helper()
	for _, h := range controllers {
		lines, err := os.ReadFile(filepath.Join(f.dir, h, "controller.log"))
		if err != nil {
			t.Fatal(err)
		}
		log += string(lines)
	}
	return log
}

// webUI returns the address of h1's.
func (f *annotatedFleet) webUI(t *testing.T) string {
	t.Helper()
	var s struct {
		Controller struct{ Page struct{ Listen string } }
	}
	text, err := os.ReadFile(f.settings("h1"))
	if err == nil {
		err = yaml.Unmarshal(text, &s)
	}
	if err != nil {
		t.Fatal(err)
	}
	return "http://" + s.Controller.Page.Listen
}

// sample is one series of an instant query.
type sample struct {
	Metric map[string]string
	Value  [2]any // a time, and a number as text
}

func (s *server) instant(t *testing.T, expr string) []sample {
	t.Helper()
	var data struct{ Result []sample }
	body, err := s.get("/api/v1/query", url.Values{"query": {expr}})
	if err == nil {
		err = json.Unmarshal(body, &data)
	}
	if err != nil {
		t.Fatalf("%s: %v", expr, err)
	}
	return data.Result
}

// list returns the values of some labels for each series, as "h1:fit h2:unfit".
func (s *server) list(t *testing.T, expr string, labels ...string) string {
	t.Helper()
	var all []string
	for _, series := range s.instant(t, expr) {
		var values []string
		for _, label := range labels {
			if value := series.Metric[label]; value != "" {
				values = append(values, value)
			}
		}
		all = append(all, strings.Join(values, ":"))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// number returns the value of a query with one series, or "none".
func (s *server) number(t *testing.T, expr string) string {
	t.Helper()
	if all := s.instant(t, expr); len(all) == 1 {
		return fmt.Sprint(all[0].Value[1])
	}
	return "none"
}
