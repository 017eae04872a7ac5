package observe

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/membership"
	"suffrage/membership/etcd"
)

// seenFromFirst is a report of three members, of which only the first was reached. N stands for a member's number.
func seenFromFirst(name, peer, client string) Report {
	ob := etcd.Observation{At: time.Now(), ClusterID: "c", Reached: map[string]string{"a1": "x"}}
	for _, n := range []string{"1", "2", "3"} {
		own := strings.NewReplacer("N", n).Replace
		m := membership.Member{ID: "a" + n, Name: own(name), PeerURLs: []string{own(peer)}, ClientURLs: []string{own(client)}, Since: ob.At}
		if n == "1" {
			m.Responding, m.Version, m.Leader, m.Opinion = true, "3.6.16", m.ID, []string{"a1", "a2", "a3"}
		} else {
			m.Error = "nothing listens"
			ob.Troubles = append(ob.Troubles, etcd.Trouble{Subject: m.Label(), Member: m.ID, What: m.Error, Next: "start it"})
		}
		ob.Members = append(ob.Members, m)
	}
	ob = clarify(ob)
	return report(Options{}, ob, ob, measurement{}, nil)
}

func TestMembersWithOneName(t *testing.T) {
	subjects := func(r Report) (out []string) {
		for _, t := range r.Troubles {
			out = append(out, t.Subject)
		}
		for _, f := range r.Refusals {
			out = append(out, string(f.Code)+" "+f.Subject)
		}
		return out
	}
	named := strings.Join(subjects(seenFromFirst("host-N", "http://10.0.0.N:2380", "http://10.0.0.N:2379")), ", ")
	for peer, label := range map[string]string{"http://10.0.0.N:2380": "10.0.0.", "http://10.0.0.1:238N": "a"} {
		r := seenFromFirst("default", peer, "http://10.0.0.N:2379")
		for i, m := range r.Members {
			if m.Name != "default" || m.Label() != fmt.Sprint(label, i+1) {
				t.Errorf("peers at %s: %q is shown as %q", peer, m.Name, m.Label())
			}
		}
		if got, want := strings.Join(subjects(r), ", "), strings.ReplaceAll(named, "host-", label); got != want {
			t.Errorf("peers at %s: %s, want %s", peer, got, want)
		}
	}
}

func TestMembersThatAdvertiseLocalhost(t *testing.T) {
	for _, tt := range []struct {
		peer, client string
		want         bool
	}{
		{"https://10.0.0.N:2380", "https://127.0.0.1:2379", true},
		{"http://10.0.0.N:2380", "http://localhost:2379", true},
		{"http://10.0.0.N:2380", "http://[::1]:2379", true},
		{"http://10.0.0.N:2380", "http://0.0.0.0:2379", true},
		{"http://10.0.0.N:2380", "http://10.0.0.N:2379", false},
		{"http://127.0.0.1:N2380", "http://127.0.0.1:N2379", false}, // all on one machine, so they are down
	} {
		r := seenFromFirst("nN", tt.peer, tt.client)
		advised := slices.ContainsFunc(r.Refusals, func(f membership.Refusal) bool {
			return f.Subject == "n2" && strings.Contains(f.Detail, "advertises "+tt.client) && f.Next == localOnlyAdvice
		})
		if r.Members[0].LocalOnly || r.Members[1].LocalOnly != tt.want || advised != tt.want || (r.Troubles[0].Next == localOnlyAdvice) != tt.want {
			t.Errorf("%s: %+v", tt.client, r)
		}
	}
}

func TestK3sListensOnOneLoopbackAddress(t *testing.T) {
	for k3s, troubles := range map[bool]int{true: 0, false: 1} {
		ob := etcd.Observation{At: time.Now(), ClusterID: "c", Members: []membership.Member{healthyVoter("n1")},
			Unmatched: []etcd.Trouble{{Subject: "https://[::1]:2379", What: "nothing listens"}}}
		if r := report(Options{K3s: k3s}, ob, ob, measurement{}, nil); len(r.Troubles) != troubles {
			t.Errorf("K3s %v: troubles %v", k3s, r.Troubles)
		}
	}
}

func TestFillingIsAWarning(t *testing.T) {
	for size, warnings := range map[int64]int{100 << 20: 0, 950 << 20: 1} {
		ob := etcd.Observation{At: time.Now(), ClusterID: "c", Members: []membership.Member{
			{ID: "a1", Name: "h1", Responding: true, Leader: "a1", Version: "3.6.16", DBSize: size, DBInUse: size, Quota: 1 << 30}}}
		if r := report(Options{}, ob, ob, measurement{}, nil); len(r.Warnings) != warnings || r.WritesFail != "" {
			t.Errorf("%d MiB of 1 GiB: warnings %q, writes fail: %q", size>>20, r.Warnings, r.WritesFail)
		}
	}
}
