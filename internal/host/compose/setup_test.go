package compose

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// ordinary is a project as many owners have it: a server, an agent and another service whose command is "server".
const ordinary = `x-k3s: &k3s
  image: "rancher/k3s:${K3S_VERSION:-latest}"
  privileged: true
services:
  store: {image: minio/minio, command: server /data}
  worker: {<<: *k3s}
  control:
    <<: *k3s
    command: server --cluster-init
    volumes:
    - ${DATA:-./data}:/var/lib/rancher/k3s
    - {type: bind, source: ./registries.yaml, target: /etc/rancher/k3s/registries.yaml, read_only: true}
`

// containerID would be a number in YAML without quotes.
const containerID = "1234567e8901"

// archive is what 'docker compose cp SERVICE:/etc -' writes. An item is NAME/, NAME=CONTENT or NAME>LINK.
func archive(t *testing.T, more ...string) io.Reader {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, item := range append([]string{"etc/", "etc/hostname=" + containerID + "\n", "etc/passwd=root", "etc/rancher/", "etc/rancher/k3s/",
		"etc/rancher/k3s/config.yaml=tls-san: [a]", "etc/rancher/k3s/k3s.yaml>/output/kubeconfig.yaml", "etc/rancher/k3s/registries.yaml=mirrors:",
		"etc/rancher/node/", "etc/rancher/node/password=secret"}, more...) {
		name, content, _ := strings.Cut(item, "=")
		h := &tar.Header{Name: name, Mode: 0o700, Size: int64(len(content))}
		if name, link, is := strings.Cut(item, ">"); is {
			h.Typeflag, h.Name, h.Linkname = tar.TypeSymlink, name, link
		}
		must(t, w.WriteHeader(h))
		_, err := io.WriteString(w, content)
		must(t, err)
	}
	must(t, w.Close())
	return &out
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// newProject makes a folder with files, given as name and content.
func newProject(t *testing.T, files ...string) string {
	dir := t.TempDir()
	for file := range slices.Chunk(files, 2) {
		must(t, os.WriteFile(filepath.Join(dir, file[0]), []byte(file[1]), 0o600))
	}
	return dir
}

func content(dir, name string) string {
	text, _ := os.ReadFile(filepath.Join(dir, name))
	return string(text)
}

type writtenService struct {
	Entrypoint, Volumes, Profiles []string
	Environment                   map[string]any
	Hostname                      string
	NetworkMode                   string   `yaml:"network_mode"`
	CapAdd                        []string `yaml:"cap_add"`
}

// setUp returns the services in the file that Setup writes.
func setUp(t *testing.T, o Options) (Result, map[string]writtenService) {
	t.Helper()
	o.Etc = archive(t)
	r, err := Setup(o)
	var file struct{ Services map[string]writtenService }
	must(t, err, yaml.Unmarshal([]byte(content(o.Dir, r.File)), &file))
	return r, file.Services
}

func TestSetupKeepsTheNodeAndTheOwnersFile(t *testing.T) {
	dir := newProject(t, "docker-compose.yml", ordinary)
	r, services := setUp(t, Options{Dir: dir})
	if want := (Result{Service: "control", Hostname: containerID, File: "docker-compose.override.yml", Settings: "suffrage/rancher"}); r != want {
		t.Errorf("%+v, want %+v", r, want)
	}
	k3s := services["control"]
	if k3s.Environment["SUFFRAGE_NODE_NAME"] != containerID || !slices.Contains(k3s.Volumes, "./suffrage/rancher:/etc/rancher") ||
		strings.Join(k3s.Entrypoint, " ") != "/opt/suffrage/suffrage container k3s /bin/k3s" {
		t.Errorf("K3s's service gets %+v", k3s)
	}
	for name, want := range map[string]string{"docker-compose.yml": ordinary, ".env": "", "suffrage/.gitignore": "*\n",
		"suffrage/rancher/node/password": "secret", "suffrage/rancher/k3s/config.yaml": "tls-san: [a]", "suffrage/rancher/k3s/registries.yaml": ""} {
		if got := content(dir, name); got != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
	if link, err := os.Readlink(filepath.Join(dir, "suffrage/rancher/k3s/k3s.yaml")); link != "/output/kubeconfig.yaml" {
		t.Errorf("the link leads to %q: %v", link, err)
	}

	// By now the container may be a new one, with another hostname.
	if _, err := Setup(Options{Dir: dir, Etc: archive(t)}); err == nil || !strings.Contains(err.Error(), "suffrage already") {
		t.Errorf("a second run: %v", err)
	}
	must(t, os.Remove(filepath.Join(dir, r.File))) // as after an interruption
	setUp(t, Options{Dir: dir})
}

func TestSetupFollowsTheService(t *testing.T) {
	server := func(keys string) string {
		return newProject(t, "compose.yaml", "services: {k3s: {image: rancher/k3s, "+keys+"}}")
	}
	_, got := setUp(t, Options{Dir: server(`command: [server], network_mode: host, hostname: a, volumes: ["etc:/etc/rancher/"]`)})
	if k3s, own := got["k3s"], got["suffrage"]; len(k3s.Environment) > 0 || len(k3s.Volumes) != 3 || own.NetworkMode != "host" || slices.Contains(own.CapAdd, "SYS_ADMIN") {
		t.Errorf("with the host's network, a hostname and a volume for /etc/rancher: %+v", got)
	}
	_, got = setUp(t, Options{Dir: server(`entrypoint: /usr/bin/k3s server, network_mode: "service:tailscale", profiles: [cluster]`)})
	if k3s, own := got["k3s"], got["suffrage"]; !slices.Equal(k3s.Entrypoint[3:], []string{"/usr/bin/k3s", "server"}) || !slices.Contains(own.CapAdd, "SYS_ADMIN") || len(own.Profiles) != 1 {
		t.Errorf("with a sidecar, K3s as the entry point and a profile: %+v", got)
	}
	_, got = setUp(t, Options{Dir: server("entrypoint: /start.sh"), Service: "k3s", Entrypoint: Keep})
	if got["k3s"].Entrypoint != nil {
		t.Errorf("the owner's entry point was replaced: %+v", got)
	}
}

// Compose finds only one override file by itself.
func TestSetupListsItsFileBesideOthers(t *testing.T) {
	const more = "services: {control: {network_mode: host, volumes: [./etc:/etc/rancher]}}"
	for want, files := range map[string][]string{
		"compose.yaml:compose.override.yaml": {"compose.yaml", ordinary, "compose.override.yaml", more, ".env", "K3S_TOKEN=a"},
		"k3s.yaml:more.yaml":                 {"k3s.yaml", ordinary, "more.yaml", more, ".env", "K3S_TOKEN=a\nCOMPOSE_FILE='k3s.yaml:more.yaml'\n"},
	} {
		dir := newProject(t, files...)
		r, got := setUp(t, Options{Dir: dir})
		env := content(dir, ".env")
		if !strings.HasPrefix(env, files[5]+"\n") || !strings.HasSuffix(env, "\nCOMPOSE_FILE="+want+":compose.suffrage.yaml\n") {
			t.Errorf(".env has:\n%s", env)
		}
		if info, err := os.Stat(filepath.Join(dir, ".env")); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("others can read the token in .env: %v", err)
		}
		if got["suffrage"].NetworkMode != "host" || r.Settings != "" {
			t.Errorf("%s was not merged: %+v, %+v", files[2], r, got)
		}
	}
}

func TestSetupReadsTheEnvironment(t *testing.T) {
	const service = "services: {k3s: {image: rancher/k3s, command: server, tmpfs: [/run], env_file: [k3s.env, {path: none.env, required: false}]}}"
	for more, want := range map[string]string{
		"hostname: a":                                      "no volume for /file",
		"volumes: ['./data:/file']":                        "",
		"environment: [K3S_DATA_DIR=/own]":                 "no volume for /own",
		"command: server -d /flag, volumes: ['./a:/flag']": "",
	} {
		dir := newProject(t, "compose.yaml", service, "compose.override.yaml", "services: {k3s: {"+more+"}}", "k3s.env", "A=b\nK3S_DATA_DIR='/file' # the SSD\n")
		if _, err := Setup(Options{Dir: dir, Etc: archive(t)}); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", more, err, want)
		}
	}
}

