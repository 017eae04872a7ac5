package support

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/host/secret"
	"suffrage/internal/rules/distro"
)

// The test for the whole command, with every kind of secret, is TestSupportHasNoSecret in cmd/suffrage.

func write(t *testing.T, file, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o700)); err != nil {
		t.Fatal(err)
	}
}

// newHost is a host on which every service has logged this.
func newHost(t *testing.T, log string) Host {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "log"), log)
	write(t, filepath.Join(dir, "journalctl"), "#!/bin/sh\nexec cat \"${0%/*}/log\"\n")
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return Host{Dir: dir, Records: filepath.Join(dir, "decisions"), Run: func(context.Context, []string, io.Writer) error { return nil }}
}

// collect returns the result and the text of all files.
func collect(t *testing.T, h Host) (Archive, string) {
	t.Helper()
	r, err := Write(t.Context(), filepath.Join(t.TempDir(), "support.tgz"), h)
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("tar", "-xzOf", r.File).Output()
	if err != nil {
		t.Fatal(err)
	}
	return r, string(out)
}

func lacks(r Archive, part string) bool {
	return slices.ContainsFunc(r.Missing, func(g Gap) bool { return g.Part == part })
}

func TestSecretsOfK3s(t *testing.T) {
	secrets := []string{"from-config", "from-drop-in", "from-token-file", "made-by-k3s", "for-the-bucket", "for-etcd"}
	h := newHost(t, "it failed with "+strings.Join(secrets, " and ")+"\n")
	h.K3s = &distro.Paths{DataDir: filepath.Join(h.Dir, "k3s"), ConfigDir: filepath.Join(h.Dir, "config.yaml.d")}
	h.SecretFiles = []string{"", filepath.Join(h.Dir, "password")}
	write(t, h.SecretFiles[1], "for-etcd\n")
	write(t, filepath.Join(h.Dir, "config.yaml"), "token: from-config\netcd-s3-secret-key: for-the-bucket\ntoken-file: "+h.Dir+"/token\n")
	write(t, filepath.Join(h.K3s.ConfigDir, "a.yaml"), "agent-token: from-drop-in\n")
	write(t, filepath.Join(h.Dir, "token"), "from-token-file\n")
	write(t, filepath.Join(h.K3s.DataDir, "server", "token"), "K10"+strings.Repeat("ab", 32)+"::server:made-by-k3s\n")
	r, all := collect(t, h)
	if want := "it failed with " + strings.Repeat(hidden+" and ", len(secrets)-1) + hidden; !strings.Contains(all, want) || lacks(r, "logs") {
		t.Errorf("%+v\n%s", r, all)
	}
}

func TestInheritedKeysAreHidden(t *testing.T) {
	h := newHost(t, "the bucket refuses hunter2")
	h.Kept = t.TempDir()
	write(t, filepath.Join(h.Kept, "inherited-s3"), `{"url":"https://s3.test/bucket","secret_key":"hunter2"}`)
	if _, all := collect(t, h); !strings.Contains(all, "the bucket refuses [hidden]") {
		t.Errorf("the archive has:\n%s", all)
	}
}

func TestNoLogsWithoutTheSecrets(t *testing.T) {
	h := newHost(t, "hunter2\n")
	write(t, secret.File(h.Dir), "s3_secret_key: [hunter2")
	if r, all := collect(t, h); !lacks(r, "logs") || strings.Contains(all, "hunter2") {
		t.Errorf("%+v\n%s", r, all)
	}
}

func TestLimits(t *testing.T) {
	h := newHost(t, "")
	h.Run = func(_ context.Context, args []string, w io.Writer) error {
		if args[0] == "history" {
			_, _ = io.WriteString(w, strings.Repeat("x", 3*maxPart)+"\nthe last line\n")
		}
		return nil
	}
	for day := 'a'; day <= 'z'; day++ {
		write(t, filepath.Join(h.Records, string(day)+".inputs.json"), "{}")
	}
	write(t, filepath.Join(h.Records, "20261201.timeline.jsonl"), strings.Repeat("x", maxRecords+1))
	write(t, filepath.Join(h.Records, "other"), "private")
	if err := os.Symlink("other", filepath.Join(h.Records, "zz.inputs.json")); err != nil {
		t.Fatal(err)
	}
	r, all := collect(t, h)
	for _, part := range []string{"history.txt", "logs", "decisions/zz.inputs.json", "decisions/20261201.timeline.jsonl"} {
		if !lacks(r, part) || !strings.Contains(all, part+": ") {
			t.Errorf("it does not say that %s is incomplete: %+v", part, r.Missing)
		}
	}
	if !slices.Contains(r.Parts, "decisions/z.inputs.json") || slices.Contains(r.Parts, "decisions/a.inputs.json") {
		t.Errorf("not the newest decisions: %v", r.Parts)
	}
	if !strings.Contains(all, "the last line") || strings.Contains(all, "xxx") || strings.Contains(all, "private") {
		t.Errorf("%.2000s", all)
	}
	if _, err := Write(t.Context(), r.File, h); err == nil {
		t.Error("it replaces a file")
	}
}
