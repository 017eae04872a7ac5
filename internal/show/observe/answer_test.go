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

// diskOf is a disk with these samples from before the run, and from during it.
func diskOf(limit fitness.Figure, before, during []float64) Disk {
	first, last := histogramOf(before), histogramOf(slices.Concat(before, during))
	return pages{url: "x", first: probes.EtcdMetrics{WALFsync: first}, last: probes.EtcdMetrics{WALFsync: last}}.disk(limit, walFsync)
}

// fastK3s is a healthy K3s with its default listeners, seen from h1, which leads.
func fastK3s(voters int) Report {
	r := Report{k3s: true, ElectionTimeout: fitness.Duration(5 * time.Second)}
	for n := 1; n <= voters; n++ {
		r.Members = append(r.Members, Member{ID: fmt.Sprint(n), Name: fmt.Sprintf("h%d-5e1f0a2b", n), Role: "voter", Responding: true, Leader: n == 1, here: n == 1,
			RoundTrip: tripOf(ms(150, 1)), link: tripOf(ms(150, 1)), WALFsync: pages{}.disk(0.010, walFsync), BackendCommit: pages{}.disk(0.025, backendCommit)})
	}
	fsyncs(1, ms(200, 3))(&r)
	return r
}

type change func(*Report)

func edit(n int, edit func(*Member)) change { return func(r *Report) { edit(&r.Members[n-1]) } }

func fsyncs(n int, samples ...[]float64) change {
	return edit(n, func(m *Member) {
		m.WALFsync, m.BackendCommit = diskOf(0.010, nil, slices.Concat(samples...)), diskOf(0.025, nil, ms(50, 5))
	})
}

// link delays reads too.
func link(n int, samples ...[]float64) change {
	return edit(n, func(m *Member) { m.link = tripOf(slices.Concat(samples...)); m.RoundTrip = m.link })
}

func heldReads(n int) change {
	return edit(n, func(m *Member) { m.RoundTrip = tripOf(slices.Concat(ms(100, 1), ms(50, 120))) })
}

func down(n int) change {
	return edit(n, func(m *Member) { m.Responding, m.RoundTrip, m.link = false, RoundTrip{}, RoundTrip{} })
}

