package observe

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/rules/cause"
	"suffrage/membership"
	"suffrage/probes"
)

// ms is n samples of so many milliseconds.
func ms(n int, each float64) []float64 { return slices.Repeat([]float64{each / 1000}, n) }

// histogramOf counts samples in etcd's buckets.
func histogramOf(samples []float64) probes.Histogram {
	h := probes.Histogram{Count: uint64(len(samples))}
	for le := 0.001; !math.IsInf(le, 1); {
		if le *= 2; le > 10 {
			le = math.Inf(1)
		}
		h.Buckets = append(h.Buckets, probes.Bucket{Le: le})
		for _, s := range samples {
			if s <= le {
				h.Buckets[len(h.Buckets)-1].Count++
			}
		}
	}
	return h
}

// pageOf has these fsyncs from before the run and from during it, and fast commits.
func pageOf(before, during []float64) pages {
	return pages{url: "x", first: probes.EtcdMetrics{WALFsync: histogramOf(before), BackendCommit: histogramOf(nil)},
		last: probes.EtcdMetrics{WALFsync: histogramOf(slices.Concat(before, during)), BackendCommit: histogramOf(ms(50, 5))}}
}

// situation is a run before it is judged.
type situation struct {
	Report
	run measurement
}

// fastK3s is a healthy K3s with its default listeners, seen from h1, which leads.
func fastK3s(voters int) *situation {
	s := &situation{Report{k3s: true, For: fitness.Duration(time.Minute)}, measurement{members: map[string]*measured{}}}
	for n := 1; n <= voters; n++ {
		m := Member{ID: fmt.Sprint(n), Name: fmt.Sprintf("h%d-5e1f0a2b", n), Role: "voter", Responding: true, Leader: n == 1, here: n == 1}
		s.Members, s.run.members[m.ID] = append(s.Members, m), &measured{}
		link(n, 1)(s)
	}
	s.run.of("1").load = &cause.Load{}
	fsyncs(1, ms(200, 3))(s)
	return s
}

func (s *situation) answer() Answer {
	for i, m := range s.Members {
		page := s.run.of(m.ID).page
		s.Members[i].WALFsync, s.Members[i].BackendCommit = page.disk(0.010, walFsync), page.disk(0.025, backendCommit)
	}
	return s.withEvidence(gatherEvidence(s.Report, s.run)).Answer()
}

type change func(*situation)

func edit(n int, edit func(*Member)) change { return func(s *situation) { edit(&s.Members[n-1]) } }

func sample(n int, edit func(*measured)) change {
	return func(s *situation) { edit(s.run.of(fmt.Sprint(n))) }
}

func fsyncs(n int, samples ...[]float64) change {
	return sample(n, func(m *measured) { m.page = pageOf(nil, slices.Concat(samples...)) })
}

func link(n int, trip cause.Millis) change {
	times := cause.Times{trip: 150}
	return sample(n, func(m *measured) { m.pings.link.RoundTrips, m.pings.voter.Pings, m.trip.times = times, times, times })
}

func heldReads(n int) change {
	return sample(n, func(m *measured) { m.trip.times = cause.Times{1: 100, 120: 50} })
}

func down(n int) change {
	return func(s *situation) {
		s.Members[n-1].Responding = false
		*s.run.of(fmt.Sprint(n)) = measured{pings: pings{voter: cause.Voter{Refused: 60_000}}}
	}
}

