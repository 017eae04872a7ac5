package membership

import (
	"cmp"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
)

// day is a fleet of three voters over time, in which every planned leader move is made. slow
// says how much longer a round trip to a host takes at a moment.
type day struct {
	fleet *fleet
	rand  *rand.Rand
	slow  func(host string, at time.Duration) time.Duration

	samples map[reading][]fitness.Sample
	at      time.Duration
	moves   []LeaderMove
}

func newDay(seed uint64, slow func(string, time.Duration) time.Duration) *day {
	d := &day{newFleet(3, 0), rand.New(rand.NewPCG(seed, 1)), slow, map[reading][]fitness.Sample{}, 0, nil}
	d.fleet.in.Policy.Mode = Active
	for range fitness.SeriesSize {
		d.sample()
	}
	return d
}

// noisy is a duration as healthy links and disks have them: mostly short, with a long tail and
// a burst now and then.
func (d *day) noisy(median time.Duration) float64 {
	f := math.Exp(d.rand.NormFloat64() * 0.5)
	if d.rand.IntN(1000) == 0 {
		f *= 20
	}
	return median.Seconds() * f
}

func (d *day) sample() {
	d.at += testPeriod
	for k := range d.fleet.series {
		value := 0.0
		switch k.signal {
		case fitness.RTT:
			value = d.noisy(time.Millisecond) + (d.slow(k.host, d.at) + d.slow(k.peer, d.at)).Seconds()
		case fitness.WALFsync:
			value = d.noisy(2 * time.Millisecond)
		default:
			continue
		}
		s := append(d.samples[k], fitness.Sample{Seq: uint64(d.at), At: testNow.Add(d.at).UnixMicro(), Value: value})
		d.samples[k] = s[max(0, len(s)-fitness.SeriesSize):]
	}
}

// round decides, and makes a planned leader move.
func (d *day) round() {
	now := testNow.Add(d.at)
	d.fleet.in.Now, d.fleet.in.View.At = now, now
	in := d.fleet.in
	for k, runs := range d.fleet.series {
		s := fitness.Series{Signal: k.signal, Peer: k.peer, Samples: d.samples[k]}
		if s.Samples == nil {
			s.Samples = samples(k.signal, runs, now)
		}
		in.Readings = append(in.Readings,
			fitness.Read(s, fitness.Context{Host: k.host, Now: now, Period: testPeriod, Limit: in.Policy.Limits.For(k.signal, 8<<30)}))
	}
	in.LeaderMoves = d.moves
	decision := Decide(in)
	d.fleet.in.Previous = decision.Remember()
	if l := decision.Leadership; l != nil && l.Move != nil {
		d.moves = append(d.moves, *l.Move)
		for i := range d.fleet.in.View.Members {
			d.fleet.in.View.Members[i].Leader = l.Move.Member
		}
	}
}

func (d *day) run(length time.Duration, every int) {
	for end, n := d.at+length, 0; d.at < end; n++ {
		if d.sample(); n%every == 0 {
			d.round()
		}
	}
}

// days returns the seeds of the days to try, and how long they are. Normally that is a short one. `make sim`
// tries a whole day for each 1,000 seeds.
func days(t *testing.T) (seeds []uint64, length time.Duration) {
	count, err1 := strconv.ParseUint(cmp.Or(os.Getenv("SUFFRAGE_SEEDS"), "0"), 10, 32)
	first, err2 := strconv.ParseUint(cmp.Or(os.Getenv("SUFFRAGE_FIRST_SEED"), "0"), 10, 64)
	if err := cmp.Or(err1, err2); err != nil {
		t.Fatal("SUFFRAGE_SEEDS or SUFFRAGE_FIRST_SEED: ", err)
	}
	if count == 0 {
		return []uint64{0}, 4 * time.Hour
	}
	for i := range max(1, count/1000) {
		seeds = append(seeds, first+i)
	}
	return seeds, 24 * time.Hour
}

// If all voters are equally good, the leader stays, whatever single samples say.
func TestLeaderStaysAmongEquals(t *testing.T) {
	seeds, length := days(t)
	for _, seed := range seeds {
		d := newDay(seed, func(string, time.Duration) time.Duration { return 0 })
		if d.run(length, 20); len(d.moves) > 0 {
			t.Errorf("seed %d: %d moves; the first: %s: %s", seed, len(d.moves), d.moves[0], d.moves[0].Why)
		}
	}
}

