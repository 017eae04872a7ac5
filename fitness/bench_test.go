package fitness

import "testing"

// BenchmarkWindowAdd adds a sample and reads the p99. It should take less than 200 ns and
// allocate nothing.
func BenchmarkWindowAdd(b *testing.B) {
	var values [1021]float64 // a prime, so that the ring and the values never meet
	x := uint64(1)
	for i := range values {
		x = x*6364136223846793005 + 1442695040888963407
		values[i] = float64(x>>40) / (1 << 24)
	}
	var w Window
	var sum Figure
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		w.Add(values[i])
		sum += w.P99()
		if i++; i == len(values) {
			i = 0
		}
	}
	_ = sum
}

// BenchmarkRead judges one full series. It should take some 20 µs and allocate nothing: with
// 200 agents and five voters, the controller reads about 4,000 series a round.
func BenchmarkRead(b *testing.B) {
	x := uint64(1)
	values := repeat(SeriesSize, 0)
	for i := range values {
		x = x*6364136223846793005 + 1442695040888963407
		values[i] = float64(x>>40) / (1 << 26)
	}
	s, c := steadySeries(RTT, values)
	b.ReportAllocs()
	for b.Loop() {
		Read(s, c)
	}
}

// BenchmarkReadDisk judges a series with a histogram beside every sample.
func BenchmarkReadDisk(b *testing.B) {
	s, c := steadySeries(WALFsync, repeat(SeriesSize, 0.002))
	for _, m := range s.Samples {
		s.Bounds = append(s.Bounds, Bound{At: m.At, Lo: 0.001, Hi: 0.002, N: 500})
	}
	b.ReportAllocs()
	for b.Loop() {
		Read(s, c)
	}
}
