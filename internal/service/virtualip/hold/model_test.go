package hold

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/internal/base/ready"
	"suffrage/internal/rules/address"
)

var (
	modelSeed  = flag.Uint64("model.seed", 0, "run the model with this seed only")
	modelFirst = flag.Uint64("model.first", 1, "the first seed")
	modelSeeds = flag.Uint64("model.seeds", 100, "how many seeds the model runs")
)

// TestModel lets three hosts compete for the address in a simulated minute, once a seed. Their
// processes freeze, crash, stop and start again, and become unhealthy. Requests to etcd and its
// answers are lost, also one way only and for long, and a write may arrive long after its sender gave
// up. Somebody deletes the record. The database fills up and is repaired. Heartbeats are misjudged. In every
// second run the holder renews by writing. In every third run
// slow links are part of the trouble. The kernels remove the address up to a second late, and the hosts'
// clocks differ and run at different speeds.
//
// The address is never on two hosts. Once the trouble ends, exactly one has it, and keeps it. All the time
// a kernel now and then refuses a call, but never the same call twice in a row.
//
// A seed does not fix the order of goroutines that wake at the same instant, so no assertion may depend on a draw.
func TestModel(t *testing.T) {
	first, last := *modelFirst, *modelFirst+*modelSeeds-1
	if *modelSeed != 0 {
		first, last = *modelSeed, *modelSeed
	}
	var turns int
	for seed := first; seed <= last; seed++ {
		synctest.Test(t, func(t *testing.T) {
			w := &world{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), writes: seed%2 == 0}
			if seed%3 == 0 {
				w.roundTrip = slowLink
			}
			w.run()
			turns += len(w.had)
		})
	}
	t.Logf("the address was added %d times", turns)
	if n := int(last - first + 1); n >= 100 && turns < 2*n {
		t.Error("the model hardly does anything")
	}
}

// A holder that loses the quorum and its server says each thing once.
func TestLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, rng: rand.New(rand.NewPCG(1, 0)), calm: true}
		m := &machine{w: w, name: "h1", fast: 1, refused: map[string]bool{}}
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		all.Go(func() { m.run(ctx) })
		time.Sleep(rest)
		m.mu.Lock()
		m.mute, m.ill = time.Now().Add(time.Hour), true
		m.mu.Unlock()
		time.Sleep(10 * time.Minute)
		cancel()
		all.Wait()
		said := strings.Split(strings.TrimSpace(m.log.String()), "\n")
		for i, line := range said {
			if slices.Contains(said[:i], line) {
				t.Errorf("it says again: %s", line)
			}
		}
		for _, want := range []string{"this host has the address", "this host gives the address away", "cannot write who has the address"} {
			if !strings.Contains(m.log.String(), want) {
				t.Errorf("it does not say: %s", want)
			}
		}
	})
}

// When HandOver returns, the host may sleep: the address is gone, and the others know it.
func TestHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, rng: rand.New(rand.NewPCG(1, 0)), calm: true}
		m := &machine{w: w, name: "h1", fast: 1, refused: map[string]bool{}}
		metrics, err := NewMetrics(prometheus.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		var sleeps atomic.Bool
		healthy := func() error {
			if sleeps.Load() {
				return errors.New("about to sleep")
			}
			return nil
		}
		h := New(address.New("h1", "1", nil, address.TimingFor(time.Second)),
			Options{Store: m, Link: m, Healthy: healthy, Clock: m.clock, Metrics: metrics, Log: slog.New(slog.DiscardHandler)})
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		all.Go(func() { _ = h.Run(ctx) })
		for _, sleep := range []bool{false, true, false} {
			if sleeps.Store(sleep); sleep {
				h.HandOver(ctx)
			} else {
				time.Sleep(rest)
			}
			m.mu.Lock()
			has := m.to.After(time.Now())
			m.mu.Unlock()
			w.mu.Lock()
			if has == sleep || w.seen.Record.Gone != sleep {
				t.Errorf("sleep %t: has the address %t, record %+v", sleep, has, w.seen.Record)
			}
			w.mu.Unlock()
		}
		cancel()
		all.Wait()
	})
}

func dropTimeAttr(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}

const (
	trouble = time.Minute
	rest    = 30 * time.Second
	steady  = 20 * time.Second
)

type world struct {
	t    *testing.T
	seed uint64
	// writes: the holder renews its record by writing.
	writes bool
	// roundTrip is the distance between all voters. With lossy, 1 % of the packets are lost.
	roundTrip time.Duration
	lossy     bool

	mu    sync.Mutex
	rng   *rand.Rand
	seen  address.Seen
	down  string
	calm  bool
	full  bool      // etcd refuses writes
	beat  time.Time // the last heartbeat
	had   []span    // of hosts that had the address, and lost it
	hosts []*machine
}

