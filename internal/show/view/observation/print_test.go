package observation

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/cause"
	"suffrage/internal/show/observe"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// The worst that a report can hold still fits a terminal of 80 columns.
func TestObservedFits(t *testing.T) {
	long := strings.Repeat("much to say ", 30)
	p50, p99 := fitness.Figure(0.25123), fitness.Figure(1.5)
	lag := uint64(1234567)
	r := observe.Report{ClusterID: "ffffffffffffffff", For: fitness.Duration(time.Minute), Error: long, ElectionTimeout: fitness.Duration(5 * time.Second), ElectionTimeoutFrom: "assumed",
		LeaderChanges: 3, Alarms: []membership.Alarm{{Member: "a", Kind: "NOSPACE"}},
		Troubles: []etcd.Trouble{{Subject: "raspberrypi-4b-1a2b3c4d", What: long, Next: long}},
		Refusals: []membership.Refusal{{Code: "voter-not-responding", Subject: "raspberrypi-4b-1a2b3c4d", Detail: long, Next: long}}}
	for _, d := range []observe.Disk{
		{Says: observe.CannotSay, Lo: 0.008, Hi: 0.016, Count: 100, Limit: 0.010},
		{Says: observe.Fails, Lo: 4.096, Hi: 8.192, Count: 100, Limit: 0.010},
		{Says: observe.TooFew, Count: 99, Limit: 0.010},
		{Says: observe.NoMetrics, Limit: 0.010},
	} {
		r.Members = append(r.Members, observe.Member{ID: "a", Name: "raspberrypi-4b-1a2b3c4d", Role: "learner", Version: "3.5.21", DBSize: 1023 << 20, Lag: &lag, List: "not told",
			RoundTrip: observe.RoundTrip{P50: &p50, P99: &p99, Count: 1000, Lost: 10}, WALFsync: d, BackendCommit: d})
	}
	var b bytes.Buffer
	Print(&b, r)
	for _, line := range strings.Split(b.String(), "\n") {
		if n := len([]rune(line)); n > 80 {
			t.Errorf("%d columns: %s", n, line)
		}
	}
	for _, want := range []string{"NO QUORUM", "8–16 ms ?", "≥ 4.1 s fails", "only 99", "raspberrypi-4b  learner", "5s, the default", "not told", "Only a probe", "there was an election"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("no %q in\n%s", want, b.String())
		}
	}
}

// The answer comes first, unless etcd takes no writes.
func TestAnswerComesFirst(t *testing.T) {
	slow := observe.Disk{Says: observe.Fails, Lo: 0.064, Limit: 0.010}
	const answer = "raspberrypi-4b-1a2b3c4d's disk is slow."
	for begins, r := range map[string]observe.Report{
		answer: {}, "WRITES FAIL": {WritesFail: "it is full"}, "Cluster: no quorum": {Error: "no quorum"},
	} {
		r.Members = []observe.Member{{ID: "1", Name: "raspberrypi-4b-1a2b3c4d", Responding: true, WALFsync: slow}, {ID: "2", Responding: true}, {ID: "3"}}
		r.Findings = cause.Find(cause.Evidence{Voters: []cause.Voter{{Name: r.Members[0].Name, Fsyncs: cause.Times{64: 200}}}})
		var b bytes.Buffer
		Print(&b, r)
		if !strings.HasPrefix(b.String(), begins) || !strings.Contains(b.String(), answer) {
			t.Errorf("want %q first, and the answer:\n%s", begins, &b)
		}
		for line := range strings.SplitSeq(b.String(), "\n") {
			if n := len([]rune(line)); n > 80 {
				t.Errorf("%d columns: %s", n, line)
			}
		}
	}
}

// What is so of several members is said once.
func TestMergedRefusals(t *testing.T) {
	refusal := func(subject, version string) membership.Refusal {
		return membership.Refusal{Code: "unsafe-version", Subject: subject, Detail: "etcd " + version + " runs on " + subject + ": unsafe", Next: "upgrade etcd on " + subject}
	}
	got := mergeRefusals([]membership.Refusal{refusal("n1", "3.5.1"), refusal("n2", "3.5.2"), refusal("n3", "3.5.1")})
	if len(got) != 2 || got[0].String() != "unsafe-version(n1, n3): etcd 3.5.1 runs on n1, n3: unsafe" || got[0].Next != "upgrade etcd on n1; then do the same on n3" || got[1].Subject != "n2" {
		t.Errorf("%+v", got)
	}
}

// One voter that answers through a quorum proves that the quorum works.
func TestQuorumBehindOneVoter(t *testing.T) {
	for localOnly, want := range map[bool]string{
		true:  "the quorum works. 2 of 3 voters cannot be asked from here, because of a client URL such as localhost",
		false: "the quorum works, but only 1 of 3 voters can be reached from here",
	} {
		r := observe.Report{Members: []observe.Member{{Responding: true}, {LocalOnly: localOnly}, {LocalOnly: localOnly}}}
		if got := describeHealth(r); !strings.Contains(got, want) {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
