package prometheus

import (
	"fmt"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership/kube"
	"suffrage/mesh-tests/pages"
)

func TestMain(m *testing.M) {
	membertest.Main()
	m.Run()
}

const manualPage = "docs/3-activate/observability.md"

// TestKubePrometheus types the manual's steps for kube-prometheus-stack, with the files that a package installs.
func TestKubePrometheus(t *testing.T) {
	for _, name := range []string{"SUFFRAGE_BIN", "SUFFRAGE_KUBECTL", "SUFFRAGE_KUBE_PROMETHEUS", "SUFFRAGE_OPERATOR_CRDS"} {
		if os.Getenv(name) == "" {
			t.Skipf("%s is not set; `make prometheus` sets it and runs this", name)
		}
	}
	folder, suffrage := os.Getenv("SUFFRAGE_KUBE_PROMETHEUS"), os.Getenv("SUFFRAGE_BIN")
	c, root := startCluster(t), install(t, suffrage)
	dir := t.TempDir()
	f := &fleet{dir: filepath.Join(dir, "fleet"), program: suffrage}
	run(t, filepath.Join(dir, "log"), suffrage, "demo", "--hosts", "4", "--period", "50ms",
		"--until", "stopped", "--mode", "dry-run", "--slow", "h3=0s", "--dir", f.dir)
	typed := func(word string) string {
		t.Helper()
		shown := pages.Of(t, t.Name(), manualPage)
		i := slices.IndexFunc(shown, func(c pages.Command) bool { return slices.Contains(strings.Fields(c.Text), word) })
		if i < 0 {
			t.Fatalf("%s has no command with %q", manualPage, word)
		}
		words := strings.Fields(strings.ReplaceAll(strings.TrimPrefix(shown[i].Text, "sudo "), "/usr/", root+"/usr/"))
		if words[0] == "kubectl" {
			return string(c.kubectl(t, words[1:]...))
		}
		return f.command(t, words[1:]...)
	}
	asShown := func(out string) error {
		if !strings.Contains(pages.Read(t, manualPage), "```text\n"+out+"```") {
			return fmt.Errorf("%s does not show this output:\n%s", manualPage, out)
		}
		return nil
	}
	eventually(t, patience, "all agents take the setting", func() error { return asShown(typed("set")) })
	if err := asShown(typed("apply")); err != nil {
		t.Error(err)
	}
	checkDashboards(t, c)
	s := startOperated(t, folder, c, root)

	roster, err := identity.LoadRoster(filepath.Join(f.dir, "h1", "roster.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range roster.Hosts() {
		c.addNode(t, h.Name, h.Address)
	}
	// The demo's controllers know no Kubernetes, so the test annotates the Nodes.
	c.kubectl(t, "annotate", "nodes", "h1", "h2", "h3", kube.Verdict+"=fit")
	holds(t, s, "the fleet's Nodes are scraped, and no others", `count(up) == 12`, `count(up == 1) == 12`,
		`count(count by (host) (suffrage_agent_probe_success)) == 3`, `sum(suffrage_leading) == 1`, `count(suffrage_agent_up{host="h4"}) == 1`,
		`count(etcd_server_has_leader{job="suffrage-member",host=~"h[123]"} == 1) == 3`, `count(suffrage_member_election_timeout_seconds) == 3`)
	c.kubectl(t, "annotate", "nodes", "h4", kube.Verdict+"=unknown")
	holds(t, s, "a new standby appears, and none of its targets is down", `count(up == 1) == 16`, `suffrage_agent_probe_success{host="h4"}`)
	eventually(t, patience, "a fleet without a name has a full row", func() error {
		if got := fleetsTable(t, s).rows(); len(got) != 2 || !strings.HasPrefix(got[1], "yes | ") || strings.Contains(got[1], "unknown") {
			return fmt.Errorf("it has %v", got)
		}
		return nil
	})

	quiet(t, s, "SuffrageNoQuorum", "")
	thawFirst, thawSecond := f.freeze(t, "member", "h2"), f.freeze(t, "member", "h3")
	holds(t, s, "the applied rules see a lost quorum", `ALERTS{alertname="SuffrageNoQuorum",alertstate="firing"}`, `up{job="suffrage-member",host="h2"} == 0`)
	thawFirst()
	thawSecond()
	quiet(t, s, "SuffrageNoQuorum", "")

	c.kubectl(t, "annotate", "nodes", "h4", kube.Verdict+"-")
	holds(t, s, "a host that has left is not scraped", `count(up) == 12`)
	typed("unset")
	holds(t, s, "the ports are closed", `count(up == 0) == 12`)

	typed("label")
	if n := len(c.selected(t, "scrapeconfigs,prometheusrules", "release=monitoring")); n != 5 {
		t.Errorf("another release selects %d resources, want 5", n)
	}
	typed("delete")
	if left := c.selected(t, "scrapeconfigs,prometheusrules,configmaps", "release"); len(left) > 0 {
		t.Errorf("%s is left", left[0].Metadata.Name)
	}
	if phase := string(c.kubectl(t, "get", "namespace", "suffrage", "-o", "jsonpath={.status.phase}")); phase != "Active" {
		t.Errorf("the namespace of the Lease is %s", phase)
	}
}

// install returns a folder with the files of a package.
func install(t *testing.T, program string) (root string) {
	t.Helper()
	root = t.TempDir()
	cmd := exec.CommandContext(t.Context(), "../../deploy/package/install.sh", program)
	cmd.Env = append(os.Environ(), "PREFIX=/usr", "DESTDIR="+root)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("install.sh: %v\n%s", err, out)
	}
	return root
}