func TestRefusedSetupWritesNothing(t *testing.T) {
	const stock = "k3s: {image: rancher/k3s, command: server"
	for _, tt := range []struct {
		services string
		o        Options
		want     string
	}{
		{stock + "}", Options{Etc: strings.NewReader("")}, "docker compose cp k3s:/etc -"},
		{stock + "}", Options{Etc: io.LimitReader(archive(t), 1030)}, "unexpected EOF"},
		{stock + " -d /data}", Options{}, "no volume for /data"},
		{stock + "}", Options{Etc: archive(t, "etc/rancher/k3s/config.yaml.d/a.yaml=data-dir: /srv")}, "no volume for /srv"},
		{stock + "}", Options{Etc: archive(t, "etc/rancher/k3s/config.yaml.d/a.yaml=d: /old\nd: /srv", "etc/rancher/k3s/config.yaml.d/b.bak=d: /old")}, "no volume for /srv"},
		{stock + ", environment: {K3S_DATA_DIR: /data, A: 1, B: }}", Options{}, "no volume for /data"},
		{stock + ", environment: [A, K3S_DATA_DIR=/data]}", Options{}, "no volume for /data"},
		{stock + ", environment: [K3S_DATA_DIR]}", Options{}, "write the path out"},
		{stock + ", environment: [K3S_CONFIG_FILE=/etc/rancher/my.yaml]}", Options{Etc: archive(t, "etc/rancher/my.yaml=data-dir: /srv")}, "no volume for /srv"},
		{stock + ", env_file: ../k3s.env}", Options{}, "Set K3S_DATA_DIR under"},
		{stock + ", tmpfs: '/var/lib/rancher/k3s/server/db:size=1g'}", Options{}, "tmpfs at /var/lib/rancher/k3s/server/db,"},
		{stock + ", volumes: [{type: tmpfs, target: /var/lib/rancher/k3s}]}", Options{}, "tmpfs at /var/lib/rancher/k3s,"},
		{stock + " --etcd-arg wal-dir=/wal}", Options{}, "wal-dir=/wal"},
		{stock + ", build: .}", Options{Entrypoint: Replace}, "no volume for /var/lib/rancher/k3s"},
		{stock + `, volumes: ["./k3s:/etc/rancher/k3s:z,ro"]}`, Options{}, "read-only"},
		{stock + ", entrypoint: /start.sh}", Options{}, "--entrypoint keep"},
		{stock + ", extends: base}", Options{}, "uses extends"},
		{stock + "}, b" + stock + "}", Options{}, "bk3s, k3s all run"},
		{stock + "}, install: {}", Options{}, "rename it"},
		{"k3s: {image: rancher/k3s}", Options{}, "--service with one of: k3s"},
		{"k3s: {image: rancher/k3s, command: agent}", Options{Service: "k3s"}, `begin with "server"`},
		{"k3s: [", Options{}, "read compose.yaml"},
	} {
		tt.o.Dir = newProject(t, "compose.yaml", "services: {"+tt.services+"}")
		if tt.o.Etc == nil {
			tt.o.Etc = archive(t)
		}
		if _, err := Setup(tt.o); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.services, err, tt.want)
		}
		if files, _ := os.ReadDir(tt.o.Dir); len(files) != 1 {
			t.Errorf("%s: it left %v", tt.services, files)
		}
	}
}
