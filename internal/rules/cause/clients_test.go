package cause

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"suffrage/internal/rules/incident"
)

func TestClients(t *testing.T) {
	var e Evidence
	var h1 *Voter
	reports := incident.SlowRequests{Prefix: "/registry/example.org/reports/", Count: 70, Reads: 70, Lists: 70,
		Bytes: 350 << 20, Total: time.Minute}
	leases := incident.SlowRequests{Prefix: "/registry/leases/", Count: 90, Reads: 90, Bytes: 50_000, Total: 20 * time.Second}
	flood := func() {
		*h1.Requests = Requests{Slow: 76, Sent: 600 << 20, Keys: 700_000, Kinds: []incident.SlowRequests{reports, leases}}
	}

	for _, test := range []struct {
		why, want, words string
		change           func()
	}{
		{"one kind floods it", "h1 clients", "76 requests took over 100 ms. Clients read 10.0 MiB a second. etcd has 700000 keys. " +
			"The slowest requests list /registry/example.org/reports/, and get 5.0 MiB each.", flood},
		{"without a journal", "h1 clients", "name the keys", func() { flood(); h1.Requests.Kinds = nil }},
		{"small pages of many keys", "h1 clients", "keys", func() { *h1.Requests = Requests{Slow: 9, Keys: 300_000} }},
		{"rare large lists", "h1 clients", "reports", func() { *h1.Requests = Requests{Slow: 4, Kinds: []incident.SlowRequests{reports}} }},
		{"heavy writes", "h1 clients", "Clients write 5.0 MiB a second.", func() { h1.Requests.Received = 300 << 20 }},
		{"they hold reads back", "h1 clients", "", func() { flood(); h1.Reads[300] = 50 }},
		{"they delay a few commits", "h1 clients", "", func() { flood(); h1.Commits[128] = 9 }},
		{"a long read holds a commit", "h1 clients", "", func() { flood(); h1.Commits[2048] = 1 }},
		{"they use up the processors", "h1 clients, h1 processor", "", func() { flood(); h1.Load.CPU, h1.Pauses = 0.9, Times{150: 200} }},
		{"a disk that cannot explain it", "h1 clients, h1 slow-disk", "", func() { flood(); h1.Fsyncs[16] = 20 }},

		{"large, but fast", "", "", func() { flood(); h1.Requests.Slow = 0 }},
		{"slow, but small", "", "", func() { *h1.Requests = Requests{Slow: 90, Keys: 2000, Kinds: []incident.SlowRequests{leases}} }},
		{"a few in an hour", "", "", func() { flood(); h1.Requests.Slow, e.Period = 9, 3_600_000 }},
		{"a slow disk", "h1 slow-disk", "", func() { flood(); h1.Fsyncs = Times{32: 200} }},
		{"a slow disk under heavy writes", "h1 slow-disk", "store 5.0 MiB a second", func() {
			h1.Requests.Received, h1.Fsyncs = 300<<20, Times{32: 200}
		}},
		{"slow commits", "h1 slow-disk", "", func() { flood(); h1.Commits = Times{128: 200} }},
		{"a stall", "h1 disk-stalls", "", func() { flood(); h1.Fsyncs[2048] = 1 }},
		{"the leader's slow link", "h3 slow-link", "", func() { flood(); e.Links[1].RoundTrips = Times{300: 9} }},
		{"the leader's disk cannot be seen", "unknown @h3", "", func() {
			flood()
			for i := range e.Voters {
				e.Voters[i].QuorumReads = Times{150: 200}
			}
		}},
	} {
		e = healthy()
		h1 = &e.Voters[0]
		h1.Requests = &Requests{Keys: 900}
		test.change()
		checkFindings(t, test.why, e, test.want, test.words)
	}
}

func TestClientsAreNeverBlamedForASlowDisk(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		e := healthy()
		amount := rapid.Int64Range(0, 1<<40)
		for i := range e.Voters {
			e.Voters[i].Requests = &Requests{Slow: rapid.IntRange(0, 9999).Draw(t, "slow"),
				Sent: amount.Draw(t, "sent"), Received: amount.Draw(t, "received"), Keys: amount.Draw(t, "keys")}
		}
		sick := &e.Voters[rapid.IntRange(0, 2).Draw(t, "voter")]
		sick.Fsyncs = Times{Millis(rapid.IntRange(16, 8192).Draw(t, "fsync")): rapid.IntRange(5, 999).Draw(t, "fsyncs")}

		found := Find(e)
		if len(found) == 0 || slices.ContainsFunc(found, func(f Finding) bool { return f.Cause == Clients }) {
			t.Errorf("got %q", brief(found))
		}
	})
}