func (c *cluster) addNode(t *testing.T, name string, address netip.Addr) {
	t.Helper()
	c.Create(t, "/api/v1/nodes", fmt.Sprintf(`{"apiVersion":"v1","kind":"Node","metadata":{"name":%q},
		"status":{"addresses":[{"type":"InternalIP","address":%q}],"daemonEndpoints":{"kubeletEndpoint":{"Port":10250}}}}`, name, address))
}

// checkDashboards wants Grafana's sidecar to find each file of deploy/grafana, unchanged.
func checkDashboards(t *testing.T, c *cluster) {
	t.Helper()
	found := map[string]string{}
	for _, r := range c.selected(t, "configmaps", "grafana_dashboard=1") {
		maps.Copy(found, r.Data)
	}
	files, err := filepath.Glob("../../deploy/grafana/*.json")
	if err != nil || len(found) == 0 || len(found) != len(files) {
		t.Fatalf("the cluster has %d dashboards of %d: %v", len(found), len(files), err)
	}
	for _, file := range files {
		if b, err := os.ReadFile(file); err != nil || string(b) != found["suffrage-"+filepath.Base(file)] {
			t.Errorf("the cluster lacks %s: %v", file, err)
		}
	}
}

// startOperated runs a Prometheus with the jobs and the rules that the chart selects.
func startOperated(t *testing.T, programs string, c *cluster, root string) *server {
	t.Helper()
	const release = "release=kube-prometheus-stack"
	operated, paths := config{RuleFiles: []string{"suffrage.rules.yml"}}, map[any]any{}
	for _, r := range c.selected(t, "scrapeconfigs", release) {
		job := scrapeJob(t, r, c.Kubeconfig(t, prometheusUser))
		operated.ScrapeConfigs, paths[r.Metadata.Name] = append(operated.ScrapeConfigs, job), job["metrics_path"]
	}
	for _, job := range deployedConfig(t).ScrapeConfigs {
		if want := paths[job["job_name"]]; job["metrics_path"] != want {
			t.Errorf("prometheus.yml asks %v for %v, want %v", job["job_name"], job["metrics_path"], want)
		}
	}
	stored := c.selected(t, "prometheusrules", release)
	if len(stored) != 1 {
		t.Fatalf("the chart selects %d PrometheusRules", len(stored))
	}
	var groups any
	decode(t, stored[0].Spec, nil, &groups)
	rules, err := yaml.Marshal(groups)
	if err != nil {
		t.Fatal(err)
	}
	for _, link := range regexp.MustCompile(`runbook_url: (?:file://)?(\S+)`).FindAllSubmatch(rules, -1) {
		if _, err := os.Stat(root + string(link[1])); err != nil {
			t.Errorf("the package lacks a runbook: %v", err)
		}
	}
	return runServer(t, programs, operated, rules)
}