func TestAnswer(t *testing.T) {
	fast, slow := ms(200, 3), ms(200, 70)
	notK3s := func(r *Report) { r.k3s = false }
	noQuorum := func(r *Report) { r.Error = "no quorum" }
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
			want: "Seen from here, h1 is the slowest voter: its disk is slow. The p99 of h1's fsyncs is over 64 ms, at least 6.4 times etcd's guidance of 10 ms. " +
				"h1 is etcd's leader, so every write waits for it. If the other disks are fast, Suffrage can help: it lets a fast voter lead, " +
				"and can move this vote to a better K3s agent. Without such an agent, h1 needs a faster disk. " + unseen},
		{why: "a follower's disk", changes: []change{fsyncs(2, fast), fsyncs(3, slow), heldReads(3)},
			want: "h3 is the slowest voter: its disk is slow. … 10 ms. Clients of h3 wait longer. … are up. Suffrage can help: … h3 needs a faster disk."},
		{why: "a disk that cannot be seen is not taken for a link", changes: []change{heldReads(3)},
			want: "Seen from here, h3 is the slowest voter: probably its disk is slow. One read in ten from h3 takes 120 ms or more, and its link explains only 1 ms. … " + unseen},
		{why: "too slow for 100 fsyncs", changes: []change{fsyncs(1, ms(40, 1500))},
			want: "… its disk is slow. Most of h1's 40 fsyncs took over 1.02 s, at least 102 times etcd's guidance of 10 ms. … faster disk. " + unseen},
		{why: "a few slow fsyncs", changes: []change{fsyncs(1, fast, ms(3, 20))},
			want: "… over 16 ms, at least 1.6 times etcd's guidance of 10 ms. Most of them are much faster, so check that with --for 10m. …"},
		{why: "only commits are slow", changes: []change{edit(1, func(m *Member) { m.BackendCommit = diskOf(0.025, nil, slow) })},
			want: "… its disk is slow. The p99 of h1's commits is over 64 ms, at least 2.5 times etcd's guidance of 25 ms. …"},
		{why: "two disks, the worse one first", changes: []change{fsyncs(2, slow), fsyncs(3, ms(200, 300))},
			want: "h3 is the slowest voter: … 256 ms, … h2 is slow too. … 64 ms, … Every write waits for a slow voter, … " +
				"Suffrage can help only if you have better K3s agents: … h2 and h3 need faster disks."},
		{why: "all disks", changes: []change{fsyncs(1, slow), fsyncs(2, slow), fsyncs(3, slow)},
			want: "All 3 voters have slow disks. … Every write waits … You need faster disks. Suffrage can help only if K3s agents have them: it then moves the votes there."},
		{why: "all disks, with K3s's listeners", changes: []change{fsyncs(1, slow), heldReads(2), heldReads(3)},
			want: "Probably all 3 voters have slow disks. … You need faster disks. … " + unseen},

		{why: "a link within the guidance", changes: []change{link(3, ms(150, 300))},
			want: "Seen from here, h3 is the slowest voter: its link is slow. A round trip to h3 takes 300 ms. etcd's guidance allows 500 ms, but that only prevents elections. " +
				"Clients of h3 wait longer. … are up. Suffrage can help: … h3 needs a better link. " + unseen},
		{why: "a link too slow for a p99", changes: []change{link(3, ms(75, 800))}, want: "… A round trip to h3 takes 800 ms, 1.6 times etcd's guidance of 500 ms. …"},
		{why: "a link with spikes", changes: []change{link(3, ms(120, 4), ms(30, 900))},
			want: "… its link is slow. A round trip to h3 takes 4 ms. The p99 is 900 ms, 1.8 times etcd's guidance of 500 ms. Clients …"},
		{why: "a link that loses requests", changes: []change{link(3, ms(120, 4), ms(5, math.Inf(1)))}, want: "… its link is slow. 5 of 125 requests to h3 got no answer in time. …"},
		{why: "all links from here", changes: []change{link(2, ms(150, 310)), link(3, ms(150, 300)), edit(1, func(m *Member) { m.Leader = false })},
			want: "h1 is far from h2 and h3: its own link is slow, or all links are. A round trip to h3 takes 300 ms. … If all links are slow, every write waits. … Run this command on h2 too. …"},
		{why: "a disk and a link", voters: 5, changes: []change{fsyncs(1, slow), link(4, ms(150, 300))},
			want: "Seen from here, h4 is the slowest voter: its link is slow. … h1 is slow too. … h1 needs a faster disk and h4 needs a better link. …"},

		{why: "an idle cluster", changes: []change{fsyncs(1, ms(12, 3), ms(1, 70))},
			want: "This run cannot tell whether a disk is slow. The links to h2 and h3 are fast. etcd wrote too little to judge the disk of h1. Measure for longer: add --for 10m. " + unseen},
		{why: "two slow fsyncs prove nothing", changes: []change{fsyncs(1, ms(2, 70))}, want: "This run cannot tell … add --for 10m. …"},
		{why: "the limit lies within a bucket", changes: []change{fsyncs(1, ms(200, 12))}, want: "This run cannot tell … The disk of h1 may just meet or just miss etcd's guidance. …"},
		{why: "no metrics here", changes: []change{edit(1, func(m *Member) { m.WALFsync = Disk{Says: NoMetrics} })},
			want: "This run cannot tell … etcd's metrics, which time the disks of h1, h2 and h3, cannot be read. The reason is below."},
		{why: "stalls before the run", changes: []change{edit(1, func(m *Member) { m.WALFsync = diskOf(0.010, ms(3, 4000), fast) })},
			want: "Nothing that this run could measure is slow. … h1 has had 3 fsyncs of over 1 s since its etcd started. …"},
		{why: "from a distant laptop", changes: []change{edit(1, func(m *Member) { m.here = false }), link(1, ms(150, 90)), link(2, ms(150, 90)), link(3, ms(150, 90))},
			want: "Nothing that this run could measure is slow. The disk of h1 meets etcd's guidance. " + unseen + " No voter runs on this host. …"},
		{why: "from a busy host", changes: []change{link(1, ms(150, 40)), link(2, ms(150, 40)), link(3, ms(150, 40))},
			want: "Nothing that this run could measure is slow. The disk of h1 meets etcd's guidance. " + unseen + " This host is too busy to measure links: …"},

		{why: "a single server", voters: 1, want: "Nothing is slow. The disk of h1 meets etcd's guidance."},
		{why: "a single slow server", voters: 1, changes: []change{fsyncs(1, slow)},
			want: "h1 is the only voter, and its disk is slow. … Every write waits for it. It needs a faster disk. Suffrage cannot speed up a single voter."},
		{why: "a voter is down", changes: []change{down(3)},
			want: "h3 does not answer. The disk of h1 meets etcd's guidance. The link to h2 is fast. If h3 is down, repair that first. … the disk of h2. Run this command on each server."},
		{why: "a voter is down, and another is slow", changes: []change{down(3), fsyncs(2, slow)},
			want: "Seen from here, h2 is the slowest voter: … Without h3, every write waits for h2. … If h3 is down, repair that first. …"},
		{why: "a voter that listens on localhost is not down", changes: []change{down(3), edit(3, func(m *Member) { m.LocalOnly = true })},
			want: "Nothing that this run could measure is slow. … " + unseen + " The link to h3 could not be measured."},
		{why: "no quorum", changes: []change{noQuorum, down(2), down(3)}},
		{why: "no quorum, and a slow disk", changes: []change{noQuorum, down(1), down(2), fsyncs(1, slow)}, want: "… h1 is the slowest voter: its disk is slow. … guidance of 10 ms."},
		{why: "a learner does not count", voters: 4, changes: []change{fsyncs(4, slow), edit(4, func(m *Member) { m.Role = "learner" })},
			want: "Nothing that this run could measure is slow. … " + unseen},

		{why: "not K3s", changes: []change{notK3s, fsyncs(1, slow)},
			want: "Seen from here, h1-5e1f0a2b is the slowest voter: … it lets a fast voter lead. It moves votes only with K3s or its own etcd. …"},
		{why: "not K3s, and most are slow", changes: []change{notK3s, fsyncs(1, slow), fsyncs(2, slow)}, want: "… Another leader would not help, …"},
		{why: "two members of one Node", changes: []change{fsyncs(1, slow), edit(2, func(m *Member) { m.Name = "h1-00000000" })}, want: "Seen from here, h1-5e1f0a2b is …"},
	} {
		t.Run(test.why, func(t *testing.T) {
			r := fastK3s(cmp.Or(test.voters, 3))
			for _, change := range test.changes {
				change(&r)
			}
			a := r.Answer()
			got := strings.Join(strings.Fields(strings.Join(append([]string{a.Verdict, a.Effect, a.Remedy}, a.Gaps...), " ")), " ")
			if !regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(test.want), "…", ".*") + "$").MatchString(got) {
				t.Errorf("got:  %s\nwant: %s", got, test.want)
			}
		})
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
