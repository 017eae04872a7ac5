package systemd

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/mesh-tests/apart"
	"suffrage/mesh-tests/scripted"
)

// scriptDir is the directory of the script, below source.
const scriptDir = "samples"

// ranBeside runs a test beside others: in a process with a network of its own, with the lab program, and with
// scripted samples. It returns false in that process. A test that is not about measuring begins with
//
//	if ranBeside(t) {
//		return
//	}
//
// Without a lab program, as in make package-test, the test runs alone and with real probes.
func ranBeside(t *testing.T) bool {
	t.Helper()
	return ranApart(t, apart.Run)
}

// ranAlone is ranBeside for a fleet that needs all cores. No other test runs meanwhile.
func ranAlone(t *testing.T) bool {
	t.Helper()
	return ranApart(t, apart.RunAlone)
}

func ranApart(t *testing.T, run func(*testing.T, func(*exec.Cmd))) bool {
	t.Helper()
	if apart.Inside() || lab.why != "" || os.Getenv(scripted.ProgramVariable) == "" {
		return false
	}
	run(t, func(cmd *exec.Cmd) {
		cmd.Env = append(cmd.Env, imageVariable+"="+prepareImage(t))
		cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS | syscall.CLONE_NEWNET
	})
	return true
}

// prepareApart prepares the namespaces that ranBeside made, and the script.
func prepareApart() (err error) {
	lab.program = os.Getenv(scripted.ProgramVariable)
	if err := errors.Join(os.MkdirAll("/run/netns", 0o755), syscall.Mount("netns", "/run/netns", "tmpfs", 0, "")); err != nil {
		return fmt.Errorf("mount /run/netns: %w", err)
	}
	// systemd-nspawn gives a host the /sys of this network, and the agent looks for its eth0 there.
	for _, command := range []string{"link set lo up", "link add eth0 type veth peer name eth1"} {
		if out, err := exec.Command("ip", strings.Fields(command)...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %s: %w: %s", command, err, out)
		}
	}
	lab.script, err = scripted.Create(filepath.Join(lab.dir, "release", scriptDir), scripted.Script{})
	return err
}

// followScript gives all units of a host the path of the script. With one thread each they waste less time on waking up.
func (m *machine) followScript() {
	m.t.Helper()
	path := filepath.Join(source, scriptDir, scripted.FileName)
	m.must(m.write("up/etc/systemd/system.conf.d/samples.conf", "[Manager]\nDefaultEnvironment="+scripted.Variable+"="+path+" GOMAXPROCS=1\n"))
}

// script changes what the agents of a test that runs beside others report.
func script(t *testing.T, edit func(*scripted.Script)) {
	t.Helper()
	if lab.script == nil {
		t.Skip("SKIPPED: no lab program follows a script: run make systemd")
	}
	if err := lab.script.Change(edit); err != nil {
		t.Fatal(err)
	}
}

// scriptDelay adds a delay to the round trips that the agents report for these hosts.
func scriptDelay(t *testing.T, delay time.Duration, hosts ...string) {
	t.Helper()
	script(t, func(s *scripted.Script) {
		for _, host := range hosts {
			s.Hosts[host] = scripted.Host{Delay: delay}
		}
	})
}
