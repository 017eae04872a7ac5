package scenarios

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mdlayher/arp"
	"golang.org/x/sys/unix"

	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// shared is the address that the hosts of TestAddress hold by turns.
var shared = netip.MustParseAddr("192.168.50.100")

// The holder of the virtual IP fails in every way, one after the other: its host loses its power, it
// or its process is frozen for longer than the address may stay, the host is cut off from etcd, both ways
// and one way only, its server ends or hangs, and its owner takes it down. Each time another
// host has the address, and no two ever answer for it: the neighbours hear everybody all the time, also
// a host that is cut off from the others. The address does not return by itself. All that time the clock of
// h1 is an hour ahead.
func TestAddress(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	plan := lab.Plan{Hosts: 3, Voters: 3, Controllers: []string{"h1", "h2"}, Period: 100 * time.Millisecond,
		Address: map[string]any{"ip": []string{shared.String() + "/24"}, "serves": []int{6443}}}
	if plan.ClockProgram = os.Getenv("SUFFRAGE_CLOCK_BIN"); plan.ClockProgram != "" {
		plan.Clocks = map[string]time.Duration{"h1": time.Hour}
	}
	f := start(t, plan)
	servers := map[string]*http.Server{}
	var hangs atomic.Value // the host whose server does not answer
	hangs.Store("")
	for _, n := range f.Nodes {
		servers[n.Name] = f.serve(n.Name, &hangs)
	}
	heard := f.listen()
	for _, n := range f.Nodes {
		f.do(n.Enable("address"))
	}
	f.wait("a host has the address", func() bool { return heard.last() != "" })
	f.up()

	process := func(signal unix.Signal) func(string) error {
		return func(holder string) error {
			pid, _ := f.Node(holder).Process("address")
			return unix.Kill(pid, signal)
		}
	}
	others := func(holder string) []string {
		return slices.DeleteFunc(f.names(), func(n string) bool { return n == holder })
	}
	heal := func(string) error { return f.Heal() }
	oneWay := func(out bool) func(string) error {
		return func(holder string) error {
			for _, other := range others(holder) {
				from, to := other, holder
				if out {
					from, to = holder, other
				}
				if err := f.OneWay(from, to, lab.Link{Cut: true}); err != nil {
					return err
				}
			}
			return nil
		}
	}
	say := func(args ...string) func(string) error {
		return func(holder string) error {
			all := append([]string{"host", args[0], holder}, args[1:]...)
			_, err := f.Node(others(holder)[0]).Suffrage(t.Context(), all...)
			return err
		}
	}
	for _, tt := range []struct {
		fault       string
		begin, over func(holder string) error
	}{
		{"its process is frozen", process(unix.SIGSTOP), process(unix.SIGCONT)},
		{"its host loses its power", func(h string) error { return f.Node(h).PowerOff(t.Context()) }, func(h string) error { return f.Node(h).Boot() }},
		{"its host is frozen", func(h string) error { return f.Node(h).Freeze() }, func(h string) error { return f.Node(h).Thaw() }},
		{"its host is cut off", func(h string) error { return f.Apart([]string{h}, others(h)) }, heal},
		{"nothing that its host sends arrives", oneWay(true), heal},
		{"nothing arrives at its host", oneWay(false), heal},
		{"its server ends", func(h string) error { return servers[h].Close() }, func(h string) error { servers[h] = f.serve(h, &hangs); return nil }},
		{"its server hangs", func(h string) error { hangs.Store(h); return nil }, func(string) error { hangs.Store(""); return nil }},
		{"its service is stopped", process(unix.SIGTERM), nil},
		{"its owner takes it down", say("down", "--by", "anna"), say("up", "--by", "anna")},
	} {
		holder := heard.last()
		began := time.Now()
		f.fault(holder+" has the address, and "+tt.fault, tt.begin(holder))
		f.wait("another host has the address", func() bool { return heard.last() != holder })
		next := heard.last()
		t.Logf("MOVED in %.1f s: %s", heard.first(next, began).Sub(began).Seconds(), tt.fault)
		f.wait("clients reach "+next, func() bool { return f.serving() == next })
		if tt.over != nil {
			f.ended(holder+" is as before", tt.over(holder))
		}
		f.up()
		heard.expect(f, next)
	}

	// A process that was killed starts again, and its host may be the next holder as well.
	holder := heard.last()
	began := time.Now()
	f.fault("the process of "+holder+" is killed", process(unix.SIGKILL)(holder))
	f.wait("the address is gone", func() bool { return f.serving() == "" })
	f.wait("a host has the address again", func() bool { return f.serving() != "" })
	t.Logf("MOVED in %.1f s: its process is killed", time.Since(began).Seconds())
	heard.expect(f, heard.last())
}

