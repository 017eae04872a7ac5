package standby

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// The drop-in asks about a new cluster only if the datastore is gone or removed, and always about a replaced
// one. Only a refusal stops the start.
func TestStartDropIn(t *testing.T) {
	for _, tt := range []struct {
		files    []string
		suffrage string
		starts   bool
	}{
		{[]string{"member/wal/0.wal"}, "test $2 != before-start", true},
		{[]string{"member/wal/0.wal", "tombstone"}, "test $2 != before-start", false},
		{nil, "test $2 != before-start", false},
		{[]string{"member/wal/0.wal"}, "test $2 != not-replaced", false},
		{[]string{"member/wal/0.wal"}, "exit 127", true},
		{nil, "exit 0", true},
		{nil, "exit 2", true}, // an older Suffrage lacks the command
	} {
		r := k3sRig(t)
		for _, file := range tt.files {
			r.Put(r.Datastore+"/"+file, "")
		}
		r.Put("/suffrage", "#!/bin/sh\n"+tt.suffrage+"\n")
		r.Must(os.Chmod(r.underRoot("/suffrage"), 0o755))
		script := "true"
		for line := range strings.Lines(readEmbedded("k3s/start.conf")) {
			if command, ok := strings.CutPrefix(line, "ExecStartPre=/bin/sh -c "); ok {
				script += " && (" + strings.Trim(command, "'\n") + ")"
			}
		}
		script = strings.NewReplacer("$$", "$", r.Datastore, r.underRoot(r.Datastore), byHand.program, r.underRoot("/suffrage")).Replace(script)
		if out, err := exec.Command("sh", "-c", script).CombinedOutput(); (err == nil) != tt.starts {
			t.Errorf("%+v: %v %s", tt, err, out)
		}
	}
}

func TestBeforeStartWithoutDatastore(t *testing.T) {
	for config, want := range map[string]string{
		"cluster-init: true\ntoken: x\n":    "names no server",
		"token: x\n":                        "names no server",
		"server: https://100.64.0.1:6443\n": "no token",
		"a: [\n":                            "cannot be read",
		"cluster-init: true\ntoken: x\nserver: https://100.64.0.1:6443": "",
	} {
		r := k3sRig(t)
		r.Put(r.K3sConfigFile(), config)
		if err := r.BeforeStart(t.Context()); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", config, err, want)
		}
	}
}
