package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
)

// The units of deploy/systemd say the same as the code and the pages.
func TestDeployedUnits(t *testing.T) {
	const dir = "../../deploy/systemd/"
	pages := contentOf(t, "../../docs/6-other/by-hand.md") + contentOf(t, "../../docs/reference/protocol.md") + contentOf(t, "../../docs/6-other/endpoint.md")
	files, err := filepath.Glob(dir + "*.*")
	if err != nil || len(files) != 16 {
		t.Fatalf("%v %v", files, err)
	}
	for _, f := range []string{"sudo suffrage standby prepare", "sudo install -m 0644 suffrage-endpoint.socket "} {
		if !strings.Contains(pages, "\n"+f) {
			t.Errorf("no page has %s", f) // that all else is laid down by it, its own tests show
		}
	}
	s := settings.Default()
	for unit, lines := range map[string][]string{
		"k3s": {"AssertPathExists=!", "ExecStartPre=test ! -e "}, "k3s-agent": {"AssertPathExists=", "ExecStartPre=test -e "},
	} {
		text := contentOf(t, dir+"k3s/"+unit+".service.d/suffrage.conf")
		for _, line := range lines {
			if !strings.Contains(text, "\n"+line+s.Data+"/fence.json\n") {
				t.Errorf("the drop-in of %s has no line %s", unit, line)
			}
		}
	}
	member := contentOf(t, dir+"suffrage-member.service")
	for _, line := range []string{
		"AssertPathExists=!" + s.Data + "/fence.json",
		"ExecCondition=test ! -e " + s.Data + "/fence.json",
		"RequiresMountsFor=" + s.Data,
		fmt.Sprintf("RestartPreventExitStatus=%d", exitFenced),
	} {
		if !strings.Contains(member, "\n"+line+"\n") {
			t.Errorf("the member's unit has no line %s", line)
		}
	}
	for _, line := range []string{"AssertPathExists=!" + s.Data + "/fence.json", "ExecCondition=test ! -e " + s.Data + "/fence.json", "  unit: suffrage-member.service"} {
		if !strings.Contains(pages, line) {
			t.Errorf("no page says %s", line)
		}
	}

	// Most of the sandbox is the same for all three, and equal.
	box := func(name string) (own, all string) {
		_, after, found := strings.Cut(contentOf(t, dir+name), "# What it may touch, and nothing more")
		own, all, same := strings.Cut(after, "# The same for all three.\n")
		all, _, _ = strings.Cut(all, "[Install]")
		if !found || !same {
			t.Errorf("%s says nothing of what it may touch", name)
		}
		return own, all
	}
	own, want := box("suffrage-member.service")
	if line := "StateDirectory=" + filepath.Base(s.Data); !strings.Contains(own, "\n"+line+"\n") {
		t.Errorf("the member's unit has no line %s", line)
	}
	for _, dir := range []string{"agent", "snapshots"} {
		if path := filepath.Join(s.Data, dir); !strings.Contains(own, " -"+path) && !strings.Contains(own, "=-"+path) {
			t.Errorf("the member's unit does not bar it from %s", path)
		}
	}
	if own, _ := box("suffrage-controller.service"); !strings.Contains(own, "\nBindPaths="+s.RecordsDir()+"\n") {
		t.Errorf("the controller's unit does not let it write in %s", s.RecordsDir())
	}
	for _, name := range []string{"suffrage-agent.service", "suffrage-controller.service"} {
		if _, all := box(name); all != want {
			t.Errorf("%s has another sandbox than the member's unit", name)
		}
		command := "\nExecStart=/usr/local/bin/suffrage " + strings.TrimSuffix(strings.TrimPrefix(name, "suffrage-"), ".service") + "\n"
		if !strings.Contains(contentOf(t, dir+name), command) {
			t.Errorf("%s does not run%s", name, command)
		}
	}

	rules := contentOf(t, dir+"suffrage.rules")
	for _, has := range []string{`subject.user != "suffrage"`, `unit == "suffrage-member.service"`, `["start", "stop", "restart", "ref"]`} {
		if !strings.Contains(rules, has) {
			t.Errorf("suffrage.rules has no %s", has)
		}
	}
	if !slices.Contains(strings.Split(want, "\n"), "User=suffrage") {
		t.Error("the units run as another user than suffrage.rules knows")
	}
}

