package observe

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"suffrage/internal/base/advice"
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

// mayHaveHadTrouble is also true if a part of the journal is unread.
func (r Report) mayHaveHadTrouble() bool {
	return len(r.Counted) > 0 || len(r.rankIncidents()) > 0 || r.Past != nil && (r.Past.Partial || r.Past.TimedOut)
}

// addPast adds what happened before the run. Trouble that lasts matters more, so it stays first.
func (r Report) addPast(a Answer) Answer {
	now, incidents := r.At.Local(), r.rankIncidents()
	lines := slices.Concat(r.describeIncidents(incidents, now), r.Counted)

	switch {
	case len(lines) == 0:
	case len(r.Findings) > 0 || (r.Error != "" && !r.hasNoEtcd):
		a.Earlier = "Before this run: " + strings.Join(slices.Concat(lines, r.listRemedies(incidents)), "\n")
	default:
		a.Past, a.Remedy = strings.Join(lines, "\n"), r.adviseOnPast(incidents)
	}

	switch p := r.Past; {
	case p == nil:
	case p.Unread != "":
		a.Gaps = append(a.Gaps, fmt.Sprintf("This run cannot look back: %s.%s", p.Unread, r.describeUptime()))
	default:
		a.Reach = describeReach(*p, now, len(r.Findings)+len(r.Counted) > 0)
	}
	if p := r.Past; p != nil && (p.Partial || p.TimedOut) {
		a.Gaps = append(a.Gaps, r.adviseOnUnread(*p).String())
	}
	return a
}

// adviseOnUnread says how to read the rest of the journal. The reading gets as much time as --for names.
func (r Report) adviseOnUnread(p incident.Past) advice.Text {
	const longestRun = time.Hour
	if p.TimedOut && r.For.Std() < longestRun {
		// Half as much again allows for a busier night.
		took, share := max(r.For.Std(), time.Minute), max(p.Covers, time.Hour).Hours()/incident.Period.Hours()
		minutes := int(min(math.Ceil(1.5*took.Minutes()/share), longestRun.Minutes()))
		return advice.Textf("The time ran out, so this run may have missed earlier trouble. To read the whole journal, add --for %dm.", minutes)
	}

	read := advice.Sudo("journalctl -e -u %s", strings.TrimSuffix(r.Evidence.Unit, ".service"))
	if !p.Since.IsZero() {
		read = read.With("--until", fmt.Sprintf("@%d", p.Since.Unix()))
	}
	return advice.Textf("This run may have missed earlier trouble. To read on, run %s", read)
}

// rankIncidents returns the exits and crashes, and then the other incidents, the newest of each first. It leaves out one that lasts,
// if a finding tells it.
func (r Report) rankIncidents() []incident.Incident {
	if r.Past == nil {
		return nil
	}

	told := map[incident.Kind]bool{}
	for _, f := range r.Findings {
		told[f.Tells] = true
	}

	var exits, others []incident.Incident
	for _, i := range r.Past.Incidents {
		isRecent := i.Kind == incident.HostDown || r.At.Sub(i.Until) <= incident.Recent+r.For.Std()
		switch {
		case told[i.Kind] && isRecent:
			told[i.Kind] = false
		case i.Kind == incident.Exit, i.Kind == incident.HostDown:
			exits = append(exits, i)
		default:
			others = append(others, i)
		}
	}
	return append(exits, others...)
}

// describeIncidents gives only one quote, which keeps the answer on one screen. JSON has all.
func (r Report) describeIncidents(all []incident.Incident, now time.Time) (lines []string) {
	hasQuoted := r.Evidence.Server != nil && r.Evidence.Server.LastError != "" && len(r.Findings) > 0
	for _, i := range all[:min(len(all), toldIncidents)] {
		if hasQuoted && i.Kind != incident.KernelTrouble {
			i.Quote = nil
		}
		hasQuoted = hasQuoted || i.Quote != nil && i.Cause == "" && i.Kind != incident.KernelTrouble
		lines = append(lines, i.Describe("K3s", now))
	}

	if more := len(all) - toldIncidents; more > 0 {
		lines = append(lines, fmt.Sprintf("With -o json, this command lists %s.", text.Count(more, "more incident")))
	}
	return lines
}

// listRemedies has one for each known cause that the answer tells, unless a finding has that cause.
func (r Report) listRemedies(incidents []incident.Incident) (remedies []string) {
	hasRemedy := map[cause.Cause]bool{"": true}
	for _, f := range r.Findings {
		hasRemedy[f.Cause] = true
	}

	for _, i := range incidents[:min(len(incidents), toldIncidents)] {
		if c := cause.Cause(i.Cause); !hasRemedy[c] {
			hasRemedy[c] = true
			remedies = append(remedies, i.Remedy(r.nameOfThisHost(), r.Evidence.Unit).String())
		}
	}

	if disk := r.Evidence.AdviseOnCounted(); disk != nil && !hasRemedy[cause.DiskStalls] && !hasRemedy[cause.SlowDisk] {
		remedies = append(remedies, disk.String())
	}
	return remedies
}

// adviseOnPast says what to do about each known cause, and where to look if the first incident has none.
func (r Report) adviseOnPast(incidents []incident.Incident) string {
	steps := r.listRemedies(incidents)
	switch {
	case len(incidents) == 0 && len(steps) == 0:
		return "Run this command again while the trouble lasts."
	case len(incidents) == 0, incidents[0].Cause != "":
	case incidents[0].MayComeFromPeer() && len(votersOf(r)) > 1:
		steps = append(steps, "Another server may have caused that. Run this command on each.")
	default:
		steps = append(steps, incidents[0].Remedy(r.nameOfThisHost(), r.Evidence.Unit).String())
	}
	return strings.Join(steps, "\n")
}

func (r Report) nameOfThisHost() string {
	if r.Evidence.Server == nil {
		return "this host"
	}
	return r.Evidence.Server.Name
}

// describeReach says how far back the journal went.
func describeReach(p incident.Past, now time.Time, hasOtherTrouble bool) string {
	since := incident.FormatTime(p.Since, now)
	sentence := fmt.Sprintf("This host's journal goes back to %s.", since)
	switch {
	case p.Partial:
		sentence = fmt.Sprintf("This host's journal was read only back to %s.", since)
	case p.Covers > incident.Period-time.Hour:
		sentence = "This host's journal was read for the last two days."
	}

	// The journal's silence is no all-clear beside other evidence.
	if len(p.Incidents) == 0 && !hasOtherTrouble && !p.Partial {
		sentence += " It shows no incident."
	}
	if !p.PowerCut.IsZero() {
		sentence += fmt.Sprintf(" The host was off once after %s without a shutdown, as in a power cut.", incident.FormatTime(p.PowerCut, now))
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
