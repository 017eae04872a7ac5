package observe

import (
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/drastic/drastictest"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// healthyVoter answers, and follows n1.
func healthyVoter(name string) membership.Member {
	return membership.Member{ID: "1" + name, Name: name, ClientURLs: []string{"http://" + name}, Responding: true, Version: "3.6.16", Leader: "1n1"}
}

// What is advised can be done where Suffrage is not installed.
func TestAdvice(t *testing.T) {
	now := time.Now()
	for _, test := range []struct {
		why    string
		voters int
		change func(*membership.View)
		k3s    bool
		code   membership.Code
		want   string
	}{
		{why: "one voter", voters: 1, code: membership.BelowMinimum, want: "add voters until there are 3"},
		{why: "an even number", voters: 4, code: membership.ExtraVoter, want: "so that their number is odd"},
		{why: "no quorum", voters: 3, change: func(v *membership.View) { v.Error = "2 of 3 are away" }, code: membership.MembershipUnknown, want: "start the members"},
		{why: "one went away just now", voters: 3, change: func(v *membership.View) { v.Members[1].Responding, v.Members[1].Since = false, now },
			code: membership.VoterNotResponding, want: "until it answers again"},
		{why: "one is away for an hour", voters: 3, change: func(v *membership.View) { v.Members[1].Responding, v.Members[1].Since = false, now.Add(-time.Hour) },
			code: membership.VoterDown, want: "start etcd on n2; if that host is gone for good: etcdctl member remove 1n2"},
		{why: "one cannot be reached", voters: 3, change: func(v *membership.View) { v.Members[2].Responding = false },
			code: membership.VoterNotResponding, want: "if it runs, add its address"},
		{why: "an old etcd", voters: 3, change: func(v *membership.View) { v.Members[1].Version = "3.5.19" }, code: membership.UnsafeVersion, want: "upgrade etcd on n2"},
		{why: "an old K3s", voters: 3, change: func(v *membership.View) { v.Members[1].Version = "3.5.19" }, k3s: true, code: membership.UnsafeVersion, want: "upgrade K3s on n2"},
	} {
		v := membership.View{At: now, ClusterID: "c"}
		for _, name := range []string{"n1", "n2", "n3", "n4"}[:test.voters] {
			v.Members = append(v.Members, healthyVoter(name))
		}
		for i := range v.Members {
			v.Members[i].Opinion = listOf(v.Members)
		}
		if test.change != nil {
			test.change(&v)
		}
		found := false
		ob := etcd.Observation{Error: v.Error, Members: v.Members, Reached: map[string]string{"1n1": "x", "1n2": "x"}}
		for _, r := range guards(v, fitness.DefaultLimits(), Options{K3s: test.k3s}.flavour()) {
			r = advise(r, ob)
			if strings.Contains(r.Next, "suffrage ") {
				t.Errorf("%s: %s → %s: there is no installation", test.why, r, r.Next)
			}
			if words := drastictest.FindUnmarked(r.NextStep()); words != "" {
				t.Errorf("%s: %q lacks its risk", test.why, words)
			}
			found = found || r.Code == test.code && strings.Contains(r.Next, test.want)
		}
		if !found {
			t.Errorf("%s: no %s with %q", test.why, test.code, test.want)
		}
	}
}

func TestRefusalsPassTheGate(t *testing.T) {
	damaged := membership.Refusal{Code: membership.DataDiffers, Subject: "h2-5e1f0a2b"}
	damaged.SetNext(advice.EmptiesDatastore.Stepf("move its data directory aside"))
	down := membership.Refusal{Code: membership.VoterDown, Subject: damaged.Subject}
	split := membership.Refusal{Code: membership.ManyClusters}

	var r Report
	var h2 *cause.Voter
	for _, test := range []struct {
		why     string
		refusal membership.Refusal
		change  func()
		isShown bool
	}{
		{"its host is off", down, func() { h2.Silent, h2.Unreachable = true, 60_000 }, true},
		{"its host is up", down, func() { h2.Silent, h2.Refused = true, 60_000 }, false},
		{"its etcd hangs", down, func() { h2.Silent, h2.Pauses = true, cause.Times{9000: 1} }, false},
		{"no quorum could remove it", down, func() { h2.Silent, h2.Unreachable, r.Error = true, 60_000, "no quorum" }, false},

		{"its settings are unknown", damaged, func() {}, false},
		{"it would join", damaged, func() { r.Evidence.Server = &cause.Server{Name: "h2", CanJoin: true} }, true},
		{"two clusters of K3s", split, func() { r.Error = "two clusters" }, false},
		{"two of a plain etcd", split, func() { r.Error, r.k3s = "two clusters", false }, true},
	} {
		r = fastK3s(3).Report
		r.ungated = []membership.Refusal{advise(test.refusal, etcd.Observation{Reached: map[string]string{}})}

		// A run judges twice: without this host's server, and then with it.
		r = r.withEvidence(cause.Evidence{Period: 60_000, Voters: []cause.Voter{{Name: "h1"}, {Name: "h2"}, {Name: "h3"}}})
		h2 = &r.Evidence.Voters[1]
		test.change()

		next := r.withEvidence(r.Evidence).Refusals[0].NextStep()
		if len(next) == 0 || (next.Risk() != "") != test.isShown || drastictest.FindUnmarked(next) != "" {
			t.Errorf("%s: %q", test.why, next)
		}
	}
}

func TestUnstartedLearnerHasItsAddressAndOneStep(t *testing.T) {
	for name, want := range map[string]string{"n1-5e1f0a2b": "K3s removes this learner by itself", "n1": "etcdctl member remove 2a"} {
		learner := membership.Member{ID: "2a", Learner: true, PeerURLs: []string{"https://10.0.0.77:2380"}}
		ob := clarify(etcd.Observation{Members: []membership.Member{healthyVoter(name), learner}, Troubles: []etcd.Trouble{{Member: "2a"}}})

		refusal, trouble := advise(membership.Refusal{Code: membership.LearnerPresent, Subject: "2a"}, ob), ob.Troubles[0]
		if !strings.Contains(trouble.What, "10.0.0.77") || !strings.Contains(refusal.Detail, trouble.What) {
			t.Errorf("%s: %q and %q", name, trouble.What, refusal.Detail)
		}
		if trouble.Next != refusal.Next || !strings.Contains(refusal.Next, want) {
			t.Errorf("%s: %q and %q, want %q", name, trouble.Next, refusal.Next, want)
		}
	}
}

func TestIsEmbedded(t *testing.T) {
	a, b := membership.Member{Name: "a-2de3a935"}, membership.Member{Name: "b"}
	if !isEmbedded([]membership.Member{a, a}) || isEmbedded([]membership.Member{a, b}) || isEmbedded(nil) {
		t.Error("an etcd is K3s's where all members are named as K3s does")
	}
}

// The endpoint may be that of a member that is cut off: the others tell more.
func TestElsewhere(t *testing.T) {
	cutOff, well, learner := healthyVoter("n1"), healthyVoter("n2"), healthyVoter("n3")
	cutOff.Responding, learner.Learner = false, true
	ob := etcd.Observation{Error: "no quorum", Members: []membership.Member{cutOff, well, learner}, Reached: map[string]string{"1n1": "http://n1", "1n2": "http://n2", "1n3": "http://n3"}}
	if got := elsewhere(ob); !slices.Equal(got, []string{"http://n2"}) {
		t.Errorf("%v; only n2 votes and answers", got)
	}
	ob.Error = ""
	if got := elsewhere(ob); got != nil {
		t.Errorf("%v, where the endpoint answers", got)
	}
}
