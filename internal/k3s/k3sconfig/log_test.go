package k3sconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLastError(t *testing.T) {
	const at = `time="2026-01-02T03:04:05Z" `
	const shutdown = at + `level=error msg="Shutdown request received: \"etcd cluster join failed: too many learners\""` + "\n"
	const klog = "E0102 03:04:05.000000 7 controllermanager.go:278] "
	for log, want := range map[string]string{
		klog + `"Error building controllers" err="cidr is out of range"` + "\n" + at + "level=error msg=later": "cidr is out of range",
		klog + `"Unhandled Error" err="passing"`: "",

		at + `level=info msg="Starting k3s"`:                                          "",
		`{"level":"error","msg":"of etcd"}`:                                           "",
		at + "level=error msg=one\n" + at + `level=error msg="two \"quoted\"\nwords"`: `two "quoted" words`,
		at + "level=fatal msg=\"the cause\"\n" + at + "level=error msg=later":         "the cause",

		shutdown + at + `level=error msg="Failed to sync: context canceled"`: "etcd cluster join failed: too many learners",
		shutdown + at + `level=fatal msg="Error: context canceled"`:          "etcd cluster join failed: too many learners",
		shutdown + at + `level=fatal msg="of the next start"`:                "of the next start",
	} {
		if got := findLastError(log); got != want {
			t.Errorf("%s: %q, want %q", log, got, want)
		}
	}
}

func TestRedact(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("hunter2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := Settings{"token": {{Value: "K10ab::server:hunter1"}, {}}, "token-file": {{Value: file}}}
	got := s.RedactSecrets("hunter1 hunter2 K10" + strings.Repeat("a", 64) +
		"::node:hunter3 joinKey=hunter4 https://me:hunter5@10.0.0.1:6443/cacerts")
	if strings.Contains(got, "hunter") || !strings.HasSuffix(got, "10.0.0.1:6443/cacerts") {
		t.Error(got)
	}
}

// The error goes into reports and notifications. It may have secrets that this host's settings lack.
func TestLastErrorHidesWhatLooksLikeASecret(t *testing.T) {
	const log = `level=fatal msg="hunter1 fails: password=hunter2, Bearer hunter3hunter3, value:\"hunter4\" \x1b[2J"`
	got := Settings{"token": {{Value: "hunter1"}}}.LastError(log)
	if want := "[secret] fails: password=[hidden] Bearer [hidden], [hidden] [2J"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
