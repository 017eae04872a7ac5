package membership

import "testing"

func TestSpare(t *testing.T) {
	m := func(id string, answers, learner bool) Member {
		return Member{ID: id, Responding: answers, Learner: learner, Leader: "a"}
	}
	for _, c := range []struct {
		name    string
		members []Member
		id      string
		leads   bool
		silent  int
	}{
		{"a follower", []Member{m("a", true, false), m("b", true, false), m("c", true, false)}, "b", false, 0},
		{"the leader", []Member{m("a", true, false), m("b", true, false), m("c", true, false)}, "a", true, 0},
		{"another one is silent", []Member{m("a", true, false), m("b", true, false), m("c", false, false)}, "b", false, 1},
		{"it is silent itself, beside another one",
			[]Member{m("a", true, false), m("b", false, false), m("c", false, false)}, "b", false, 0},
		{"a learner", []Member{m("a", true, false), m("b", false, false), m("c", true, true)}, "c", false, 0},
		{"a silent learner keeps nobody", []Member{m("a", true, false), m("b", true, false), m("c", false, true)}, "b", false, 0},
		{"nobody", []Member{m("a", true, false)}, "x", false, 0},
	} {
		if leads, silent := Spare(c.members, c.id); leads != c.leads || len(silent) != c.silent {
			t.Errorf("%s: leads %t, silent %v", c.name, leads, silent)
		}
	}
}
