package recovery

import (
	"context"
	"slices"
	"strings"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/unfinished"
	"suffrage/membership"
)

// ForgetFinished removes the interrupted commands whose result the fleet shows from this host's journal. If status
// only hid them, it would advise them again when a host is down.
func ForgetFinished(ctx context.Context, s settings.Settings, in membership.Inputs) {
	list, err := s.HostList().LoadList()
	if err != nil || in.View.Error != "" {
		return
	}
	journal := unfinished.Journal(s)
	entries, _ := journal.Interrupted() // status explains a damaged entry
	for _, entry := range entries {
		if !isFinishedJoin(entry, s.Host, list, in) && !isFinishedReplacement(entry, list, in) {
			continue
		}
		if _, unlock, err := journal.Lock(ctx); err == nil {
			_ = journal.Remove(entry.Name) // the next status tries again
			unlock()
		}
	}
}

// isFinishedJoin reports whether an entry is a join that lacks only its last wait, on a host that is healthy.
func isFinishedJoin(entry procedure.Entry, host string, list *identity.List, in membership.Inputs) bool {
	if entry.Name != install.JoinName || !slices.Contains(entry.Done, install.StartStep) {
		return false
	}
	h, _ := in.View.HostNamed(host)
	m, hasMember := memberOf(in.View, host)
	lacksTarget := slices.Contains(list.First, host) && list.Voters > in.Policy.Target // join stores it after the wait
	return h.Reachable && (!hasMember || m.Responding) && !lacksTarget
}

// isFinishedReplacement reports whether an entry is a host replace with nothing left to do.
func isFinishedReplacement(entry procedure.Entry, list *identity.List, in membership.Inputs) bool {
	host, isReplacement := strings.CutPrefix(entry.Name, replacePrefix)
	h, listed := in.View.HostNamed(host)
	if !isReplacement || listed && !h.Reachable {
		return false
	}
	return !slices.Contains(list.Exposed(), host) && wantedVoters(in, host) <= len(in.View.Voters())
}
