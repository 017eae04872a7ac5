package upgrade

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"suffrage/internal/base/poll"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/lab"
)

const virtualIP = "192.168.50.100"

// Hosts of this version and of the released one share the virtual IP, and no two ever have it.
func TestVirtualIPWithReleasedHosts(t *testing.T) {
	lab.Need(t)
	f := &fleet{t: t}
	f.old, f.new = programs(t)
	t.Setenv("HTTPS_PROXY", "")
	dir, err := os.MkdirTemp("", "") // a short path, for its sockets
	f.do(err)
	f.Fleet, err = lab.NewFleet(t.Context(), lab.Plan{Program: f.old, Dir: dir, Hosts: 3, Voters: 3, Period: 250 * time.Millisecond,
		Mode:    "dry-run", // in mode active an agent would clear the alarm
		Address: map[string]any{"ip": []string{virtualIP + "/24"}}})
	f.do(err)
	defer func() { f.do(f.Close()) }()
	defer f.watchVirtualIP()()
	h1, h2, h3 := f.Node("h1"), f.Node("h2"), f.Node("h3")

	f.install(h1, f.new, "agent")
	f.do(h1.Enable("address"))
	f.waitHolder(h1)
	f.do(h2.Enable("address"))
	f.waitQuiet()
	f.alarm(h1)

	f.install(h2, f.new, "agent", "address")
	f.install(h3, f.new, "agent")
	f.waitQuiet()
	h3.Install(f.old)
	f.do(h3.Enable("address"))
	f.alarm(h1)

	pid, _ := h1.Process("address")
	frozen := time.Now()
	f.do(unix.Kill(pid, unix.SIGSTOP))
	f.waitHolder(h2, h3)
	t.Logf("MOVED in %.1f s: the quiet holder is frozen", time.Since(frozen).Seconds())
	f.do(unix.Kill(pid, unix.SIGCONT))

	f.install(h3, f.new, "address")
	f.waitQuiet()
	f.install(h3, f.old, "agent")
	f.waitQuiet()
}

// install restarts services of a host with another program.
func (f *fleet) install(n *lab.Node, program string, services ...string) {
	f.t.Helper()
	n.Install(program)
	for _, service := range services {
		pid, _ := n.Process(service)
		f.do(n.Restart(service))
		f.wait(fmt.Sprintf("the %s of %s is %s", service, n.Name, program), func() error {
			if now, runs := n.Process(service); now == 0 || now == pid || runs != program {
				return fmt.Errorf("process %d is %s", now, runs)
			}
			return nil
		})
	}
}

// hasVirtualIP asks a host's kernel.
func (f *fleet) hasVirtualIP(n *lab.Node) (has bool) {
	if err := f.Network.In(n.Number, func() error {
		all, err := net.InterfaceAddrs()
		has = slices.ContainsFunc(all, func(a net.Addr) bool { return a.(*net.IPNet).IP.String() == virtualIP })
		return err
	}); err != nil {
		f.t.Error(err)
	}
	return has
}

// watchVirtualIP fails the test if two hosts have the address, until stop is called.
func (f *fleet) watchVirtualIP() (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var done sync.WaitGroup
	done.Go(func() {
		for poll.Sleep(ctx, 50*time.Millisecond) {
			holders := slices.DeleteFunc(slices.Clone(f.Nodes), func(n *lab.Node) bool { return !f.hasVirtualIP(n) })
			if len(holders) > 1 && f.hasVirtualIP(holders[0]) { // so it did not move between the two looks
				f.t.Errorf("%s and %s have the address", holders[0].Name, holders[1].Name)
				return
			}
		}
	})
	return func() { cancel(); done.Wait() }
}

func (f *fleet) waitHolder(among ...*lab.Node) {
	f.t.Helper()
	f.wait("the right host has the address", func() error {
		if !slices.ContainsFunc(among, f.hasVirtualIP) {
			return errors.New("it has not")
		}
		return nil
	})
}

// waitQuiet waits for three seconds in which the holder does not write its record.
func (f *fleet) waitQuiet() {
	f.t.Helper()
	f.wait("the holder does not write", func() error {
		before, _, err1 := etcd.Address{KV: f.Client}.Read(f.t.Context())
		time.Sleep(3 * time.Second)
		after, _, err2 := etcd.Address{KV: f.Client}.Read(f.t.Context())
		if !after.Record.Quiet() || after.Revision != before.Revision || !slices.ContainsFunc(f.Nodes, f.hasVirtualIP) {
			return fmt.Errorf("%+v, then %+v", before, after)
		}
		return errors.Join(err1, err2)
	})
}

// alarm raises NOSPACE for longer than others wait, defragments and disarms. The holder must keep the address.
func (f *fleet) alarm(holder *lab.Node) {
	f.t.Helper()
	ctx := f.t.Context()
	keeps := func(d time.Duration, when string) {
		f.t.Helper()
		for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			if !f.hasVirtualIP(holder) {
				f.t.Fatalf("%s lost the address %s", holder.Name, when)
			}
		}
	}
	list, err := f.Client.MemberList(ctx)
	f.do(err)
	_, err = etcdserverpb.NewMaintenanceClient(f.Client.ActiveConnection()).Alarm(ctx, &etcdserverpb.AlarmRequest{
		Action: etcdserverpb.AlarmRequest_ACTIVATE, MemberID: list.Members[0].ID, Alarm: etcdserverpb.AlarmType_NOSPACE})
	f.do(err)
	keeps(12*time.Second, "during the alarm")
	for _, m := range list.Members {
		_, err = f.Client.Defragment(ctx, m.ClientURLs[0])
		f.do(err)
	}
	_, err = f.Client.AlarmDisarm(ctx, &clientv3.AlarmMember{})
	f.do(err)
	keeps(9*time.Second, "after the alarm")
}
