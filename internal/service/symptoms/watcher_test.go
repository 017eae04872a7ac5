package symptoms

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/base/tcpinfo"
	"suffrage/internal/host/pressure"
	"suffrage/internal/rules/cause"
	"suffrage/probes"
)

const (
	period = 3 * time.Second
	// undialable has an invalid port, so a ping fails without a packet.
	undialable = "http://127.0.0.1:99999/metrics"
)

var fast, gone = pingResult{state: answered}, pingResult{state: refused}

// host feeds a Watcher by a clock of its own.
type host struct {
	*Watcher
	now time.Time
}

// newHost has been healthy for a minute.
func newHost() *host {
	h := &host{now: time.Unix(1e9, 0)}
	h.Watcher = New(Options{Period: period, Now: func() time.Time { return h.now }})
	h.pings(20, fast)
	h.AddMetrics(page(0))
	return h
}

func (h *host) pings(rounds int, results ...pingResult) {
	for range rounds {
		for _, r := range results {
			h.now = h.now.Add(period)
			h.process.record(h.now, r, 0)
		}
	}
}

// page has so many fsyncs above two seconds.
func page(stalls uint64) probes.EtcdMetrics {
	return probes.EtcdMetrics{WALFsync: probes.Histogram{Count: stalls, Buckets: []probes.Bucket{{Le: 2}, {Le: math.Inf(1), Count: stalls}}}}
}

func TestSymptoms(t *testing.T) {
	const second = fitness.Duration(time.Second)
	var h *host
	slow := pingResult{answered, 100 * time.Millisecond}
	endConnections := func(info tcpinfo.Info) {
		l := h.AddLink("h2")
		l.recordEnd(&linkConn{}, info)
		l.recordEnd(&linkConn{}, info)
	}
	for _, test := range []struct {
		name   string
		happen func()
		want   *fitness.Symptoms
	}{
		{"healthy", func() {}, nil},
		{"busy", func() { h.load.CPU = 0.99; h.pings(9, slow, fast, fast, fast, fast) }, nil},
		{"starved", func() { h.load.CPU = 0.9; h.pings(30, slow) },
			&fitness.Symptoms{Paused: 1, LongestPause: second / 10, Load: fitness.Load{CPU: 0.9}}},
		{"a slow start", func() { h.pings(1, gone); h.pings(9, slow); h.AddMetrics(page(1)) }, nil},
		{"a hang", func() { h.pings(1, pingResult{waiting, period}) },
			&fitness.Symptoms{Hung: 3 * second, LongestPause: 3 * second, Paused: 0.05}},
		{"a crash loop", func() { h.AddRestart(); h.pings(1, gone, fast); h.AddRestart() }, &fitness.Symptoms{Restarts: 2}},
		{"each crash counts once", func() { h.process.record(h.now, gone, 3); h.AddRestart() }, &fitness.Symptoms{Restarts: 3}},
		{"a stall", func() { h.AddMetrics(page(1)); h.AddMetrics(page(2)) },
			&fitness.Symptoms{Stalls: []fitness.DiskStall{{Signal: fitness.WALFsync, Count: 2, Over: 2 * second}}}},
		{"an old stall", func() { h.AddMetrics(page(1)); h.pings(201, fast) }, nil},
		{"a sleep during an fsync", func() { h.now = h.now.Add(time.Minute); h.AddMetrics(page(1)) }, nil},
		{"no leader", func() {
			for range 2 {
				h.pings(10, fast)
				h.AddMetrics(probes.EtcdMetrics{Leaderless: true})
			}
		}, &fitness.Symptoms{Leaderless: 30 * second}},
		{"a standby with a pod at its limit", func() { h.load.Memory = 0.6; h.pings(201, gone) }, nil},
		{"a standby after an OOM kill", func() { h.load.OOMKills = 1; h.pings(201, gone) }, &fitness.Symptoms{Load: fitness.Load{OOMKills: 1}}},
		{"lost large packets", func() { endConnections(tcpinfo.Info{InFlight: true, Resent: 4}) },
			&fitness.Symptoms{Losses: []fitness.PacketLoss{{Peer: "h2", LargeLost: 2}}}},
		{"a frozen peer", func() { endConnections(tcpinfo.Info{Sent: 2}) }, nil},
	} {
		h = newHost()
		test.happen()
		got := h.summarize(h.now)
		if got != nil {
			got.Span = 0
		}
		if !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: got %+v, want %+v", test.name, got, test.want)
		}
	}
}

