package main

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/host/secret"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/support"
)

// Every secret of the fleet is where it belongs, and has also leaked into the logs, a recorded decision and the
// history. None reaches the archive, with or without a quorum, and neither does a secret that only another host knows.
func TestSupportHasNoSecret(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := membertest.New(t, membertest.Options{Size: 1})
	f := newSupportFleet(t, c)
	s, other := f.settings["h1"], f.settings["h2"]
	o := owner{t, s.Path}
	must(errors.Join(os.MkdirAll(s.RecordsDir(), 0o700), os.MkdirAll(other.RecordsDir(), 0o700)))
	backupKey, _, err := bundle.NewKey()
	must(err)
	hostKey, caKey := contentOf(t, s.KeyFile()), contentOf(t, filepath.Join(s.AuthorityDir(), "ca.key"))
	code := admission.NewCode(identity.Fingerprint{1}).String()
	login := base64.StdEncoding.EncodeToString([]byte("anna:web-password"))
	const notify, value = "ntfy://:ntfy-password@ntfy.example/private-topic", "value-in-etcd"
	secrets := map[string]struct{ leak, core string }{
		"host key":         {hostKey, strings.Split(hostKey, "\n")[1][24:]},
		"CA key":           {caKey, strings.Split(caKey, "\n")[1][24:]},
		"backup key":       {backupKey, backupKey[16:]},
		"join code":        {"suffrage join 10.0.0.1 " + code, code[26:]},
		"K3s token":        {"K10" + strings.Repeat("3f", 32) + "::server:k3s-password", "k3s-password"},
		"K3s short token":  {"K3S_TOKEN=short-k3s", "short-k3s"},
		"bootstrap token":  {"07401b.f395accd246ae52d", "f395accd246ae52d"},
		"Kubernetes token": {"eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJoMSJ9.c2lnbmF0dXJl", "c2lnbmF0dXJl"},
		"etcd password":    {"https://root:etcd-password@10.0.0.1:2379", "etcd-password"},
		"HTTP login":       {"Authorization: Basic " + login, login},
		"notification URL": {notify, "ntfy-password"},
		"its topic":        {"POST https://ntfy.example/private-topic", "private-topic"},
		"heartbeat URL":    {"GET /api/push/heartbeat-path", "heartbeat-path"},
		"S3 access key":    {"unknown user s3-user-name", "s3-user-name"},
		"S3 secret key":    {"wrong s3/pass+word", "s3/pass+word"},
		"a comment":        {"", "in-a-comment"},
		"a secret of h2":   {"", "only-h2-knows"},
		"a value in etcd":  {"", value},
	}
	log := `{"msg":"apply request took too long","request":"put:<key:\"/a\" value:\"` + value + `\" >"}` + "\n"
	var leaks []string
	for _, x := range secrets {
		log += fmt.Sprintf("%s\nlevel=WARN err=%q\n", x.leak, x.leak)
		leaks = append(leaks, x.leak)
	}
	recorded, err := json.Marshal(map[string]string{"recorded": strings.Join(leaks, "\n")})
	must(err)
	quick := strings.Replace(contentOf(t, o.settings), "timeout: 20s", "timeout: 2s # in-a-comment", 1)
	must(errors.Join(
		os.WriteFile(secret.File(s.Dir), []byte("notify: ['"+notify+"']\nheartbeat_url: https://monitor.example/api/push/heartbeat-path\ns3_access_key: s3-user-name\ns3_secret_key: s3/pass+word\n"), 0o600),
		os.WriteFile(filepath.Join(s.RecordsDir(), "1.inputs.json"), recorded, 0o600),
		os.WriteFile(secret.File(other.Dir), []byte("s3_access_key: user-of-h2\ns3_secret_key: only-h2-knows\n"), 0o600),
		os.WriteFile(filepath.Join(other.RecordsDir(), "1.inputs.json"), []byte(`{"on h2":"only-h2-knows"}`), 0o600),
		os.WriteFile(filepath.Join(s.Dir, "log"), []byte(log), 0o600),
		os.WriteFile(filepath.Join(s.Dir, "journalctl"), []byte("#!/bin/sh\nexec cat \"${0%/*}/log\"\n"), 0o700)))
	t.Setenv("PATH", s.Dir+":"+os.Getenv("PATH"))
	cl, err := s.Etcd.Client()
	must(err)
	defer cl.Close()
	_, err = cl.Put(t.Context(), "/registry/secrets/default/a", value)
	must(err)
	o.says("paused", "pause", "--reason", "pasted "+code)

	collect := func(allHosts bool, wants ...string) support.Archive {
		t.Helper()
		var out strings.Builder
		var r support.Archive
		file := filepath.Join(t.TempDir(), "support.tar.gz")
		args := []string{"report", "--support", file, "-o", "json", "--config", o.settings}
		if allHosts {
			args = append(args, "--all-hosts")
		}
		if code := run(t.Context(), args, &out, t.Output()); code != exitOK {
			t.Fatalf("exit %d", code)
		}
		must(json.Unmarshal([]byte(out.String()), &r))
		r.Print(t.Output())
		if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 {
			t.Errorf("%v, %v", info, err)
		}
		files, err := exec.Command("tar", "-xzOf", file).Output()
		must(err)
		all := string(files) + out.String()
		for name, x := range secrets {
			if strings.Contains(all, x.core) {
				t.Errorf("the archive has %s", name)
			}
		}
		for _, want := range append(wants, "apply request took too long", `{"recorded":`, "member.quota: ") {
			if !strings.Contains(all, want) {
				t.Errorf("the archive lacks %q", want)
			}
		}
		return r
	}
	if r := collect(false, "pasted [hidden]", `"quorum"`); len(r.Missing) > 0 {
		t.Errorf("with a quorum: %+v", r.Missing)
	}
	if r := collect(true, `{"on h2":"[hidden]"}`, "hosts/h2/logs/agent.log"); !slices.Equal(r.MissingHosts, []string{"h3"}) {
		t.Errorf("from all hosts: %+v", r.Missing)
	}
	c.Members[0].Signal(syscall.SIGKILL)
	_, _ = c.Members[0].Wait()
	must(os.WriteFile(o.settings, []byte(quick), 0o600))
	if r := collect(false, "UNKNOWN: cannot tell"); !slices.ContainsFunc(r.Missing, func(g support.Gap) bool { return g.Part == "history.txt" }) {
		t.Errorf("without a quorum: %+v", r.Missing)
	}
}

func TestAllHostsNeedsSupport(t *testing.T) {
	var said strings.Builder
	code := run(t.Context(), []string{"report", "--all-hosts"}, &said, &said)
	if code != exitUsage || !strings.Contains(said.String(), "report --support support.tar.gz --all-hosts") {
		t.Errorf("exit %d: %s", code, &said)
	}
}
