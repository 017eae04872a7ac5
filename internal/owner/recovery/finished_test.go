package recovery

import (
	"encoding/json"
	"os"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/owner/unfinished"
	"suffrage/membership"
)

func TestStatusForgetsWhatTheFleetShowsAsDone(t *testing.T) {
	lost := newLostFleet(t, "etcd")
	s := lost.restorer(lost.newSurvivor(), "").s
	journal := unfinished.Journal(s)
	join, replace := procedure.Entry{Name: "join", Done: []string{"start"}}, procedure.Entry{Name: "replace-h2"}
	removal := membership.Operation{Out: "h2", Dead: true, Outcome: membership.Completed, MembersAfter: make([]string, 2)}
	var in membership.Inputs
	for name, c := range map[string]struct {
		entry  procedure.Entry
		change func()
		open   int
	}{
		"the host is healthy":        {join, func() {}, 0},
		"its agent is down":          {join, func() { in.View.Hosts[0].Reachable = false }, 1},
		"its etcd is down":           {join, func() { in.View.Members[0].Responding = false }, 1},
		"the target is not stored":   {join, func() { in.Policy.Target = 0 }, 1},
		"more than the wait is left": {procedure.Entry{Name: "join"}, func() {}, 1},
		"h2 is gone":                 {replace, func() { in.View.Hosts = in.View.Hosts[:1] }, 0},
		"h2 is reinstalled":          {replace, func() {}, 0},
		"h2 is dead and listed":      {replace, func() { in.View.Hosts[1].Reachable = false }, 1},
		"a vote is missing":          {replace, func() { in.Operations = []membership.Operation{removal} }, 1},
		"etcd is silent":             {replace, func() { in.View.Error = "timeout" }, 1},
		"another command":            {procedure.Entry{Name: "readdress", Done: join.Done}, func() {}, 1},
	} {
		in = membership.Inputs{Policy: membership.Policy{Target: 3}}
		in.View.Hosts = []membership.Host{{Name: "h1", Reachable: true}, {Name: "h2", Reachable: true}}
		in.View.Members = []membership.Member{{Host: "h1", Responding: true}}
		c.change()
		stored, err := json.Marshal(c.entry)
		must(t, err, os.RemoveAll(string(journal)), os.Mkdir(string(journal), 0o700), os.WriteFile(journal.File(c.entry.Name), stored, 0o600))
		ForgetFinished(t.Context(), s, in)
		if status := unfinished.DescribeInterrupted(s.Path); len(status) != c.open {
			t.Errorf("%s: status says %q", name, status)
		}
	}
	if isFinishedReplacement(replace, &identity.List{Retiring: []identity.Retiring{{Host: "h2"}}}, membership.Inputs{}) {
		t.Error("the replacement counts as finished, although the certificates of h2 still work")
	}
}
