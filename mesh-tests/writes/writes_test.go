package writes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/mesh-tests/lab"
)

func TestMain(m *testing.M) { os.Exit(lab.Main(m)) }

// TestWriteModel prints predicted and measured write times. Times depend on the machine, so it only counts the
// predictions that are off by more than a factor of two and 5 ms.
func TestWriteModel(t *testing.T) {
	etcd := os.Getenv("SUFFRAGE_BENCH_WRITES")
	if etcd == "" {
		t.Skip("measures for minutes; make bench-writes runs it")
	}
	lab.Need(t)
	c := newCluster(t, etcd)
	const ms = time.Millisecond
	table, missed, all := "ms for the clients of h1, h2 and h3\n| h3 | predicted | 5 writes a second | 50 writes a second |", 0, 0
	for _, s := range []struct {
		name, leader string
		fsync, trip  time.Duration
		bursts       bursts
	}{
		{name: "is healthy", leader: "h1"},
		{name: "follows, fsync 20 ms", leader: "h1", fsync: 20 * ms},
		{name: "follows, fsync 100 ms", leader: "h1", fsync: 100 * ms},
		{name: "follows, round trip 100 ms", leader: "h1", trip: 100 * ms},
		{name: "follows, stops for 60 ms in 100", leader: "h1", bursts: bursts{60 * ms, 100 * ms}},
		{name: "follows, stops for 0.4 s in 1", leader: "h1", bursts: bursts{400 * ms, 1000 * ms}},
		{name: "follows, stops for 0.3 s in 1.9", leader: "h1", bursts: bursts{300 * ms, 1900 * ms}},
		{name: "follows, stops for 1.7 s in 3.1", leader: "h1", bursts: bursts{1700 * ms, 3100 * ms}},
		{name: "leads, fsync 20 ms", leader: "h3", fsync: 20 * ms},
		{name: "leads, fsync 100 ms", leader: "h3", fsync: 100 * ms},
		{name: "leads, round trip 100 ms", leader: "h3", trip: 100 * ms},
		{name: "leads, stops for 60 ms in 100", leader: "h3", bursts: bursts{60 * ms, 100 * ms}},
		{name: "leads, stops for 0.4 s in 1", leader: "h3", bursts: bursts{400 * ms, 1000 * ms}},
		{name: "leads, stops for 0.3 s in 1.9", leader: "h3", bursts: bursts{300 * ms, 1900 * ms}},
		{name: "leads, stops for 1.7 s in 3.1", leader: "h3", bursts: bursts{1700 * ms, 3100 * ms}},
	} {
		c.lead(s.leader)
		c.slowDown("h3", s.fsync, s.trip)
		delays, writes := c.measureDelays(), 20
		endStarving := c.starve("h3", s.bursts)
		if s.bursts.cycle > 0 { // only some writes meet a burst, so their mean needs more of them
			stalls := map[string]fitness.Figure{"h3": c.measureStall("h3", 10*time.Second).Mean}
			delays.Stall, writes = func(voter string) fitness.Figure { return stalls[voter] }, 100
		}
		predicted, results := delays.Writes(voters, s.leader, 0), [][]fitness.Figure{c.write(5, writes), c.write(50, 80+writes)}
		endStarving()

		table += fmt.Sprintf("\n| %s | %s |", s.name, format(predicted))
		for _, measured := range results {
			table += " " + format(measured) + " |"
			for i, took := range measured {
				all++
				if low, high := min(took, predicted[i]), max(took, predicted[i]); high > 2*low && high > low+0.005 {
					missed++
				}
			}
		}
	}
	t.Logf("%s\n%d of %d predictions are within a factor of two, or 5 ms", table, all-missed, all)
}

func format(times []fitness.Figure) string {
	return fmt.Sprintf("%.0f, %.0f, %.0f", 1000*times[0], 1000*times[1], 1000*times[2])
}

// write lets each voter's client make n writes, and returns the mean time of each client. The writes begin at random moments,
// at the given rate for all clients together. Like those of different pods, they do not wait for each other.
func (c *cluster) write(perSecond float64, n int) []fitness.Figure {
	took := make([][]fitness.Figure, len(voters))
	var running sync.WaitGroup
	for i, voter := range voters {
		took[i] = make([]fitness.Figure, n)
		random, start := rand.New(rand.NewPCG(1, uint64(i))), time.Duration(0)
		for k := range n {
			start += time.Duration(random.ExpFloat64() * float64(len(voters)) / perSecond * float64(time.Second))
			due := time.After(start)
			running.Go(func() {
				<-due
				ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
				defer cancel()
				began := time.Now()
				if _, err := c.servers[voter].client.Put(ctx, voter, "value"); err != nil {
					c.t.Errorf("a write through %s: %v", voter, err)
				}
				took[i][k] = fitness.Figure(time.Since(began).Seconds())
			})
		}
	}
	running.Wait()
	means := make([]fitness.Figure, len(voters))
	for i, times := range took {
		for _, one := range times {
			means[i] += one / fitness.Figure(n)
		}
	}
	return means
}
