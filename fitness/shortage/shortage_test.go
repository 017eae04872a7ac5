package shortage

import (
	"testing"

	"suffrage/fitness"
)

func TestShortages(t *testing.T) {
	for _, c := range []struct {
		name                                 string
		load                                 fitness.Load
		lacksMemory, threatens, isOverloaded bool
	}{
		{"idle", fitness.Load{}, false, false, false},
		{"an OOM kill", fitness.Load{OOMKills: 1}, true, true, false},
		{"a kill at a unit's limit", fitness.Load{LimitKills: 1}, false, false, false},
		{"a pod at its limit", fitness.Load{Memory: 0.8}, false, false, true},
		{"full, but nothing waits", fitness.Load{MemoryUsed: 0.97}, false, false, false},
		{"full, and processes wait", fitness.Load{MemoryUsed: 0.97, Memory: 0.3}, true, true, true},
		{"swapping", fitness.Load{SwapIns: 250, Memory: 0.3}, true, true, true},
		{"a little swapping", fitness.Load{SwapIns: 249, Memory: 0.29}, false, false, false},
		{"thrashing", fitness.Load{MajorFaults: 60, Memory: 0.3}, true, true, true},
		{"thrashing on a fast disk", fitness.Load{MajorFaults: 400, Memory: 0.1}, false, true, false},
		{"thrashing without counters of pressure", fitness.Load{MajorFaults: 100, Busy: 0.2}, true, true, false},
		{"busy", fitness.Load{CPU: 0.39}, false, false, false},
		{"very busy", fitness.Load{CPU: 0.4}, false, false, true},
		{"very busy without counters of pressure", fitness.Load{Busy: 0.9}, false, false, true},
	} {
		got := [...]bool{OfMemory(c.load), ThreatensEtcd(c.load), IsOverloaded(c.load)}
		if want := [...]bool{c.lacksMemory, c.threatens, c.isOverloaded}; got != want {
			t.Errorf("%s: lacks memory, threatens etcd, is overloaded: got %v, want %v", c.name, got, want)
		}
	}
}