func TestAnswer(t *testing.T) {
	fast, slow := ms(200, 3), ms(200, 70)
	notK3s := func(s *situation) { s.k3s = false }
	noQuorum := func(s *situation) { s.Error = "no quorum" }
	const unseen = "This host cannot measure the disks of h2 and h3. Run this command on each server."
	for _, test := range []struct {
		why     string
		voters  int // 3 if 0
		changes []change
		// want is the whole answer. "…" stands for any text.
		want string
	}{
		{why: "nothing wrong, with K3s's listeners",
			want: "Nothing that this run could measure is slow. The disk of h1 meets etcd's guidance. The links to h2 and h3 are fast. " + unseen},
		{why: "nothing wrong, and all metrics exposed", changes: []change{fsyncs(2, fast), fsyncs(3, fast)},
			want: "Nothing is slow. The disks of h1, h2 and h3 meet etcd's guidance. The links to h2 and h3 are fast. Suffrage would gain little speed here."},

		{why: "this host's disk", changes: []change{fsyncs(1, slow)},
			want: "h1's disk is slow. Most of its fsyncs take over 64 ms, at least 6.4 times etcd's guidance of 10 ms. " +
				"h1 is etcd's leader, so every write waits for it. h1 needs a faster disk, or fewer other writers on it. " +
				"If the other voters are fast, Suffrage can help: it lets a fast voter lead, and can move this vote to a better K3s agent. " + unseen},
		{why: "a follower's disk", changes: []change{fsyncs(2, fast), fsyncs(3, slow), heldReads(3)},
			want: "h3's disk is slow. … 10 ms. Clients of h3 wait longer. … are up. h3 needs a faster disk… K3s agent."},
		{why: "a disk that cannot be seen is not blamed", changes: []change{heldReads(3)},
			want: "h3 answers slowly. … held reads back, one for at least 120 ms. … This host cannot tell more. Run this command on h3."},
		{why: "a few slow fsyncs", changes: []change{fsyncs(1, fast, ms(3, 20))},
			want: "… over 16 ms, at least 1.6 times etcd's guidance of 10 ms. Most of them are faster. …"},
		{why: "slow fsyncs of a process that waits",
			changes: []change{fsyncs(1, fast, ms(3, 20)), func(s *situation) { s.run.ownPauses = cause.Times{20: 9} }},
			want:    "This run cannot tell whether a disk is slow. … The disk of h1 could not be measured well, …"},
		{why: "two disks, the worse one first", changes: []change{fsyncs(2, slow), fsyncs(3, ms(200, 300))},
			want: "h3's disk is slow. … h2's disk is slow. … Every write waits for a slow voter, … only if you have better K3s agents: …"},
		{why: "what happened comes first", changes: []change{fsyncs(1, fast, ms(2, 3500)), func(s *situation) { s.LeaderChanges = 2 }},
			want: "During this run: etcd held 2 elections. h1's disk stalls. 2 fsyncs took over 2 s. … may not move it by itself. …"},
		{why: "counters that begin again",
			changes: []change{sample(1, func(m *measured) { m.page.first, m.page.last = m.page.last, m.page.first })},
			want:    "h1's etcd has restarted. That happened once within 1 min. … Moving a vote does not repair this. …"},

		{why: "a link", changes: []change{link(3, 300)},
			want: "h3's link is slow. A round trip from h1 to h3 takes 300 ms. Clients of h3 wait longer. … h3 needs a better link…"},
		{why: "all links from here", changes: []change{link(2, 310), link(3, 300)},
			want: "h1's link is slow. … at its end, or in the whole network. … Run this command on h2."},
		{why: "a disk and a link", voters: 5, changes: []change{fsyncs(1, slow), link(4, 300)},
			want: "h4's link is slow. … h1's disk is slow. … h4 needs a better link… h1 needs a faster disk… each slow vote …"},

		{why: "an idle cluster", changes: []change{fsyncs(1, ms(12, 3), ms(1, 70))},
			want: "This run cannot tell whether a disk is slow. The links to h2 and h3 are fast. etcd wrote too little to judge the disk of h1. Measure for longer: add --for 10m. " + unseen},
		{why: "two slow fsyncs prove nothing", changes: []change{fsyncs(1, ms(2, 70))}, want: "This run cannot tell … add --for 10m. …"},
		{why: "the limit lies within a bucket", changes: []change{fsyncs(1, ms(200, 12))}, want: "This run cannot tell … The disk of h1 may just meet or just miss etcd's guidance. …"},
		{why: "no metrics here", changes: []change{sample(1, func(m *measured) { m.page = pages{} })},
			want: "This run cannot tell … etcd's metrics, which time the disks of h1, h2 and h3, cannot be read. The reason is below."},
		{why: "stalls before the run", changes: []change{sample(1, func(m *measured) { m.page = pageOf(ms(3, 4000), fast) })},
			want: "h1 has had 3 fsyncs of over 1 s since its etcd started. Nothing that this run could measure is slow now. …"},
		{why: "from a distant laptop", changes: []change{edit(1, func(m *Member) { m.here = false }), link(2, 90), link(3, 90)},
			want: "Nothing that this run could measure is slow. The disk of h1 meets etcd's guidance. " + unseen + " No voter runs on this host. …"},

		{why: "a single server", voters: 1, want: "Nothing is slow. The disk of h1 meets etcd's guidance."},
		{why: "a single slow server", voters: 1, changes: []change{fsyncs(1, slow)},
			want: "h1's disk is slow. … Every write waits for it. … Suffrage cannot speed up a single voter."},
		{why: "a voter is down", changes: []change{down(3)},
			want: "h3 does not answer. Its host refuses connections: … If h3 is down, repair that first. … the disk of h2. …"},
		{why: "a voter is down, and another is slow", changes: []change{down(3), fsyncs(2, slow)},
			want: "h3 does not answer. … h2's disk is slow. … Without h3, every write waits for h2. If h3 is down, repair that first. …"},
		{why: "a voter that listens on localhost is not down", changes: []change{down(3), edit(3, func(m *Member) { m.LocalOnly = true })},
			want: "Nothing that this run could measure is slow. … " + unseen + " The link to h3 could not be measured."},
		{why: "no quorum", changes: []change{noQuorum, down(2), down(3)}, want: "h2 does not answer. … h3 does not answer. …"},
		{why: "no quorum, and a slow disk", changes: []change{noQuorum, down(1), down(2), fsyncs(1, slow)}, want: "… h1's disk is slow. …"},
		{why: "a member that was only added", voters: 4, changes: []change{noQuorum, down(3), down(4), edit(4, func(m *Member) {
			m.Name, m.Role, m.PeerURLs = "", "unstarted", []string{"https://h4:2380"}
		})}, want: "The member 4 has never started. It was added with the address https://h4:2380, … h3 does not answer. …"},
		{why: "a learner does not count", voters: 4, changes: []change{fsyncs(4, slow), edit(4, func(m *Member) { m.Role = "learner" })},
			want: "Nothing that this run could measure is slow. … " + unseen},

		{why: "heavy clients", voters: 1, changes: []change{sample(1, func(m *measured) {
			m.page.last.Clients = probes.EtcdClients{SlowRequests: 76, SentBytes: 600 << 20}
		})}, want: "Clients ask too much of h1's etcd. 76 requests took over 100 ms. … Moving a vote would not help: …"},

		{why: "not K3s", changes: []change{notK3s, fsyncs(1, slow)},
			want: "h1-5e1f0a2b's disk is slow. … it lets a fast voter lead. It moves votes only with K3s or its own etcd. …"},
		{why: "not K3s, and most are slow", changes: []change{notK3s, fsyncs(1, slow), fsyncs(2, slow)}, want: "… Another leader would not help, …"},
		{why: "two members of one Node", changes: []change{fsyncs(1, slow), edit(2, func(m *Member) { m.Name = "h1-00000000" })},
			want: "h1-5e1f0a2b's …"},
	} {
		t.Run(test.why, func(t *testing.T) {
			s := fastK3s(cmp.Or(test.voters, 3))
			for _, change := range test.changes {
				change(s)
			}
			a := s.answer()
			got := strings.Join(strings.Fields(strings.Join(append(a.Lines(), a.Gaps...), " ")), " ")
			if !regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(test.want), "…", ".*") + "$").MatchString(got) {
				t.Errorf("got:  %s\nwant: %s", got, test.want)
			}
		})
	}
}

