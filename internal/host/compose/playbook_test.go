package compose

import (
	"slices"
	"strings"
	"testing"
)

// The paths in .env are those of the host. The command sees the project's folder in another place.
func TestSetupFollowsAbsolutePaths(t *testing.T) {
	outside := newProject(t, "net.yml", "services: {control: {network_mode: host}}") + "/net.yml"
	for listed, want := range map[string]string{
		"/srv/k3s/a.yml:/srv/k3s/b.yml":        "/srv/k3s/a.yml:/srv/k3s/b.yml:/srv/k3s/compose.suffrage.yaml",
		"/srv/k3s/a.yml:b.yml # by a playbook": "/srv/k3s/a.yml:b.yml:/srv/k3s/compose.suffrage.yaml",
		`"/My Fleet/a.yml:/My Fleet/b.yml"`:    `"/My Fleet/a.yml:/My Fleet/b.yml:/My Fleet/compose.suffrage.yaml"`,
		"/My Fleet/a.yml:b.yml\r":              `"/My Fleet/a.yml:b.yml:/My Fleet/compose.suffrage.yaml"`,
		"/srv/k3s/a.yml:" + outside:            "/srv/k3s/a.yml:" + outside + ":/srv/k3s/compose.suffrage.yaml",
	} {
		dir := newProject(t, "a.yml", ordinary, "b.yml", content(outside, ""), ".env", "COMPOSE_FILE="+listed+"\n")
		_, got := setUp(t, Options{Dir: dir})
		if env := content(dir, ".env"); !strings.HasSuffix(env, "\nCOMPOSE_FILE="+want+"\n") || got["suffrage"].NetworkMode != "host" {
			t.Errorf("%s: %+v, and .env has:\n%s", listed, got["suffrage"], env)
		}
		if _, err := Setup(Options{Dir: dir, Etc: archive(t)}); err == nil || !strings.Contains(err.Error(), "suffrage already") {
			t.Errorf("%s: a second run: %v", listed, err)
		}
	}
	for listed, want := range map[string]string{
		"/srv/k3s/other.yml":             "run this command there",
		"sub/a.yml":                      "run this command there",
		"/srv/k3s/a.yml:/srv/k3s2/a.yml": `-v "/srv/k3s2/a.yml:/srv/k3s2/a.yml:ro"`,
		"/srv/k3s/a.yml:env.yml":         "no volume for /ssd",
	} {
		dir := newProject(t, "a.yml", ordinary, ".env", "COMPOSE_FILE="+listed,
			"env.yml", "services: {control: {env_file: /srv/k3s/k3s.env}}", "k3s.env", "K3S_DATA_DIR=/ssd")
		if _, err := Setup(Options{Dir: dir, Etc: archive(t)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", listed, err, want)
		}
	}
}

func TestSetupStartsAServerInAProfile(t *testing.T) {
	dir := newProject(t, "compose.yaml", "services: {k3s: {image: rancher/k3s, command: server, profiles: [voting, all]}}",
		"compose.override.yaml", "services: {k3s: {profiles: [all, home]}}")
	r, got := setUp(t, Options{Dir: dir})
	if up := r.UpCommand().Plain(); up != "docker compose up -d k3s suffrage" {
		t.Errorf("the next step is %q", up)
	}
	if profiles := got["install"].Profiles; !slices.Equal(profiles, []string{"all", "home", "voting"}) {
		t.Errorf("K3s depends on a service that has only the profiles %v", profiles)
	}
	if _, err := Setup(Options{Dir: dir, Etc: archive(t)}); err == nil || !strings.HasSuffix(err.Error(), "up -d suffrage") {
		t.Errorf("a second run: %v", err)
	}
}

func TestAdviceKeepsTheFlagsOfAnEntryScript(t *testing.T) {
	dir := newProject(t, "compose.yaml", "services: {k3s: {image: rancher/k3s, entrypoint: /start.sh}}")
	_, err := Setup(Options{Dir: dir, Service: "k3s", Etc: archive(t)})
	if err == nil || !strings.HasSuffix(err.Error(), "container k3s /bin/k3s server YOUR_FLAGS") {
		t.Errorf("got %v", err)
	}
}

func TestSetupSharesTheSocketOfTailscaleInTheContainer(t *testing.T) {
	for keys, want := range map[string]bool{
		"entrypoint: /start.sh":                                                        true,
		"entrypoint: /start.sh, network_mode: bridge":                                  true,
		"entrypoint: /start.sh, network_mode: host, tmpfs: [/run, /var/run]":           true,
		"entrypoint: /start.sh, network_mode: host, volumes: ['/var/run:/var/run']":    false,
		"entrypoint: /start.sh, network_mode: host, volumes: ['a:/var/run/tailscale']": false,
		"entrypoint: /start.sh, network_mode: 'service:tailscale'":                     false,
	} {
		dir := newProject(t, "compose.yaml", "services: {k3s: {image: rancher/k3s, "+keys+"}}")
		_, got := setUp(t, Options{Dir: dir, Service: "k3s", Entrypoint: Keep})
		if slices.Contains(got["k3s"].Volumes, "suffrage-tailscale:/var/run/tailscale") != want {
			t.Errorf("%s: the volumes are %v", keys, got["k3s"].Volumes)
		}
	}
}

// Docker's default would be the ID of Suffrage's container, which changes with each upgrade.
func TestSuffragesContainerGetsTheServersHostname(t *testing.T) {
	for network, want := range map[string]string{"bridge": containerID, "host": ""} {
		dir := newProject(t, "compose.yaml", "services: {k3s: {image: rancher/k3s, command: server, network_mode: "+network+"}}")
		if _, got := setUp(t, Options{Dir: dir}); got["suffrage"].Hostname != want {
			t.Errorf("on the network %s the hostname is %q, want %q", network, got["suffrage"].Hostname, want)
		}
	}
}
