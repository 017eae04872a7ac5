package membership

import (
	"testing"
	"time"
)

func TestFindRemoval(t *testing.T) {
	op := func(id string, outcome Outcome, after ...string) Operation {
		return Operation{ID: id, Out: "h3", OutMember: "aa", ClusterID: "c1", Outcome: outcome, MembersAfter: after, Ended: testNow}
	}
	requested, elsewhere := op("late", Stopped), op("old", Completed)
	requested.Asked, elsewhere.ClusterID = testNow, "c0"
	newVote := Operation{ID: "vote", In: "h3", InMember: "bb", ClusterID: "c1", Outcome: Completed, Ended: testNow.Add(time.Hour)}

	for name, c := range map[string]struct {
		operations []Operation
		want       string
	}{
		"no history":                      {nil, ""},
		"it was completed":                {[]Operation{op("a", Undone, "aa"), op("b", Completed)}, "b"},
		"it is open":                      {[]Operation{op("a", "")}, "a"},
		"it was undone":                   {[]Operation{op("a", Undone, "aa")}, ""},
		"the journal is not cleared yet":  {[]Operation{op("a", ""), op("a", Undone, "aa")}, ""},
		"an ended one comes first":        {[]Operation{op("b", ""), op("a", Completed)}, "a"},
		"its request was never withdrawn": {[]Operation{requested}, "late"},
		"the owner was quicker":           {[]Operation{op("a", Stopped)}, ""},
		"it was in another cluster":       {[]Operation{elsewhere}, ""},
		"its successor has the same name": {[]Operation{newVote, op("a", Completed)}, "a"},
	} {
		got := ""
		if found := FindRemoval(c.operations, "c1", "aa"); found != nil {
			got = found.ID
		}
		if got != c.want {
			t.Errorf("%s: operation %q, want %q", name, got, c.want)
		}
		if found := FindRemoval(c.operations, "c1", ""); found != nil {
			t.Errorf("%s: %s has removed a member without an ID", name, found.ID)
		}
	}
}
