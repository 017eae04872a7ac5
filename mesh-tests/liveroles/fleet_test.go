package liveroles

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

const (
	datastore = "/rancher/k3s/server/db/etcd"
	fence     = "/suffrage/fence.json"
)

// rig is the fleet of testdata/hosts.yml, after h1 has lost its vote to h4. h5 is a K3s agent without Suffrage.
type rig struct {
	*testing.T
	dir, ansible string
	status       view.Status
	// options and playbooks are the arguments of ansible-playbook.
	options, playbooks []string
}

func newRig(t *testing.T) *rig {
	r := &rig{T: t, dir: t.TempDir(), ansible: os.Getenv("SUFFRAGE_ANSIBLE_DIR")}
	if r.ansible == "" {
		t.Skip("SKIPPED: SUFFRAGE_ANSIBLE_DIR is not set: run make ansible-test")
	}
	t.Parallel()
	r.must(os.CopyFS(r.dir, os.DirFS("testdata")))
	r.must(os.CopyFS(filepath.Join(r.dir, "live-roles"), os.DirFS("../../deploy/ansible/live-roles")))
	r.options = []string{"--forks=1", "-i", "hosts.yml", "-i", "live-roles/inventory.yml"}
	r.playbooks = []string{"live-roles/before.yml", "site.yml", "live-roles/after.yml"}

	r.status = view.Status{Host: "node2", Mode: membership.Active, Health: fleet.Health{State: fleet.HealthOK},
		Hosts: []view.HostStatus{{Host: "node1", Role: "standby"}}}
	for _, n := range []string{"2", "3", "4"} {
		r.status.Hosts = append(r.status.Hosts, view.HostStatus{Host: "node" + n, Role: "voter", Grade: fitness.Full})
		r.status.Quorum.Answering = append(r.status.Quorum.Answering, "node"+n)
		r.put("h"+n+"/suffrage/fleet/hosts.signed", "")
		r.putDatastore("h"+n, "node"+n)
	}
	for _, file := range []string{"h1/suffrage/fleet/hosts.signed", "h1" + fence, "h1" + datastore + "/member", "h5/empty"} {
		r.put(file, "")
	}
	r.putJSON("pause.json", membership.Say{})
	r.putJSON("rollout.json", nil)
	r.serveAPI("127.0.0.2")
	return r
}

// serveAPI answers as K3s's server, at the address of the expected first server.
func (r *rig) serveAPI(address string) { r.serve(address, "/cacerts") }

// serve answers only one path, at api_port.
func (r *rig) serve(address, path string) {
	l, err := net.Listen("tcp", address+":0")
	r.must(err)
	mux := http.NewServeMux()
	mux.HandleFunc(path, func(http.ResponseWriter, *http.Request) {})
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: mux}}
	server.StartTLS()
	r.Cleanup(server.Close)
	r.put("group_vars/all.yml", fmt.Sprint("api_port: ", l.Addr().(*net.TCPAddr).Port))
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) put(file, text string) {
	file = filepath.Join(r.dir, file)
	r.must(os.MkdirAll(filepath.Dir(file), 0o755))
	r.must(os.WriteFile(file, []byte(text), 0o644))
}

func (r *rig) putJSON(file string, value any) {
	text, err := json.Marshal(value)
	r.must(err)
	r.put(file, string(text))
}

func (r *rig) putDatastore(host, node string) {
	r.put(host+datastore+"/member/wal/0.wal", "")
	r.put(host+datastore+"/name", node+"-0123abcd")
}

func (r *rig) read(file string) string {
	text, err := os.ReadFile(filepath.Join(r.dir, file))
	r.must(err)
	return string(text)
}

func (r *rig) remove(paths ...string) {
	for _, path := range paths {
		r.must(os.RemoveAll(filepath.Join(r.dir, path)))
	}
}

// silence lets a voter's etcd stop answering.
func (r *rig) silence(node string) {
	q := &r.status.Quorum
	q.Answering = slices.DeleteFunc(slices.Clone(q.Answering), func(n string) bool { return n == node })
	q.Silent, r.status.Health.State = []membership.Silence{{Voter: node}}, fleet.HealthAtRisk
}

func (r *rig) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(r.Context(), filepath.Join(r.ansible, program), args...)
	cmd.Dir = r.dir
	cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8", "HOME="+r.dir, "ANSIBLE_CONFIG="+r.dir+"/ansible.cfg",
		"ANSIBLE_SSH_EXECUTABLE="+r.dir+"/ssh")
	return cmd
}

// outcome is what a run has done.
type outcome struct {
	fails bool
	// hosts are those of the owner's playbook, in its order. changes are the commands that Suffrage got.
	hosts, changes string
	// says is a part of a task's message.
	says string
}

var shownHost = regexp.MustCompile(`"msg": "<(h.*)>"`)

// want runs the playbooks with more arguments.
func (r *rig) want(want outcome, more ...string) {
	r.Helper()
	r.putJSON("status.json", r.status)
	r.put("log", "")
	out, err := r.command("ansible-playbook", slices.Concat(r.options, more, r.playbooks)...).CombinedOutput()
	var hosts []string
	for _, m := range shownHost.FindAllStringSubmatch(string(out), -1) {
		hosts = append(hosts, m[1])
	}
	changes := strings.ReplaceAll(strings.TrimSpace(r.read("log")), "\n", ", ")
	got := outcome{fails: err != nil, hosts: strings.Join(hosts, ", "), changes: changes}
	if regexp.MustCompile(`"msg": ".*` + regexp.QuoteMeta(want.says)).Match(out) {
		got.says = want.says
	}
	if got != want {
		r.Fatalf("got  %+v\nwant %+v\n%s", got, want, out)
	}
}