func TestDrasticStepsComeLast(t *testing.T) {
	r := Report{Error: "no quorum", Findings: []cause.Finding{
		{Summary: "Damage.", Next: advice.Textf("Look. %s", advice.LosesData.Stepf("Restore."))},
		{Summary: "Exit.", Next: advice.From("Read.")},
	}}
	got := strings.Fields(strings.Join(r.Answer().Lines(), " "))
	if !slices.Equal(got, []string{"Damage.", "Exit.", "Look.", "Read.", "Restore."}) {
		t.Error(got)
	}
}

func TestRunsHere(t *testing.T) {
	const elsewhere = "https://192.0.2.1" // reserved for documentation
	for _, test := range []struct {
		why, peer, url, metrics string
		want                    bool
	}{
		{"all on loopback", "http://localhost:2380", "http://127.0.0.1:2379", "", true},
		{"its metrics are on loopback", elsewhere, elsewhere, "http://127.0.0.1:2381/metrics", true},
		{"another host", elsewhere, elsewhere, elsewhere + ":2381/metrics", false},
		{"through a tunnel", elsewhere, "https://127.0.0.1:2379", "", false},
		{"alone on another host", "http://localhost:2380", elsewhere, "", false},
	} {
		if got := runsHere(membership.Member{PeerURLs: []string{test.peer}}, test.url, test.metrics); got != test.want {
			t.Errorf("%s: %v", test.why, got)
		}
	}
}
