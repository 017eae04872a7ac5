// mesh-tests/lab.sh adds this file to internal/service/agent. It renames some methods there, such as setUpProbes to
// realSetUpProbes, and this file defines them again. Package scripted says what the result does.

package agent

import (
	"cmp"
	"context"
	"os"
	"slices"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/mesh-tests/scripted"
	"suffrage/probes"
)

const (
	// shortestRound is the least time between two runs of a real probe.
	shortestRound = 500 * time.Millisecond
	// shortestScrape is the least time between two reads of etcd's metrics, or of the host's facts.
	shortestScrape = 2 * time.Second
)

// player is nil if the agent has no script. A process has at most one agent.
var player *scriptPlayer

// scriptPlayer makes the samples that are due, whenever the agent ticks or somebody asks for its report.
type scriptPlayer struct {
	path, host   string
	store        *store
	every, round time.Duration

	mu       sync.Mutex // taken before the store's
	script   scripted.Script
	last     int64 // the time of the newest sample
	outcomes map[*ring]*outcome
}

// outcome is the newest result of a real probe.
type outcome struct {
	value  float64
	state  fitness.State
	lost   int  // pings in a row
	filled bool // the series got its full windows
}

func (a *Agent) setUpProbes() {
	path := os.Getenv(scripted.Variable)
	if path == "" {
		a.realSetUpProbes()
		return
	}
	script, err := scripted.Read(path)
	if err != nil {
		panic(scripted.Variable + ": " + err.Error())
	}
	every := cmp.Or(script.Every, a.o.Config.Period.Std())
	player = &scriptPlayer{
		path: path, host: a.o.Host, store: a.store, every: every, round: max(every, shortestRound),
		script: script, last: a.store.now(), outcomes: map[*ring]*outcome{},
	}
	a.log.Info("the samples follow a script", "file", path)
	a.schedule.slot = player.round / slots
	a.o.Config.PingTimeout = max(a.o.Config.PingTimeout, fitness.Duration(scripted.ShortestPause))
	a.o.Machine = scriptedMachine{a.o.Machine}
	a.realSetUpProbes()
	for _, disk := range a.disks {
		disk.hangAfter = time.Hour // the script says how slow the disk is
	}
}

func (d *dueTime) advanceIfDue(now time.Time, every time.Duration) bool {
	if player != nil && every >= minScrapeInterval {
		every = max(every, shortestScrape)
	}
	return d.realAdvanceIfDue(now, every)
}

// scriptedMachine has the memory that the script gives it.
type scriptedMachine struct{ Machine }

func (m scriptedMachine) Memory(ctx context.Context) (probes.Memory, error) {
	player.mu.Lock()
	script := player.script
	player.mu.Unlock()
	memory, err := m.Machine.Memory(ctx)
	if !slices.Contains(script.Measured, fitness.Memory) {
		memory.Total, memory.Available = script.Hosts[player.host].Memory()
	}
	return memory, err
}

// addSampleAt keeps the result of a real probe for the samples that follow.
func (r *store) addSampleAt(g *ring, at int64, value float64, late time.Duration, state fitness.State, err string) int {
	if player == nil {
		return r.realAddSampleAt(g, at, value, late, state, err)
	}
	player.mu.Lock()
	defer player.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	o := player.outcomes[g]
	if o == nil {
		o = &outcome{}
		player.outcomes[g] = o
	}
	if g.signal == fitness.Stability {
		value += o.value // no sample has counted these restarts yet
	}
	o.value, o.state, g.err = value, state, clip(err)
	if o.lost++; state != fitness.Lost {
		o.lost = 0
	}
	return o.lost
}

func (r *store) addBound(g *ring, b fitness.Bound) {
	if player == nil {
		r.realAddBound(g, b)
	}
}

func (r *store) recordTick(late, period time.Duration) {
	if player == nil {
		r.realRecordTick(late, period)
		return
	}
	player.catchUp()
	r.realRecordTick(0, max(period, player.round))
}

func (r *store) report(after uint64) fitness.Report {
	if player == nil {
		return r.realReport(after)
	}
	player.catchUp()
	report := r.realReport(after)
	if s := report.Facts.Symptoms; s != nil { // a busy machine can cause the others
		report.Facts.Symptoms = nil
		if s.Hung > 0 || s.Leaderless > 0 || s.Restarts > 0 {
			report.Facts.Symptoms = &fitness.Symptoms{Span: s.Span, Hung: s.Hung, Leaderless: s.Leaderless, Restarts: s.Restarts}
		}
	}
	return report
}

// catchUp adds the samples that are due. After a real pause it leaves a gap, as real probes do.
func (p *scriptPlayer) catchUp() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if script, err := scripted.Read(p.path); err == nil { // a test that ends removes its script first
		p.script = script
	}
	r := p.store
	r.mu.Lock()
	defer r.mu.Unlock()
	now, every := r.now(), p.every.Microseconds()
	if now-p.last > every+scripted.ShortestPause.Microseconds() {
		p.last = now - every
	}
	for _, g := range r.rings {
		p.fill(g, now)
	}
	for ; p.last+every <= now; p.last += every {
		for _, g := range r.rings {
			if o := p.outcomes[g]; o != nil {
				p.add(g, o, p.last+every)
				r.record.summarize(g)
				if g.signal == fitness.Stability {
					o.value = 0
				}
			}
		}
	}
}

// fill gives a series full windows, once. These samples stay out of the record of past windows.
func (p *scriptPlayer) fill(g *ring, now int64) {
	o := p.outcomes[g]
	if o == nil || o.filled || o.state != fitness.Measured {
		return
	}
	o.filled = true
	past := *o
	if g.signal == fitness.Stability {
		past.value = 0
	}
	for range fitness.SeriesSize {
		p.add(g, &past, now)
	}
}

func (p *scriptPlayer) add(g *ring, o *outcome, at int64) {
	value, ok := p.script.Value(g.signal, p.host, g.peer)
	if !ok || o.state != fitness.Measured {
		value = o.value
	}
	p.store.seq++
	g.add(fitness.Sample{Seq: p.store.seq, At: at, Value: value, State: o.state})
}
