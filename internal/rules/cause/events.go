package cause

import (
	"fmt"
	"strings"

	"suffrage/internal/base/text"
)

// hungRead is how long a single read may take before the owner hears of it.
const hungRead Millis = 1000

// maxLeadersNamed keeps the sentence about elections short.
const maxLeadersNamed = 6

// Events returns what clients have felt during the period, in whole sentences.
func (e Evidence) Events() (out []string) {
	if e.Server != nil && e.Server.Silence > 0 {
		out = append(out, fmt.Sprintf("%s's etcd served no client for the first %s.", e.Server.Name, e.Server.Silence))
	}

	if e.Elections > 0 {
		hasFewLeaders := len(e.Leaders) > 1 && len(e.Leaders) <= maxLeadersNamed
		leaders := sentenceIf(hasFewLeaders, ": the leader was %s", strings.Join(e.Leaders, ", then "))
		out = append(out, fmt.Sprintf("etcd held %s%s.", text.Count(e.Elections, "election"), leaders))
	}

	var longest Millis
	for _, v := range e.Voters {
		longest = max(longest, v.QuorumReads.longest())
	}
	if hung := e.namesOf(func(v Voter) bool { return v.QuorumReads.longest() >= hungRead }); hung != nil {
		out = append(out, fmt.Sprintf("Reads through %s waited for up to %s.", text.JoinNames(hung), longest))
	}

	if failed := e.namesOf(func(v Voter) bool { return v.FailedReads > 0 }); failed != nil {
		out = append(out, fmt.Sprintf("Reads through %s failed.", text.JoinNames(failed)))
	}
	return out
}