// span is a time in which a host had the address.
type span struct {
	host     string
	from, to time.Time
}

func (w *world) randomInt(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rng.IntN(n)
}
func (w *world) chance(percent int) bool { return w.randomInt(100) < percent }
func (w *world) randomMillis(most int) time.Duration {
	return time.Duration(w.randomInt(most)) * time.Millisecond
}

func (w *world) troubleIsOver() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.calm
}

func (w *world) run() {
	ctx, cancel := context.WithCancel(w.t.Context())
	var all sync.WaitGroup
	for i := range 3 {
		m := &machine{w: w, name: fmt.Sprintf("h%d", i+1), ahead: w.randomMillis(1e9), fast: 1 + float64(w.randomInt(21)-10)/1000, refused: map[string]bool{}}
		w.hosts = append(w.hosts, m)
		all.Go(func() { m.run(ctx) })
		all.Go(m.injectFaults)
	}
	time.Sleep(trouble)
	w.mu.Lock()
	w.calm, w.down, w.full, w.roundTrip = true, "", false, 0
	w.mu.Unlock()
	for _, m := range w.hosts {
		m.mu.Lock()
		m.frozen, m.deaf, m.mute, m.ill = time.Time{}, time.Time{}, time.Time{}, false
		m.mu.Unlock()
	}
	time.Sleep(rest)
	held := w.currentHolders()
	if len(held) != 1 {
		w.t.Errorf("seed %d: %d hosts have the address after %v without trouble: %+v", w.seed, len(held), rest, w.seen)
	}
	revision := w.revision()
	time.Sleep(steady)
	if writes := w.revision() != revision; writes != w.writes {
		w.t.Errorf("seed %d: the holder writes: %t, want %t", w.seed, writes, w.writes)
	}
	if now := w.currentHolders(); !slices.Equal(held, now) {
		w.t.Errorf("seed %d: without a reason the address moved from %v to %v", w.seed, held, now)
	}
	cancel()
	all.Wait()
	time.Sleep(10 * time.Second) // what is still on its way
	for _, m := range w.hosts {
		m.end(time.Now())
	}
	w.checkNoOverlap()
}

// currentHolders are the hosts that have the address, each with the time at which it was added.
func (w *world) currentHolders() (out []string) {
	for _, m := range w.hosts {
		m.mu.Lock()
		if time.Now().Before(m.to) {
			out = append(out, fmt.Sprint(m.name, " since ", m.from))
		}
		m.mu.Unlock()
	}
	return out
}

// checkNoOverlap finds two hosts that had the address at the same time.
func (w *world) checkNoOverlap() {
	for i, a := range w.had {
		for _, b := range w.had[:i] {
			if a.host != b.host && a.from.Before(b.to) && b.from.Before(a.to) {
				at := func(t time.Time) string { return t.Format("04:05.000") }
				w.t.Fatalf("seed %d: %s had the address from %s to %s, and %s from %s to %s", w.seed, a.host, at(a.from), at(a.to), b.host, at(b.from), at(b.to))
			}
		}
	}
}

// machine is a host: its kernel, and the processes that run there one after the other.
type machine struct {
	w     *world
	name  string
	ahead time.Duration // its boot clock
	fast  float64
	sound bool // its kernel refuses nothing, and removes the address on time

	mu          sync.Mutex
	from, to    time.Time // when the kernel has the address
	frozen      time.Time // until then
	late        time.Time // when the process last called the kernel
	dead, ill   bool
	deaf, mute  time.Time // until then no answers arrive, and no requests leave
	stop        context.CancelFunc
	generations int
	passed      int             // checks in a row
	refused     map[string]bool // the last call of each kind was
	log         bytes.Buffer
}

func (m *machine) run(ctx context.Context) {
	for ctx.Err() == nil {
		alive, stop := context.WithCancel(ctx)
		m.mu.Lock()
		m.generations++
		m.dead, m.stop = false, stop
		process := fmt.Sprint(m.generations)
		m.mu.Unlock()
		metrics, err := NewMetrics(prometheus.NewRegistry())
		if err != nil {
			m.w.t.Error(err)
		}
		checks := NewChecks(m.check, nil, ready.Client{}, time.Second)
		go checks.Run(alive)
		log := slog.New(slog.NewTextHandler(&m.log, &slog.HandlerOptions{ReplaceAttr: dropTimeAttr}))
		h := New(address.New(m.name, process, nil, address.TimingFor(time.Second)),
			Options{Store: m, Link: m, Healthy: checks.Err, Quiet: !m.w.writes, Clock: m.clock, Metrics: metrics, Log: log})
		ended := make(chan struct{})
		go func() {
			defer close(ended) // also if the process crashes: see gate
			h.Run(alive)       //nolint:errcheck // the model judges who has the address
		}()
		<-ended
		stop()
		time.Sleep(m.w.randomMillis(3000))
	}
}

