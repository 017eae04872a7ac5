package membership

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"suffrage/fitness"
)

// pairOnly leaves the round trips between standbys that are both among these hosts.
func (f *fleet) pairOnly(hosts []string) {
	isKept := func(host string) bool { return f.in.View.VoterOn(host) != nil }
	maps.DeleteFunc(f.series, func(k reading, _ string) bool {
		isPaired := slices.Contains(hosts, k.host) && slices.Contains(hosts, k.peer)
		return k.signal == fitness.RTT && !isKept(k.host) && !isKept(k.peer) && !isPaired
	})
}

// The best hosts are the last ones by name, and no standby has pinged another one yet.
func TestFinalistsLeadToTheBestHosts(t *testing.T) {
	best := []string{"h7", "h8", "h9"}
	isBest := func(host string) bool { return slices.Contains(best, host) }
	for name, c := range map[string]struct {
		fsync func(host string) string
		trip  func(a, b string) string
		want  []string
	}{
		"fast disks": {
			func(host string) string { return map[bool]string{true: "300x1ms", false: "300x9ms"}[isBest(host)] },
			func(string, string) string { return "300x1ms" },
			best,
		},
		"near the voter h1": {
			func(string) string { return "300x2ms" },
			func(a, b string) string {
				isNear := func(host string) bool { return host == "h1" || host == "h8" || host == "h9" }
				return map[bool]string{true: "300x1ms", false: "300x40ms"}[isNear(a) && isNear(b)]
			},
			[]string{"h1", "h8", "h9"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			measure := func(paired []string) Inputs {
				f := newFleet(3, 47)
				for i, h := range f.in.View.Hosts {
					f.series[reading{fitness.WALFsync, h.Name, ""}] = c.fsync(h.Name)
					for _, peer := range f.in.View.Hosts[:i] {
						f.ping(h.Name, peer.Name, c.trip(h.Name, peer.Name))
					}
				}
				f.pairOnly(paired)
				for _, line := range []string{"days", "best"} {
					if err := f.apply(line); err != nil {
						t.Fatal(err)
					}
				}
				return f.inputs()
			}

			finalists := Finalists(measure(nil))
			in := measure(finalists)

			if d := Decide(in); d.Destination == nil || !slices.Equal(d.Destination.Voters, c.want) {
				t.Errorf("with the finalists %v the destination is %+v, want %v", finalists, d.Destination, c.want)
			}
			if again := Finalists(in); len(finalists) != fewestFinalists || !slices.Equal(again, finalists) {
				t.Errorf("the finalists are %v, and then %v", finalists, again)
			}
		})
	}
}

func TestFinalistsKeepTheirPairs(t *testing.T) {
	f := newFleet(3, 12)
	f.pairOnly([]string{"h5", "h6", "h7", "h8", "h9"})
	for _, line := range []string{"mark h5 ineligible", "mark h10 ineligible"} {
		if err := f.apply(line); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := fmt.Sprint(Finalists(f.inputs())), "[h11 h12 h13 h6 h7]"; got != want {
		t.Errorf("the finalists are %s, want %s", got, want)
	}
}
