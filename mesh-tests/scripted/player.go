package scripted

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"suffrage/fitness"
	"suffrage/internal/service/agent"
	"suffrage/probes"
)

const (
	// shortestRound is the least time between two runs of a real probe.
	shortestRound = 500 * time.Millisecond
	// shortestScrape is the least time between two reads of etcd's metrics, or of the host's facts.
	shortestScrape = 2 * time.Second
)

// Attach makes an agent follow the script that Variable names. Without that variable it changes nothing.
func Attach(o *agent.Options) error {
	path := os.Getenv(Variable)
	if path == "" {
		return nil
	}
	script, err := Read(path)
	if err != nil {
		return fmt.Errorf("%s: %w", Variable, err)
	}
	p := &player{path: path, host: o.Host, every: cmp.Or(script.Every, o.Config.Period.Std()), outcomes: map[agent.Series]*outcome{}}
	p.script.Store(&script)
	if o.Probes.Machine == nil {
		o.Probes.Machine = agent.LocalMachine(cmp.Or(o.Probes.Root, "/"))
	}
	o.Probes.Sampler, o.Probes.Machine = p, machine{o.Probes.Machine, p}
	o.Log.Info("the samples follow a script", "file", path)
	return nil
}

// player is the agent.Sampler that follows a script.
type player struct {
	path, host string
	every      time.Duration
	script     atomic.Pointer[Script] // the memory probe reads it too
	now        func() int64
	last       int64 // the time of the newest sample
	outcomes   map[agent.Series]*outcome
}

// outcome is the newest result of a real probe.
type outcome struct {
	value  float64
	state  fitness.State
	lost   int  // pings in a row
	filled bool // the series got its full windows
}

// Start slows the real probes down, and lengthens their timeouts.
func (p *player) Start(now func() int64, pace agent.Pace) agent.Pace {
	p.now, p.last = now, now()
	pace.Round = max(p.every, shortestRound)
	pace.Facts, pace.Scrape = max(pace.Facts, shortestScrape), max(pace.Scrape, shortestScrape)
	if pace.Roster >= shortestRound { // otherwise the agent reads it in every round
		pace.Roster = max(pace.Roster, shortestScrape)
	}
	pace.PingTimeout = max(pace.PingTimeout, ShortestPause)
	pace.DiskHang = time.Hour // the script says how slow the disk is
	pace.IgnoreLoad, pace.SkipReads = true, !p.script.Load().TimesReads
	return pace
}

// Observe keeps the result of a real probe for the samples that follow.
func (p *player) Observe(s agent.Series, result fitness.Sample) int {
	o := p.outcomes[s]
	if o == nil {
		o = &outcome{}
		p.outcomes[s] = o
	}
	if countsRestarts(s) {
		result.Value += o.value // no sample has counted these restarts yet
	}
	o.value, o.state = result.Value, result.State
	if o.lost++; o.state != fitness.Lost {
		o.lost = 0
	}
	return o.lost
}

// Flush adds the samples that are due. After a real pause it leaves a gap, as real probes do.
func (p *player) Flush(all iter.Seq[agent.Series]) {
	if script, err := Read(p.path); err == nil { // a test that ends removes its script first
		p.script.Store(&script)
	}
	now, every := p.now(), p.every.Microseconds()
	if now-p.last > every+ShortestPause.Microseconds() {
		p.last = now - every
	}
	for s := range all {
		p.fill(s, now)
	}
	for ; p.last+every <= now; p.last += every {
		for s := range all {
			if o := p.outcomes[s]; o != nil {
				s.Append(p.sample(s, o, p.last+every))
				if countsRestarts(s) {
					o.value = 0
				}
			}
		}
	}
}

// FilterSymptoms drops the symptoms that a busy machine can cause.
func (*player) FilterSymptoms(s *fitness.Symptoms) *fitness.Symptoms {
	if s != nil && (s.Hung > 0 || s.Leaderless > 0 || s.Restarts > 0) {
		return &fitness.Symptoms{Span: s.Span, Hung: s.Hung, Leaderless: s.Leaderless, Restarts: s.Restarts}
	}
	return nil
}

// fill gives a series full windows, once.
func (p *player) fill(s agent.Series, now int64) {
	o := p.outcomes[s]
	if o == nil || o.filled || o.state != fitness.Measured {
		return
	}
	o.filled = true
	past := p.sample(s, o, now)
	if countsRestarts(s) {
		past.Value = 0
	}
	for range fitness.SeriesSize {
		s.Backfill(past)
	}
}

// sample has the state of the real probe, and the script's number if that probe has succeeded.
func (p *player) sample(s agent.Series, o *outcome, at int64) fitness.Sample {
	signal, peer := s.Name()
	value, ok := p.script.Load().Value(signal, p.host, peer)
	if !ok || o.state != fitness.Measured {
		value = o.value
	}
	return fitness.Sample{At: at, Value: value, State: o.state}
}

func countsRestarts(s agent.Series) bool {
	signal, _ := s.Name()
	return signal == fitness.Stability
}

// machine has the memory that the script gives it.
type machine struct {
	agent.Machine
	player *player
}

func (m machine) Memory(ctx context.Context) (probes.Memory, error) {
	script := m.player.script.Load()
	memory, err := m.Machine.Memory(ctx)
	if !slices.Contains(script.Measured, fitness.Memory) {
		memory.Total, memory.Available = script.Hosts[m.player.host].Memory()
	}
	return memory, err
}