// injectFaults has one thing after the other go wrong.
func (m *machine) injectFaults() {
	w := m.w
	for {
		time.Sleep(w.randomMillis(15_000))
		for_ := time.Now().Add(w.randomMillis(20_000))
		what, host := w.randomInt(11), w.hosts[w.randomInt(3)].name
		w.mu.Lock()
		if w.calm {
			w.mu.Unlock()
			return
		}
		switch what {
		case 0:
			w.seen = address.Seen{} // somebody deletes the record
		case 1:
			w.down = host
		case 2:
			w.down = ""
		case 9, 10:
			w.full = !w.full
		}
		w.mu.Unlock()
		m.mu.Lock()
		switch what {
		case 3:
			m.frozen = for_
		case 4:
			m.deaf = for_
		case 5:
			m.mute = for_
		case 6:
			m.deaf, m.mute = for_, for_
		case 7:
			m.dead = true
		case 8:
			m.ill = !m.ill
		}
		stop := m.stop
		m.mu.Unlock()
		if what == 2 && stop != nil {
			stop()
		}
	}
}

// maybeFreezeOrCrash is where a process stands still while it is frozen, and ends if it crashed. A freeze can begin
// at each gate. Right after a call to the kernel none of this happens: see the package comment.
func (m *machine) maybeFreezeOrCrash() {
	if m.w.randomInt(1000) == 0 && !m.w.troubleIsOver() {
		m.mu.Lock()
		m.frozen = time.Now().Add(m.w.randomMillis(20_000))
		m.mu.Unlock()
	}
	for {
		m.mu.Lock()
		now, until, dead := time.Now(), m.frozen, m.dead
		last := m.late.Equal(now)
		m.mu.Unlock()
		switch {
		case last:
			return
		case dead:
			runtime.Goexit()
		case !until.After(now):
			return
		}
		time.Sleep(min(until.Sub(now), time.Second))
	}
}

func (m *machine) clock() time.Duration {
	m.maybeFreezeOrCrash()
	return m.ahead + time.Duration(m.fast*float64(time.Since(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC))))
}

func (m *machine) check() error {
	m.maybeFreezeOrCrash()
	err, calm := m.refuses("check"), m.w.troubleIsOver()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ill {
		err = errors.New("ill")
	} else if calm && m.passed < minSuccesses {
		err = nil // or it would take luck for a host to become healthy in time
	}
	if m.passed++; err != nil {
		m.passed = 0
	}
	return err
}

// refuses reports whether the kernel refuses a call.
func (m *machine) refuses(call string) error {
	is := m.w.chance(20) && !m.sound
	m.mu.Lock()
	defer m.mu.Unlock()
	if is = is && !m.refused[call]; is {
		m.refused[call] = true
		return errors.New("the kernel refuses: " + call)
	}
	m.refused[call] = false
	return nil
}

// Set is the kernel: it adds the address again if it is gone.
func (m *machine) Set(lifetime time.Duration) error {
	m.maybeFreezeOrCrash()
	if err := m.refuses("set"); err != nil {
		return err
	}
	delay := m.w.randomMillis(1100)
	if m.sound {
		delay = 0
	}
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if !now.Before(m.to) {
		m.recordSpan(m.to)
		m.from = now
	}
	m.to, m.late = now.Add(lifetime+delay), now
	return nil
}

func (m *machine) Remove() error {
	m.maybeFreezeOrCrash()
	if err := m.refuses("remove"); err != nil {
		return err
	}
	m.end(time.Now())
	return nil
}

func (m *machine) end(at time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if at.Before(m.to) {
		m.to = at
	}
	m.recordSpan(m.to)
}

// recordSpan notes a time that is over.
func (m *machine) recordSpan(to time.Time) {
	if m.from.Before(to) {
		m.w.mu.Lock()
		m.w.had = append(m.w.had, span{m.name, m.from, to})
		m.w.mu.Unlock()
	}
	m.from, m.to = time.Time{}, time.Time{}
}

func (m *machine) Others(context.Context) (net.HardwareAddr, error) {
	time.Sleep(300 * time.Millisecond)
	return nil, m.refuses("others")
}
func (m *machine) Announce() error { return nil }

// Connections has clients come and go at random.
func (m *machine) Connections() ([]time.Duration, error) {
	if m.w.chance(30) {
		return nil, m.refuses("connections")
	}
	return []time.Duration{m.w.randomMillis(1100)}, nil
}

func (m *machine) Reset() error { return m.refuses("reset") }
