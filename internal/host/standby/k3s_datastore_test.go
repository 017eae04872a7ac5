package standby

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	usualEtcd = "/var/lib/rancher/k3s/server/db/etcd"
	usualLog  = usualEtcd + "/member/wal/0.wal"
	usualDB   = usualEtcd + "/member/snap/db"
	movedEtcd = "/data/k3s/server/db/etcd"

	founds   = "cluster-init: true\n"
	joins    = "server: https://100.64.0.1:6443\ntoken: x\n"
	movesLog = "etcd-arg: [wal-dir=/nvme/wal]\n"
)

// serverWith is a K3s server with this config.yaml and these files.
func serverWith(t *testing.T, config string, files ...string) *rig {
	r := k3sRig(t)
	r.Put(r.K3sConfigFile(), config)
	for _, file := range files {
		r.Put(file, "")
	}
	return r
}

// wantError checks that an error has a text. An empty text wants no error.
func wantError(t *testing.T, what string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%s: %v, want %q", what, err, want)
	}
}

func TestStartWithMovedDatastore(t *testing.T) {
	for _, tt := range []struct {
		why, config string
		files       []string
		refusal     string
	}{
		{"the only server has its log on another disk", founds + movesLog, []string{usualDB, "/nvme/wal/0.wal"}, ""},
		{"so has a server that joined", joins + movesLog, []string{usualDB, "/nvme/wal/0.wal"}, ""},
		{"a relative path starts in server", founds + "etcd-arg: wal-dir=log", []string{usualDB, "/var/lib/rancher/k3s/server/log/0.wal"}, ""},
		{"the last argument counts", founds + "etcd-arg: [wal-dir=/old, --WAL-DIR=/new]", []string{usualDB, "/new/0.wal"}, ""},
		{"commas", founds + `etcd-arg: "name=a,wal-dir=/a,b,log-outputs=c,d"`, []string{usualDB, "/a,b/0.wal"}, ""},
		{"an argument names the usual place", "etcd-arg: wal-dir=" + usualEtcd + "/member/wal/", []string{usualLog}, ""},
		{"all of etcd's files have moved", founds + "etcd-arg: data-dir=/etcd", []string{"/etcd/member/wal/0.wal"}, ""},
		{"all of K3s's files have moved", "data-dir: /data/k3s", []string{movedEtcd + "/member/wal/0.wal"}, ""},
		{"they have moved to a home folder", "data-dir: ~/k3s", []string{"/root/k3s/server/db/etcd/member/wal/0.wal"}, ""},

		{"the log has not moved with its setting", joins + movesLog, []string{usualDB, usualLog}, "wal-dir=/nvme/wal"},
		{"etcd's files have not", joins + "etcd-arg: data-dir=/etcd", []string{usualDB, usualLog}, "data-dir=/etcd"},
		{"K3s's files have not", founds + "data-dir: /data/k3s", []string{usualDB, usualLog}, "data-dir is /data/k3s by /etc/rancher/k3s/config.yaml"},
		{"only an old log is left", joins + movesLog, []string{"/nvme/wal/0.wal"}, "wal-dir=/nvme/wal"},
		{"the member was removed", joins + movesLog, []string{usualDB, "/nvme/wal/0.wal", usualEtcd + "/tombstone"}, "wal-dir=/nvme/wal"},
		{"K3s would start on SQLite", movesLog, []string{usualDB, "/nvme/wal/0.wal"}, "second cluster"},
		{"or on another datastore", founds + movesLog + "datastore-endpoint: postgres://db", []string{usualDB, "/nvme/wal/0.wal"}, "second cluster"},
		{"K3s could join again during a swap", joins + movesLog, []string{usualDB, "/nvme/wal/0.wal", shippedData + "/swap.json"}, "a swap takes this host's vote"},
		{"the token has moved too", "data-dir: /data/k3s\ntoken-file: /var/lib/rancher/k3s/server/token", []string{movedEtcd + "/member/wal/0.wal"}, "suffrage standby prepare"},
	} {
		r := serverWith(t, tt.config, tt.files...)
		wantError(t, tt.why, r.BeforeStart(t.Context()), tt.refusal)
		_, err := r.CheckMovedDatastore(t.Context())
		wantError(t, tt.why+", at every start", err, tt.refusal)
		for _, file := range tt.files {
			if _, err := os.Stat(r.underRoot(file)); err != nil {
				t.Errorf("%s: %v", tt.why, err)
			}
		}
	}
}