// serve has a host answer at port 6443 with its name, unless it hangs.
func (f *fleet) serve(host string, hangs *atomic.Value) *http.Server {
	f.t.Helper()
	var l net.Listener
	f.do(f.Network.In(f.Node(host).Number, func() (err error) {
		l, err = net.Listen("tcp", ":6443")
		return err
	}))
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if hangs.Load() == host {
			<-r.Context().Done()
			return
		}
		fmt.Fprint(w, host)
	})}
	go func() { _ = s.Serve(l) }()
	f.t.Cleanup(func() { _ = s.Close() })
	return s
}

// serving is the host that a client of the address reaches.
func (f *fleet) serving() string {
	c := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	r, err := c.Get("http://" + netip.AddrPortFrom(shared, 6443).String())
	if err != nil {
		return ""
	}
	defer r.Body.Close()
	b, _ := io.ReadAll(r.Body)
	return string(b)
}

// neighbour asks for the address all the time, and notes every answer.
type neighbour struct {
	hosts map[string]string // by MAC address

	mu      sync.Mutex
	answers []answer // the first and the last of each run of answers by one host
	checked int      // of them
}

type answer struct {
	host        string
	first, last time.Time
}

func (f *fleet) listen() *neighbour {
	f.t.Helper()
	n := &neighbour{hosts: map[string]string{}}
	for _, node := range f.Nodes {
		mac, err := f.LAN.MAC(f.Network, node.Number)
		f.do(err)
		n.hosts[mac.String()] = node.Name
	}
	i, err := f.LAN.Interface()
	f.do(err)
	c, err := arp.Dial(i)
	f.do(err)
	ctx, end := context.WithCancel(context.Background())
	var both sync.WaitGroup
	both.Go(func() {
		for ctx.Err() == nil {
			_ = c.Request(shared)
			time.Sleep(10 * time.Millisecond)
		}
	})
	both.Go(func() {
		for {
			p, _, err := c.Read()
			if err != nil {
				return
			}
			if p.SenderIP == shared {
				n.note(p.SenderHardwareAddr.String())
			}
		}
	})
	f.t.Cleanup(func() { end(); c.Close(); both.Wait() })
	return n
}

func (n *neighbour) note(mac string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	host := n.hosts[mac]
	if host == "" {
		host = mac
	}
	now := time.Now()
	if k := len(n.answers); k > 0 && n.answers[k-1].host == host {
		n.answers[k-1].last = now
		return
	}
	n.answers = append(n.answers, answer{host, now, now})
}

// last is the host that answered last.
func (n *neighbour) last() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.answers) == 0 {
		return ""
	}
	return n.answers[len(n.answers)-1].host
}

// first is when a host first answered after a time.
func (n *neighbour) first(host string, after time.Time) time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, a := range n.answers {
		if a.host == host && a.first.After(after) {
			return a.first
		}
	}
	return time.Time{}
}

// expect checks that since the last time one host answered after the other, and then only this one: if two
// had the address, their answers would alternate.
func (n *neighbour) expect(f *fleet, host string) {
	f.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	fresh := n.answers[n.checked:]
	if len(fresh) > 2 || fresh[len(fresh)-1].host != host {
		var said []string
		for _, a := range fresh {
			said = append(said, fmt.Sprintf("%s %s to %s", a.host, a.first.Format("04:05.000"), a.last.Format("04:05.000")))
		}
		f.fail("not one host after the other, with %s as the last: %s", host, strings.Join(said, ", "))
	}
	n.checked = len(n.answers) - 1
}
