package observe

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"suffrage/internal/base/text"
	"suffrage/internal/host/journal"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/incident"
)

// toldIncidents is how many the answer tells. JSON has all.
const toldIncidents = 3

// lookBack begins to read the journal. The result waits for that, and gives nil if the server's unit is not known.
func lookBack(ctx context.Context, q journal.Query) func() *incident.Past {
	if q.Unit == "" {
		return func() *incident.Past { return nil }
	}

	wait := sync.OnceValue(func() *incident.Past { return new(journal.Read(ctx, q)) })
	go wait()
	return wait
}

// earlier returns what etcd had counted when the run began.
func (p pages) earlier(began time.Time) *cause.Earlier {
	if p.url == "" {
		return nil
	}

	e := &cause.Earlier{Fsyncs: pages{last: p.first}.times(walFsync), Leaders: p.first.LeaderChanges}
	if p.first.Started > 0 {
		e.Uptime = cause.MillisOf(max(began.Sub(time.Unix(int64(p.first.Started), 0)), 0))
	}
	return e
}

func (r Report) hadTrouble() bool { return len(r.Counted) > 0 || len(r.rankIncidents()) > 0 }

// addPast adds what happened before the run. Trouble that lasts matters more, so it stays first.
func (r Report) addPast(a Answer) Answer {
	now, incidents := r.At.Local(), r.rankIncidents()
	lines := slices.Concat(describeIncidents(incidents, now), r.Counted)

	switch {
	case len(lines) == 0:
	case len(r.Findings) > 0 || (r.Error != "" && !r.hasNoEtcd):
		a.Earlier = "Before this run: " + strings.Join(lines, "\n")
	default:
		a.Past, a.Remedy = strings.Join(lines, "\n"), r.adviseOnPast(incidents)
	}

	switch p := r.Past; {
	case p == nil:
	case p.Unread != "":
		a.Gaps = append(a.Gaps, fmt.Sprintf("This run cannot look back: %s.%s", p.Unread, r.describeUptime()))
	default:
		a.Reach = describeReach(*p, now)
	}
	return a
}

// rankIncidents returns the exits and then the other incidents, the newest of each first.
func (r Report) rankIncidents() []incident.Incident {
	if r.Past == nil {
		return nil
	}

	var exits, others []incident.Incident
	for _, i := range r.Past.Incidents {
		if i.Kind == incident.Exit {
			exits = append(exits, i)
		} else {
			others = append(others, i)
		}
	}
	return append(exits, others...)
}

func describeIncidents(all []incident.Incident, now time.Time) (lines []string) {
	for _, i := range all[:min(len(all), toldIncidents)] {
		lines = append(lines, i.Describe("K3s", now))
	}
	if more := len(all) - toldIncidents; more > 0 {
		lines = append(lines, fmt.Sprintf("With -o json, this command lists %s.", text.Count(more, "more incident")))
	}
	return lines
}

// adviseOnPast says what to do about the first incident.
func (r Report) adviseOnPast(incidents []incident.Incident) string {
	switch {
	case len(incidents) == 0:
		return "Run this command again while the trouble lasts."
	case incidents[0].MayComeFromPeer() && len(votersOf(r)) > 1:
		return "Another server may have caused that. Run this command on each."
	}
	return incidents[0].Remedy(r.nameOfThisHost(), r.Evidence.Unit).String()
}

func (r Report) nameOfThisHost() string {
	if r.Evidence.Server == nil {
		return "this host"
	}
	return r.Evidence.Server.Name
}

// describeReach says how far back the journal went.
func describeReach(p incident.Past, now time.Time) string {
	since := incident.FormatTime(p.Since, now)
	sentence := fmt.Sprintf("This host's journal goes back to %s.", since)
	switch {
	case p.Partial:
		sentence = fmt.Sprintf("This host's journal was read only back to %s.", since)
	case p.Covers > incident.Period-time.Hour:
		sentence = "This host's journal was read for the last two days."
	}

	if len(p.Incidents) == 0 {
		sentence += " It shows no incident."
	}
	return sentence
}

// describeUptime is the only sign of a crash on a host without a journal.
func (r Report) describeUptime() string {
	for _, v := range r.Evidence.Voters {
		if v.IsHere() && v.Earlier != nil {
			uptime := time.Duration(v.Earlier.Uptime) * time.Millisecond
			if uptime > 0 && uptime < incident.Period {
				return fmt.Sprintf(" %s's etcd started %s ago.", v.Name, text.Age(uptime))
			}
		}
	}
	return ""
}
