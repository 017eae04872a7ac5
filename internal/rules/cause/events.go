package cause

import (
	"fmt"
	"strings"

	"suffrage/internal/base/text"
)

// hungRead is how long a single read may take before the owner hears of it.
const hungRead Millis = 1000

// Events returns what clients have felt during the period, in whole sentences.
func (e Evidence) Events() (out []string) {
	if e.Elections > 0 {
		sentence := "etcd held " + text.Count(e.Elections, "election")
		if n := len(e.Leaders); n > 1 && n <= 6 {
			sentence += ": the leader was " + strings.Join(e.Leaders, ", then ")
		}
		out = append(out, sentence+".")
	}
	var longest Millis
	for _, v := range e.Voters {
		longest = max(longest, v.QuorumReads.longest())
	}
	if hung := e.namesOf(func(v Voter) bool { return v.QuorumReads.longest() >= hungRead }); hung != nil {
		out = append(out, fmt.Sprintf("Reads through %s waited for up to %s.", JoinNames(hung), longest))
	}
	if failed := e.namesOf(func(v Voter) bool { return v.FailedReads > 0 }); failed != nil {
		out = append(out, fmt.Sprintf("Reads through %s failed.", JoinNames(failed)))
	}
	return out
}
