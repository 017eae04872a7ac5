package series

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// link describes a generated link. Round trips are in milliseconds.
type link struct {
	// A round trip takes base, and on average jitter more. In a burst it takes on average burst more.
	base, jitter, burst float64
	// These are the mean seconds between two bursts, outages and lost packets; 0 means never.
	burstEvery, outageEvery, lossEvery int
}

var links = map[string]link{
	"lan":           {0.17, 0.03, 0.2, 600, 0, 0},
	"broadband":     {8, 1, 15, 900, 0, 5000},
	"broadband-bad": {9, 6, 200, 40, 0, 500},
	"wifi-near":     {3, 9, 150, 200, 3600, 0},
	"wifi-office":   {3.7, 1.5, 45, 80, 0, 0},
	"starlink":      {23, 7, 20, 300, 20000, 700},
	"wifi-far":      {56, 9, 150, 200, 3600, 0},
	"lte":           {95, 25, 100, 300, 20000, 0},
}

// generate returns a day of round trips.
func (l link) generate() []time.Duration {
	rng := rand.New(rand.NewPCG(math.Float64bits(l.base), 1))
	begins := func(every int) bool { return every > 0 && rng.IntN(every) == 0 }
	out := make([]time.Duration, 24*3600)
	var burstEnd, outageEnd int
	for i := range out {
		if begins(l.burstEvery) {
			burstEnd = i + 1 + rng.IntN(10)
		}
		if begins(l.outageEvery) {
			outageEnd = i + 7 + rng.IntN(30)
		}
		ms := l.base + l.jitter*rng.ExpFloat64()
		switch {
		case i < outageEnd || begins(l.lossEvery):
			ms = -1
		case i < burstEnd:
			ms += l.burst * rng.ExpFloat64()
		}
		out[i] = millis(ms)
	}
	return out
}

// disk describes a generated disk by two percentiles of its fsyncs, in milliseconds.
type disk struct{ p50, p99 float64 }

var disks = map[string]disk{
	"ceph": {37, 169}, "ebs-gp3": {1.5, 4.7}, "etcd-live": {0.8, 9.4}, "hdd": {45, 120},
	"nvme": {1, 2}, "nvme-cheap": {6.8, 10.5}, "pi-ssd": {5.2, 5.7}, "sd": {3.7, 7.6},
	"ssd": {1.6, 2.1}, "ssd-failing": {12, 434}, "zfs-hdd": {9, 62},
}

// generate returns the quantiles of a log-normal distribution.
func (d disk) generate() []time.Duration {
	out := make([]time.Duration, 1000)
	for i := range out {
		share := (float64(i) + 0.5) / float64(len(out))
		out[i] = millis(d.p50 * math.Pow(d.p99/d.p50, math.Erfinv(2*share-1)/math.Erfinv(0.98)))
	}
	return out
}

// Links returns the names of the links that can be generated, sorted.
func Links() []string { return slices.Sorted(maps.Keys(links)) }

// Disks returns the names of the disks that can be generated, sorted.
func Disks() []string { return slices.Sorted(maps.Keys(disks)) }

func generate[T interface{ generate() []time.Duration }](all map[string]T, kind, name string) ([]time.Duration, error) {
	one, ok := all[name]
	if !ok {
		return nil, fmt.Errorf("no %s is called %q; use one of %s", kind, name, strings.Join(slices.Sorted(maps.Keys(all)), ", "))
	}
	return one.generate(), nil
}
