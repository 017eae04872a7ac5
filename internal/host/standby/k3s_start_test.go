package standby

import (
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"suffrage/deploy"
)

// The drop-in asks about a new cluster only if the datastore is gone or removed, and always about a replaced
// one. Only a refusal stops the start, unless there is a tombstone.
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
		{[]string{"member/wal/0.wal", "tombstone"}, "exit 127", false},
		{[]string{"member/wal/0.wal", "tombstone"}, "exit 2", false}, // it has crashed
		{[]string{"member/wal/0.wal", "tombstone"}, "exit 0", true},
		{nil, "exit 0", true},
		{nil, "exit 2", true}, // an older Suffrage lacks the command
	} {
		r := k3sRig(t)
		for _, file := range tt.files {
			r.Put(r.Datastore+"/"+file, "")
		}
		r.Put("/suffrage", "#!/bin/sh\n"+tt.suffrage+"\n")
		r.Must(os.Chmod(r.underRoot("/suffrage"), 0o755))
		for _, dropIn := range []string{"k3s/start.conf", "k3s/start-last.conf"} {
			script := "true"
			for line := range strings.Lines(deploy.SystemdFile(dropIn)) {
				if command, ok := strings.CutPrefix(line, "ExecStartPre=/bin/sh -c "); ok {
					script += " && (" + strings.Trim(command, "'\n") + ")"
				}
			}
			script = strings.NewReplacer(dropInDir+"/%n.d/"+StartDropIn, "/", r.Data, r.underRoot(r.Data), "$$", "$",
				r.Datastore, r.underRoot(r.Datastore), byHand.program, r.underRoot("/suffrage")).Replace(script)
			if out, err := exec.Command("sh", "-c", script).CombinedOutput(); (err == nil) != tt.starts {
				t.Errorf("%s, %+v: %v %s", dropIn, tt, err, out)
			}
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

// After each boot systemd would find a drop-in that it has not loaded, and Suffrage starts no such unit.
func TestNoLastDropInOnALateDisk(t *testing.T) {
	for mount, want := range map[string]bool{"/usr/local": false, "/usr": true} {
		r := k3sRig(t)
		r.Put("/proc/self/mountinfo", "2 1 8:2 / "+mount+" rw - ext4 /dev/b rw\n")
		has := slices.ContainsFunc(r.shippedFiles(), func(s ShippedFile) bool { return path.Base(s.Path) == LastStartDropIn })
		if has != want {
			t.Errorf("with %s, Prepare writes %s: %t", mount, LastStartDropIn, has)
		}
	}
}

// The twin is on that disk too. Its checks of the datastore must still follow the check of the marker.
func TestTwinKeepsItsLastChecksOnALateDisk(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	r.Put("/proc/self/mountinfo", "2 1 8:2 / /usr/local rw - ext4 /dev/b rw\n")
	r.Must(os.Remove(r.Path(lastDropInPath(serverUnit, LastStartDropIn))))
	r.prepare()

	lines := r.UnitLines(serverUnit, "ExecStartPre=")
	marker := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, `"$$SUFFRAGE_NEEDS_MARKER" || exit 0`) })
	if marker < 0 || !strings.Contains(strings.Join(lines[marker:], "\n"), "standby before-start") {
		t.Errorf("the unit runs:\n%s", strings.Join(lines, "\n"))
	}
}

// An older release removes only the drop-ins in /etc.
func TestLastChecksEndWithTheFirst(t *testing.T) {
	r := swappedRig(t, "server", "agent")
	r.Must(os.Remove(r.Path(DropInPath(serverUnit, FenceDropIn))))
	if starts, _ := r.Start(serverUnit); starts {
		t.Error("the last checks ignore the fence")
	}
	r.Must(os.Remove(r.Path(DropInPath(serverUnit, StartDropIn))))
	if starts, journal := r.Start(serverUnit); !starts {
		t.Errorf("the last checks still refuse: %s", journal)
	}
}
