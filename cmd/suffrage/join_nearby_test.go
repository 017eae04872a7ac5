package main

import (
	"bytes"
	"context"
	"encoding/json"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
)

// TestJoinListsFleets: an authority on one host, and a new host on the same local network. Both are network namespaces
// that nothing leaves.
func TestJoinListsFleets(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	if !membertest.OwnNetwork(t) {
		return
	}
	newcomer := exec.Command("sleep", "300")
	newcomer.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if err := newcomer.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = newcomer.Process.Kill(); _ = newcomer.Wait() })
	pid := strconv.Itoa(newcomer.Process.Pid)
	for _, line := range []string{
		"ip link add lan type veth peer name lan netns " + pid,
		"ip address add 192.168.77.1/24 dev lan",
		"ip link set lan up",
		"nsenter -t " + pid + " -n ip address add 192.168.77.2/24 dev lan",
		"nsenter -t " + pid + " -n ip link set lan up",
	} {
		args := strings.Fields(line)
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", line, err, out)
		}
	}
	join := func(args ...string) (out, errs string, code int) {
		c := exec.CommandContext(t.Context(), "nsenter", append([]string{"-t", pid, "-n", "suffrage", "join"}, args...)...)
		var stdout, stderr bytes.Buffer
		c.Stdout, c.Stderr = &stdout, &stderr
		_ = c.Run()
		return stdout.String(), stderr.String(), c.ProcessState.ExitCode()
	}

	dir := t.TempDir()
	authority, err := identity.NewAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	at := netip.MustParseAddr("192.168.77.1")
	list, err := authority.SignList(identity.List{Number: 1, Authority: netip.AddrPortFrom(at, admission.DefaultPort), Voters: 1, First: []string{"h1"},
		Hosts: []identity.RosterHost{{Name: "h1", Address: at, Port: identity.DefaultPort, Fingerprint: identity.Fingerprint{1}}}})
	if err != nil {
		t.Fatal(err)
	}
	if err := admission.ListIn(dir).Write(list); err != nil {
		t.Fatal(err)
	}
	// serve runs the authority with these settings until it is stopped.
	serve := func(settings string) (stop func()) {
		path := filepath.Join(t.TempDir(), "suffrage.yaml")
		if err := os.WriteFile(path, []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan int, 1)
		var said bytes.Buffer
		go func() { ended <- run(ctx, []string{"authority", "--dir", dir, "--config", path}, &said, &said) }()
		stop = func() {
			cancel()
			if code := <-ended; code != exitOK {
				t.Errorf("the authority ended with %d: %s", code, &said)
			}
		}
		for admission.Command(ctx, dir, "pending", admission.OwnerRequest{}, &admission.Open{}) != nil {
			if len(ended) > 0 {
				t.Fatalf("the authority ended: %s", &said)
			}
			time.Sleep(10 * time.Millisecond)
		}
		return stop
	}

	stop := serve("host: h1\n")
	out, errs, code := join("-o", "json")
	if code != exitFailed || out != "[]\n" || !strings.Contains(errs, "sudo suffrage host invite") || !strings.Contains(errs, "authority.announce true") {
		t.Errorf("not announced: code %d, %s%s", code, out, errs)
	}
	stop()

	defer serve("host: h1\nauthority: {announce: true}\n")()
	out, errs, code = join("-o", "json")
	var got []view.NearbyFleet
	want := view.NearbyFleet{Host: "h1", Address: "192.168.77.1", Fingerprint: authority.Key().Fingerprint(), Next: "sudo suffrage join 192.168.77.1"}
	if err := json.Unmarshal([]byte(out), &got); err != nil || code != exitOK || len(got) != 1 || got[0] != want {
		t.Errorf("announced: code %d, %v, %s%s", code, err, out, errs)
	}
	out, errs, code = join()
	if text := "The fleet of h1 has the key " + want.Fingerprint.String() + ". To join it:\n  sudo suffrage join 192.168.77.1\n"; code != exitOK || out != text {
		t.Errorf("announced: code %d, %s%s; want %s", code, out, errs, text)
	}
}
