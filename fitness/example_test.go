package fitness_test

import (
	"fmt"
	"time"

	"suffrage/fitness"
)

// A program measures a disk every three seconds, and asks whether it is good enough for etcd.
func Example() {
	const period = 3 * time.Second
	now := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	series := fitness.Series{Signal: fitness.WALFsync}
	for i := range uint64(fitness.WindowSize) {
		now = now.Add(period)
		took := 2 * time.Millisecond
		if i%20 == 0 {
			took = 40 * time.Millisecond
		}
		series.Samples = append(series.Samples, fitness.Sample{Seq: i + 1, At: now.UnixMicro(), Value: took.Seconds()})
	}

	limit := fitness.DefaultLimits().For(fitness.WALFsync, 0)
	reading := fitness.Read(series, fitness.Context{Host: "h3", Now: now, Period: period, Limit: limit})
	fmt.Println("median", reading.P50.Text("s"), "and p99", reading.Figure.Text("s"))
	fmt.Println(fitness.Judge("h3", []fitness.Reading{reading}).Status)
	// Output:
	// median 2.00 ms and p99 40.0 ms
	// unfit
}

// The quorum does not need h3, but h3's own clients wait for its disk.
func ExampleWrites() {
	voters := []string{"h1", "h2", "h3"}
	fsyncs := map[string]fitness.Figure{"h1": 0.001, "h2": 0.001, "h3": 0.1}
	fsync := func(voter string) fitness.Figure { return fsyncs[voter] }
	trip := func(_, _ string) fitness.Figure { return 0.001 }
	for i, took := range fitness.Writes(voters, "h1", 0, fsync, trip) {
		fmt.Println(voters[i], took.Text("s"))
	}
	// Output:
	// h1 2.00 ms
	// h2 3.00 ms
	// h3 196 ms
}