func TestNeedlessRetransmissionsAreNoLoss(t *testing.T) {
	var c linkConn
	var got []int
	for _, info := range []tcpinfo.Info{{Resent: 1}, {Resent: 1, Needless: 1}, {Resent: 6, Needless: 1}, {Resent: 6, Needless: 1}} {
		got = append(got, c.countLoss(info))
	}
	if want := []int{0, 0, 0, 1}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOldRestartsOfTheUnitDoNotCount(t *testing.T) {
	count, now := 40, time.Unix(1e9, 0)
	u := unitWatcher{source: func(context.Context) (int, bool, error) { count += 3; return count, true, nil }}
	if first, next := u.countNew(t.Context(), now, gone), u.countNew(t.Context(), now.Add(unitInterval), gone); first != 0 || next != 3 {
		t.Errorf("got %d and %d new restarts, want 0 and 3", first, next)
	}
}

// kernel is what a host has counted since its boot. A thousandth of its memory is one kB.
type kernel struct{ second, swapIns, majorFaults, used int64 }

// write puts the kernel's files below root. Each major fault rereads 20 pages.
func (k kernel) write(t *testing.T, root string) {
	t.Helper()
	dir := filepath.Join(root, "proc")
	vmstat := fmt.Appendf(nil, "pswpin %d\npgmajfault %d\nworkingset_refault_file %d\n", k.swapIns, k.majorFaults, 20*k.majorFaults)
	meminfo := fmt.Appendf(nil, "MemTotal: 1000 kB\nMemAvailable: %d kB\n", 1000-k.used)
	err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(dir+"/vmstat", vmstat, 0o644), os.WriteFile(dir+"/meminfo", meminfo, 0o644))
	if err != nil {
		t.Fatal(err)
	}
}

// read lets the meter read the kernel.
func (k kernel) read(t *testing.T, m *loadMeter) fitness.Load {
	t.Helper()
	k.write(t, m.root)

	now := time.Unix(k.second, 0)
	followsGap := m.now != nil && now.Sub(m.now()) >= sleepGap
	m.now = func() time.Time { return now }
	if followsGap {
		m.resume(false)
	}
	return m.measure(t.Context(), fast, "")
}

func TestLoadMeterSeesSwapping(t *testing.T) {
	m := &loadMeter{root: t.TempDir()}
	var load fitness.Load
	for second := range int64(20) {
		load = kernel{second: second, swapIns: 3000 * second}.read(t, m)
	}
	if load.SwapIns != 3000 || !cause.IsShortage(load) {
		t.Errorf("got %+v, want 3000 pages a second", load)
	}
}

func TestStandbyReportsThatItThrashes(t *testing.T) {
	root, now := t.TempDir(), time.Unix(1e9, 0)
	clock := func() time.Time { return now }
	w, m := New(Options{Period: period, Now: clock}), &loadMeter{root: root, now: clock}
	for second := range int64(20) {
		now = now.Add(time.Second)
		kernel{majorFaults: 200 * second, used: 930}.write(t, root)
		w.load = m.measure(t.Context(), gone, "")
		w.process.record(now, gone, 0)
	}
	if s := w.summarize(now); s == nil || s.Load.MajorFaults != 200 || !m.searched.IsZero() {
		t.Errorf("got %+v, and a search for etcd at %v; want 200 major faults a second, and no search", s, m.searched)
	}
}

