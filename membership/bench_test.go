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
func BenchmarkDecide(b *testing.B) { benchmarkDecide(b, large()) }

// BenchmarkDecideBest adds a full record to every reading, and the placement best.
func BenchmarkDecideBest(b *testing.B) { benchmarkDecide(b, large("days", "best")) }

func benchmarkDecide(b *testing.B, in Inputs) {
	if d := Decide(in); d.Kind != Planned || len(d.Plan.Ranked) != maxRanked {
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
