package systemd

import (
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/mesh-tests/part"
)

// TestWholeFleetReboots has clients write while `suffrage host reboot` goes through all three voters.
func TestWholeFleetReboots(t *testing.T) {
	part.In(part.HostsOperate)
	if ranBeside(t) {
		return
	}
	f := newFleet(t, []string{"h1", "h2", "h3"}, nil, "agent:\n  reboot: true\n")
	if err := lease.Create(t.Context(), etcd.OwnLease(f.etcd), fitness.Duration(time.Minute)); err != nil { // or the first holder waits
		t.Fatal(err)
	}
	// Nobody's key alone reboots a host: etcd has to say that it is in maintenance.
	if err := f.client.Order(t.Context(), "h2", host.Order{Verb: membership.Reboot, Term: 1, Operation: "down-20260301t120000"}); err == nil || !strings.Contains(err.Error(), "etcd does not say that h2 is in maintenance") {
		t.Errorf("a reboot without a downtime: %v", err)
	}

	judge := f.written()

	for host, from := range map[string]string{"h1": "h2", "h2": "h3", "h3": "h1"} {
		f.rebootsFrom(host, from)
	}
	judge()
}

// rebootsFrom types the command on another host, and switches the host on when it has gone down.
func (f *fleet) rebootsFrom(host, from string) {
	f.t.Helper()
	m := f.hosts[host]
	var said string
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		// What a fleet lacks at the beginning, such as a comparison of the data, comes by itself.
		for deadline := time.Now().Add(lasting); time.Now().Before(deadline); pause() {
			if said, err = f.hosts[from].as("host", "reboot", host, "--reason", "new kernel"); err == nil || m.down() {
				return
			}
		}
	}()
	eventually(f.t, host+" goes down", func() bool {
		select {
		case <-done:
			f.t.Fatalf("%s did not reboot: %v\n%s", host, err, said)
		default:
		}
		return m.down()
	})
	if code := m.nspawn.ProcessState.ExitCode(); code != rebootCode {
		f.t.Fatalf("%s ended with %d, want a reboot", host, code)
	}
	m.power()
	select {
	case <-done:
	case <-time.After(2 * lasting):
		f.t.Fatalf("%s is back, and nobody says so", host)
	}
	f.t.Logf("%s: %v\n%s", host, err, said)
	if err != nil || !strings.Contains(said, host+" is healthy") {
		f.t.Errorf("%s: %v: %s", host, err, said)
	}
}
