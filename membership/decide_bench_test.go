package membership

import (
	"bytes"
	"testing"
)

// large is a thousand hosts with seven voters. One voter is slow, and all other hosts are fit
// candidates. more are further lines of a script.
func large(more ...string) Inputs {
	f := newFleet(7, 993)
	f.in.Policy.Maximum = 9
	for _, line := range append([]string{"rtt h3 * 300x151ms"}, more...) {
		if err := f.apply(line); err != nil {
			panic(err)
		}
	}
	return f.inputs()
}

// BenchmarkDecide decides for 1000 hosts.
func BenchmarkDecide(b *testing.B) { benchmarkDecide(b, large(), maxRanked) }

// BenchmarkDecideBest adds a full record to every reading, and the placement best.
func BenchmarkDecideBest(b *testing.B) { benchmarkDecide(b, large("days", "best"), maxRanked) }

// BenchmarkDecideFiveSlow has five voters that are all slow, which makes the search its largest.
func BenchmarkDecideFiveSlow(b *testing.B) {
	for _, placement := range Placements {
		f := newFleet(5, 995)
		for _, line := range []string{"rtt h1 * 300x150ms", "rtt h2 * 300x160ms", "rtt h3 * 300x170ms",
			"rtt h4 * 300x180ms", "rtt h5 * 300x190ms", "days", string(placement)} {
			if err := f.apply(line); err != nil {
				b.Fatal(err)
			}
		}
		in := f.inputs()
		// Round trips are known among 16 standbys, and four of them get the other votes.
		b.Run(string(placement), func(b *testing.B) { benchmarkDecide(b, in, 12) })
	}
}

func benchmarkDecide(b *testing.B, in Inputs, ranked int) {
	if d := Decide(in); d.Kind != Planned || len(d.Plan.Ranked) != ranked {
		b.Fatal(d)
	}
	b.ReportAllocs()
	for b.Loop() {
		Decide(in)
	}
}

func BenchmarkReadInputs(b *testing.B) {
	var file bytes.Buffer
	if err := WriteInputs(&file, large()); err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(file.Len()))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := ReadInputs(file.Bytes()); err != nil {
			b.Fatal(err)
		}
	}
}