func TestEverySourceCanMoveTheDatastore(t *testing.T) {
	const unit = dropInDir + "/k3s.service"
	for file, text := range map[string]string{
		"/etc/rancher/k3s/config.yaml.d/disk.yaml": "etcd-arg+: [wal-dir=/new]",
		unit:                 "ExecStart=/usr/local/bin/k3s server --etcd-arg wal-dir=/new",
		unit + ".env":        "K3S_DATA_DIR=/new",
		unit + ".d/own.conf": "Environment=K3S_CONFIG_FILE=/etc/other.yaml",
	} {
		r := serverWith(t, founds, usualLog)
		r.Put("/etc/other.yaml", "d: /new")
		r.Put(file, text)
		_, err := r.CheckMovedDatastore(t.Context())
		wantError(t, file, err, "/new")
	}
}

// The check runs before every start of a voter, so it refuses only what it knows.
func TestUnknownPlaceAllowsTheStart(t *testing.T) {
	for why, tt := range map[string]struct {
		change  func(*rig)
		refusal string
	}{
		"K3s has lost its data-dir":   {func(*rig) {}, "is /var/lib/rancher/k3s by default"},
		"a wrapper may have it":       {func(r *rig) { r.Put(dropInDir+"/k3s.service", "ExecStart=/opt/k3s.sh server") }, ""},
		"the path is relative":        {func(r *rig) { r.Put(r.K3sConfigFile(), "data-dir: k3s") }, ""},
		"its settings cannot be read": {func(r *rig) { r.Put(r.K3sConfigFile(), "a: [") }, ""},
		"systemd does not answer":     {func(r *rig) { r.Units.Err = os.ErrDeadlineExceeded }, ""},
		"a link leads there": {func(r *rig) {
			r.Must(os.Symlink(r.underRoot("/data"), r.underRoot("/var/lib/rancher")))
		}, ""},
	} {
		r := serverWith(t, founds, movedEtcd+"/member/wal/0.wal")
		r.K3s.DataDir, r.Datastore = "/data/k3s", movedEtcd
		tt.change(r)
		_, err := r.CheckMovedDatastore(t.Context())
		wantError(t, why, err, tt.refusal)
	}
}

// A stopped server whose datastore is elsewhere looks like a standby.
func TestPrepareFencesNoMovedDatastore(t *testing.T) {
	for _, tt := range []struct {
		config  string
		files   []string
		refusal string
	}{
		{"etcd-arg: data-dir=/etcd", []string{"/etcd/member/wal/0.wal"}, "data-dir=/etcd"},
		{"data-dir: /data/k3s", []string{movedEtcd + "/member/wal/0.wal"}, "data-dir is /data/k3s"},
		{movesLog, []string{usualDB, "/nvme/wal/0.wal"}, "wal-dir=/nvme/wal"},
		{movesLog, nil, ""},
	} {
		_, err := serverWith(t, tt.config, tt.files...).Prepare(t.Context(), true)
		wantError(t, tt.config, err, tt.refusal)
	}
}

func TestMovedLogKeepsAHostFromAVote(t *testing.T) {
	lacks := strings.Join(serverWith(t, joins+movesLog).Lacks(t.Context()), "\n")
	if want := "k3s is wrong: etcd-arg in /etc/rancher/k3s/config.yaml has wal-dir=/nvme/wal"; !strings.Contains(lacks, want) {
		t.Errorf("it lacks %s\nwant %s", lacks, want)
	}
}

// K3s and Suffrage both follow a link in place of the log's folder.
func TestLinkedLogIsNoMove(t *testing.T) {
	r := serverWith(t, founds, usualDB, "/nvme/wal/0.wal")
	r.Must(os.Symlink(r.underRoot("/nvme/wal"), r.underRoot(filepath.Dir(usualLog))))
	r.Must(r.TryStart(t.Context()))
	r.Must(r.BeforeStart(t.Context()))
}
