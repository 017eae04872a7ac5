package scenarios

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// Real agents see one fault of a voter after the other. status and explain name its cause, and give the remedy before any removal.
func TestStatusNamesCauses(t *testing.T) {
	part.In(part.MeshMeasuring)
	f := start(t, lab.Plan{Hosts: 3, Voters: 3, Controllers: []string{"h1"}, Disks: []string{"h3"}, Mode: "dry-run",
		Period: 200 * time.Millisecond})
	f.up()
	for _, fault := range []struct {
		link  lab.Link
		words []string
	}{
		{lab.Link{Ports: []uint16{2380}}, []string{"h3 is cut off from its peers.", "Open the peer port"}},
		{lab.Link{MaxSize: 1280}, []string{"h3 is cut off from its peers.", "large packets", "MTU"}},
		{lab.Link{Delay: 40 * time.Millisecond}, []string{"h3's link is slow."}},
		{lab.Link{Loss: 0.05}, []string{"h3's link loses packets."}},
	} {
		f.do(f.Around("h3", fault.link))
		f.diagnosed("h3", fault.words...)
		f.heal()
		f.up()
	}

	f.Disk("h3").Slow("", 40*time.Millisecond)
	f.diagnosed("h3", "h3's disk is slow.")
	f.Disk("h3").Slow("", 0)
	f.Disk("h3").Slow(datastore, 1200*time.Millisecond)
	f.diagnosed("h3", "h3's disk stalls.")
	f.Disk("h3").Slow(datastore, 0)

	pid, _ := f.Node("h2").Process("member")
	if pid <= 0 {
		t.Fatal("h2 runs no member")
	}
	f.do(syscall.Kill(pid, syscall.SIGSTOP))
	f.diagnosed("h2", "h2's etcd hangs.", "systemctl restart")
	f.do(f.Node("h2").Crash("member"))
	f.diagnosed("h2", "h2's etcd has restarted.", "journalctl")
}

// diagnosed waits until status and explain have all these words before they mention a removal.
func (f *fleet) diagnosed(host string, words ...string) {
	f.t.Helper()
	for _, command := range [][]string{{"status"}, {"explain", host}} {
		f.wait(command[0]+" says: "+words[0], func() bool {
			said, _ := f.Node(f.seat).Suffrage(f.t.Context(), command...)
			said, _, _ = strings.Cut(strings.Join(strings.Fields(said), " "), "gone for good")
			for _, w := range words {
				if !strings.Contains(said, w) {
					return false
				}
			}
			return true
		})
	}
}