func TestLoadAfterTheAgentStoodStill(t *testing.T) {
	for _, c := range []struct {
		name    string
		reads   []kernel
		isShort bool
	}{
		{"the host still thrashes", []kernel{{0, 0, 0, 300}, {100, 0, 20_000, 930}}, true},
		{"the memory is free again", []kernel{{0, 0, 0, 300}, {5, 0, 0, 930}, {100, 0, 20_000, 300}}, true},
		{"a quiet gap follows", []kernel{{0, 0, 0, 930}, {40, 0, 20_000, 930}, {55, 0, 20_000, 300}}, true},
		{"a pod thrashes at its own limit", []kernel{{0, 0, 0, 300}, {100, 0, 20_000, 300}}, false},
		{"a frozen container thaws", []kernel{{0, 0, 0, 930}, {40, 0, 20_000, 930}, {3600, 0, 20_000, 930}}, false},
	} {
		m := &loadMeter{root: t.TempDir()}
		var load fitness.Load
		for _, k := range c.reads {
			load = k.read(t, m)
		}
		if cause.IsShortage(load) != c.isShort {
			t.Errorf("%s: got %+v, want a shortage: %t", c.name, load, c.isShort)
		}
	}
}

// Otherwise the host would look idle during the sleep, and the sleep like a pause of etcd.
func TestShortageDoesNotOutlastASleep(t *testing.T) {
	m := &loadMeter{root: t.TempDir()}
	for second := range int64(20) {
		kernel{second: second, swapIns: 3000 * second}.read(t, m)
	}

	m.resume(true)
	if load := (kernel{second: 20, swapIns: 60_000}).read(t, m); cause.IsShortage(load) || m.isPauseShared() {
		t.Errorf("got %+v from %d reads", load, len(m.reads))
	}
}

// A host swaps, and then its agent does not run for 100 s.
func TestShortageOutlastsAStallButNoSleep(t *testing.T) {
	const gap, roundsBefore = 100 * time.Second, 10

	for name, sleeps := range map[string]bool{"stall": false, "sleep": true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			root, round := t.TempDir(), 0
			var slept time.Duration // Go's clock does not count it
			w := New(Options{Metrics: undialable, Root: root, Period: period, RecordStall: func(time.Duration) {},
				Now: func() time.Time { return time.Now().Add(slept) }})

			w.Run(ctx, func(*fitness.Symptoms) {
				round++
				kernel{swapIns: 100_000 * int64(round)}.write(t, root)

				switch {
				case round < roundsBefore:
				case round > roundsBefore:
					stop()
				case sleeps:
					slept = gap
				default:
					time.Sleep(gap)
				}
			})

			if want := !sleeps; cause.IsShortage(w.load) != want {
				t.Errorf("after a %s: got %+v, want a shortage: %t", name, w.load, want)
			}
		})
	}
}

func TestShortageThatStoppedTheAgentShowsForAMinute(t *testing.T) {
	const gap = 100
	m := &loadMeter{root: t.TempDir()}
	kernel{used: 930}.read(t, m)

	for second := int64(0); second <= 70; second += 5 {
		load := kernel{second: gap + second, majorFaults: 20_000, used: 300}.read(t, m)
		if want := second < 60; cause.IsShortage(load) != want {
			t.Errorf("%d s after the agent has resumed: got %+v, want a shortage: %t", second, load, want)
		}
	}
}

func TestPingTellsAHangFromAStop(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a ping reached a handler") }))
	ping := newProcessPing("http://" + server.Listener.Addr().String() + "/metrics")
	defer ping.close()
	await := func(what string, state pingState) {
		polltest.Until(t, time.Minute, what, func() bool { return ping.check(t.Context()).state == state })
	}
	await("only the kernel takes the ping", waiting)
	server.Start()
	await("the process answers", answered)
	await("it answers again", answered)
	server.Close()
	await("nothing listens", refused)
}

func TestLateAgentOnABusyHostSaysNothingOfEtcd(t *testing.T) {
	for load, want := range map[fitness.Load]bool{{}: true, {CPU: 0.9}: false, {Busy: 1}: false, {CPU: 0.9, Throttled: 0.8}: true} {
		if m := (loadMeter{reads: make(timeline[pressure.Counters], 3), load: load}); m.isPauseShared() != want {
			t.Errorf("%+v: want %t", load, want)
		}
	}
}