// Only the services for the virtual IP and for a hold may change the network.
func TestDeployedCapabilities(t *testing.T) {
	files, err := filepath.Glob("../../deploy/systemd/*.service")
	if err != nil || len(files) < 5 {
		t.Fatalf("%v %v", files, err)
	}
	for _, f := range files {
		want := ""
		switch filepath.Base(f) {
		case "suffrage-address.service":
			want = "CAP_NET_ADMIN CAP_NET_RAW"
		case "suffrage-hold.service":
			want = "CAP_NET_ADMIN"
		case "suffrage-seal.service", "suffrage-follow.service":
			want = "CAP_DAC_READ_SEARCH"
		case "suffrage-run@.service", "suffrage-handover.service": // root's own programs, and a command of root
			continue
		}
		if !strings.Contains(contentOf(t, f), "\nCapabilityBoundingSet="+want+"\n") {
			t.Errorf("%s has other capabilities than %q", f, want)
		}
	}
}

// kubectl apply -k makes all that is there.
func TestDeployedManifests(t *testing.T) {
	const dir = "../../deploy/kubernetes/"
	files, err := filepath.Glob(dir + "*.yaml")
	if err != nil || len(files) < 3 {
		t.Fatalf("%v %v", files, err)
	}
	kustomization := contentOf(t, dir+"kustomization.yaml")
	for _, f := range files {
		if name := filepath.Base(f); name != "kustomization.yaml" && !strings.Contains(kustomization, "\n  - "+name+"\n") {
			t.Errorf("kustomization.yaml leaves out %s", name)
		}
		if s := settings.Default(); !strings.Contains(contentOf(t, f), s.Kubernetes.Namespace) {
			t.Errorf("%s has another namespace than the settings", f)
		}
	}
}

func contentOf(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// The example's files are read as a host would, and say the same of the hosts.
func TestDeployedExample(t *testing.T) {
	const dir = "../../deploy/examples/three-plus-two/"
	roster, err := identity.LoadRoster(dir + "roster.yaml")
	if err != nil {
		t.Fatal(err)
	}
	s := settings.Default()
	if err := config.Load(dir+"suffrage.yaml", &s); err != nil {
		t.Fatal(err)
	}
	s.Complete()
	if err := errors.Join(s.Validate(), s.Etcd.Validate()); err != nil {
		t.Error(err)
	}
	if len(s.Member.InitialCluster) != s.Controller.Target || roster.Len() != 5 || len(s.Etcd.Endpoints) != 5 {
		t.Errorf("%d voters of %d, %d hosts, %d endpoints", len(s.Member.InitialCluster), s.Controller.Target, roster.Len(), len(s.Etcd.Endpoints))
	}
	readme := contentOf(t, dir+"README.md")
	for _, said := range []string{"suffrage identity datastore", "https://" + s.Endpoint.Listen} {
		if s.Endpoint.Listen == "" || !strings.Contains(readme, said) {
			t.Errorf("API servers keep their objects in this etcd, endpoint.listen is %q, and README.md does not say %s", s.Endpoint.Listen, said)
		}
	}
	for i, h := range roster.Hosts() {
		if want := "https://" + h.Address.String() + ":2379"; s.Etcd.Endpoints[i] != want {
			t.Errorf("endpoint %s, want %s of %s", s.Etcd.Endpoints[i], want, h.Name)
		}
		if peer, votes := s.Member.InitialCluster[h.Name]; votes && peer != "https://"+h.Address.String()+":2380" {
			t.Errorf("peer URL %s of %s at %s", peer, h.Name, h.Address)
		}
	}
}