// If the leader's host becomes slow for good, another voter leads within 90 seconds. The leader
// moves only once.
func TestSlowLeaderIsRelieved(t *testing.T) {
	for _, slow := range []time.Duration{15 * time.Millisecond, 75 * time.Millisecond, time.Second} {
		var began time.Duration
		d := newDay(1, func(host string, at time.Duration) time.Duration {
			if host == "h1" && began > 0 && at > began {
				return slow
			}
			return 0
		})
		began = d.at
		d.run(2*time.Minute, 1)
		d.run(2*time.Hour, 20)
		if len(d.moves) != 1 {
			t.Errorf("%s: moves %v", slow, d.moves)
			continue
		}
		if took := d.moves[0].At.Sub(testNow.Add(began)); took > 90*time.Second {
			t.Errorf("%s: relieved after %s", slow, took)
		}
	}
}

// Links that are slow in turns move the leader at most as often as the limit for a day allows,
// and never without a reason: the old leader was slow for half of the last minute, or has been
// to blame for a whole window.
func TestLeaderWithFluctuatingLinks(t *testing.T) {
	seeds, length := days(t)
	for _, seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 2))
		type spell struct{ from, to time.Duration }
		spells := map[string][]spell{}
		for _, h := range []string{"h1", "h2", "h3"} {
			for at := time.Hour; at < 30*time.Hour; {
				s := spell{at, at + time.Duration(r.ExpFloat64()*float64(5*time.Minute))}
				spells[h], at = append(spells[h], s), s.to+time.Duration(r.ExpFloat64()*float64(20*time.Minute))
			}
		}
		slow := func(host string, at time.Duration) bool {
			return slices.ContainsFunc(spells[host], func(s spell) bool { return s.from <= at && at < s.to })
		}
		d := newDay(seed, func(host string, at time.Duration) time.Duration {
			if slow(host, at) {
				return 150 * time.Millisecond
			}
			return 0
		})
		d.run(length, 10)
		if n := len(d.moves); n == 0 || n > maxLeaderMoves {
			t.Errorf("seed %d: %d moves in a day", seed, n)
		}
		for _, m := range d.moves {
			lately := 0
			for ago := range 20 {
				if slow(m.From, m.At.Sub(testNow)-time.Duration(ago)*testPeriod) {
					lately++
				}
			}
			if lately < 10 && !strings.Contains(m.Why, m.From+" is unfit") {
				t.Errorf("seed %d: at %s: %s: %s", seed, m.At.Sub(testNow), m, m.Why)
			}
		}
		t.Logf("seed %d: %v", seed, d.moves)
	}
}

// The probe finds a disk slow, but etcd's own fsyncs are fast. Then writes are fast.
func TestWriteHeedsEtcdsFsyncs(t *testing.T) {
	in := newFleet(3, 0).inputs()
	for i, r := range in.Readings {
		if r.Signal == fitness.WALFsync && r.Host == "h1" {
			in.Readings[i].Lately = [2]fitness.Figure{0.06, 0.06}
		}
	}
	if w := assess(in).recentWriteTime("h1"); w.Least < 0.06 {
		t.Fatalf("%+v: the probe's figure does not count", w)
	}
	for i, r := range in.Readings {
		if r.Signal == fitness.WALFsync && r.Host == "h1" {
			in.Readings[i].Histogram = &fitness.Bound{Lo: 0.001, Hi: 0.002}
		}
	}
	if w := assess(in).recentWriteTime("h1"); w.Most >= 0.06 {
		t.Errorf("%+v, though etcd's fsyncs take 2 ms", w)
	}
}

func TestLeaveTo(t *testing.T) {
	for _, tt := range []struct {
		why    string
		host   string
		change func(*Inputs)
		to     string
	}{
		{"it leads", "h1", func(*Inputs) {}, "h2"},
		{"another voter leads", "h2", func(*Inputs) {}, ""},
		{"dry-run", "h1", func(in *Inputs) { in.Policy.Mode = DryRun }, ""},
		{"the next best is about to lose its vote", "h1", func(in *Inputs) { in.Open = &Operation{ID: "x", Out: "h2", In: "h4"} }, "h3"},
		{"the next best shuts down too", "h1", func(in *Inputs) { in.View.host("h2").Facts.ShuttingDown = true }, "h3"},
		{"the next best does not answer", "h1", func(in *Inputs) { in.View.VoterOn("h2").Responding = false }, "h3"},
		{"the next best is behind", "h1", func(in *Inputs) {
			in.View.VoterOn("h1").AppliedIndex += 2 * maxLagVoting
			in.View.VoterOn("h3").AppliedIndex += 2 * maxLagVoting
		}, "h3"},
		{"nobody else may lead", "h1", func(in *Inputs) {
			for i := range in.View.Hosts {
				in.View.Hosts[i].Mark.Eligible = &Say{Value: false}
			}
		}, ""},
	} {
		in := newFleet(3, 1).inputs()
		in.Policy.Mode = LeadOnly
		tt.change(&in)
		got := ""
		if m := LeaveTo(in, tt.host); m != nil {
			got = m.To
		}
		if got != tt.to {
			t.Errorf("%s: to %q, want %q", tt.why, got, tt.to)
		}
	}
}
