package incident

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// Describe tells the incident in whole sentences. program is "K3s" or "etcd". Times are in the zone of now.
func (i Incident) Describe(program string, now time.Time) string {
	sentence := i.describeTrouble(program, now)
	switch {
	case i.isExplained():
		return sentence
	case i.Kind == KernelTrouble:
		return strings.TrimSpace(sentence + " " + DescribeLog(i.Reason, nil) + " " + i.Quote.Without(i.Reason).Describe("Its last line"))
	}
	return strings.TrimSpace(sentence + " " + DescribeLog(i.Reason, i.Quote))
}

// isExplained reports whether the log's words are only a consequence of the cause, such as a lost Lease or a signal.
func (i Incident) isExplained() bool {
	return i.Cause != "" && slices.Contains([]Kind{SlowFsync, OutOfMemory, DatabaseFull, Sleep, NoLeader}, i.trouble())
}

// DescribeLog quotes the reason for an exit, and what else the log says. Both may be missing.
func DescribeLog(reason string, q *Quote) string {
	if reason == "" {
		return q.Describe(chooseLead(reason))
	}
	return strings.TrimSpace(fmt.Sprintf("The log says: %s. %s", quoteLine(reason), q.Describe(chooseLead(reason))))
}

// chooseLead returns the words before the last lines, which follow the reason if there is one.
func chooseLead(reason string) string {
	if reason == "" {
		return "The log says"
	}
	return "Before that"
}

// Describe returns whole sentences, or "" for a nil quote. lead introduces the last lines.
func (q *Quote) Describe(lead string) string {
	if q == nil {
		return ""
	}

	var lines, sentences []string
	for _, line := range q.LastLines {
		lines = append(lines, quoteLine(line))
	}
	if lines != nil {
		sentences = append(sentences, fmt.Sprintf("%s: %s.", lead, strings.Join(lines, ", and then ")))
	}
	if q.Repeated != "" {
		sentences = append(sentences, fmt.Sprintf("This error came %d times: %s.", q.Repeats, quoteLine(q.Repeated)))
	}
	return strings.Join(sentences, " ")
}

func quoteLine(line string) string {
	return `"` + strings.NewReplacer(`\"`, "'", `"`, "'").Replace(strings.TrimSuffix(line, ".")) + `"`
}

func (i Incident) describeTrouble(program string, now time.Time) string {
	when := i.formatWhen(now)
	switch i.Kind {
	case Exit:
		if i.Count > 1 {
			when = fmt.Sprintf("%d times %s", i.Count, when)
		}
		return fmt.Sprintf("%s exited %s%s.", program, when, i.describeTroubleBefore())
	case SlowStart:
		return fmt.Sprintf("%s was not ready for %s after its start at %s%s.",
			program, text.Age(time.Duration(i.Seconds)*time.Second), FormatTime(i.Time, now), describeBecause(i.After))
	case HostDown:
		return fmt.Sprintf("The host went down %d times %s. Each time its journal ends without a shutdown.", i.Count, when)
	case SlowFsync:
		if i.Count > 1 {
			return fmt.Sprintf("%d fsyncs%s took up to %s %s.", i.Count, i.onDevice(), i.formatSeconds(), when)
		}
		return fmt.Sprintf("An fsync%s took %s %s.", i.onDevice(), i.formatSeconds(), when)
	case DiskFull:
		return fmt.Sprintf("The datastore found no space left%s %s.", i.onDevice(), when)
	case DiskError:
		return fmt.Sprintf("The disk had I/O errors%s %s.", i.onDevice(), when)
	case OutOfMemory:
		return fmt.Sprintf("A process was killed for lack of memory %s.", when)
	case DatabaseFull:
		return fmt.Sprintf("etcd's database was full %s.", when)
	case NoLeader:
		return i.describeNoLeader(when)
	case Elections:
		return fmt.Sprintf("etcd elected a leader %d times %s.", i.Count, when)
	case Timeouts:
		return fmt.Sprintf("Requests to the API server timed out %s.", when)
	case SlowAPI:
		return fmt.Sprintf("Requests to the API server took up to %s %s.", i.formatSeconds(), when)
	case KernelTrouble:
		return fmt.Sprintf("The kernel reported trouble %s.", when)
	case SlowAnswers:
		return fmt.Sprintf("Requests to the datastore took up to %s %s.", i.formatSeconds(), when)
	}
	return fmt.Sprintf("%s had trouble %s%s.", program, when, describeBecause(i.Kind))
}

func (i Incident) describeNoLeader(when string) string {
	lasted := i.formatSeconds()
	if i.Count > 1 {
		lasted = "up to " + lasted
	}

	sentence := fmt.Sprintf("etcd had no leader for %s %s", lasted, when)
	if i.Peers > 0 {
		sentence += ", and could not reach " + text.Count(i.Peers, "peer")
	}
	return sentence + "."
}

func (i Incident) describeTroubleBefore() string {
	switch i.After {
	case SlowFsync:
		if i.Count > 1 {
			return fmt.Sprintf(", just after fsyncs of up to %s%s", i.formatSeconds(), i.onDevice())
		}
		return fmt.Sprintf(", just after an fsync of %s%s", i.formatSeconds(), i.onDevice())
	case DiskFull:
		return describeBecause(DiskFull) + i.onDevice()
	case DiskError:
		return ", just after an I/O error" + i.onDevice()
	case OutOfMemory:
		return ", just after memory ran out"
	case DatabaseFull:
		return ", while etcd's database was full"
	case SlowExit:
		return fmt.Sprintf(", and needed %s to end, as when a disk hangs", i.formatSeconds())
	case Sleep:
		return ", just after the host woke up"
	case SlowAnswers:
		return fmt.Sprintf(", just after requests to the datastore took up to %s", i.formatSeconds())
	case NoLeader:
		if i.Peers > 0 {
			return ", while etcd had no leader and could not reach " + text.Count(i.Peers, "peer")
		}
		return ", while etcd had no leader"
	}
	return describeBecause(i.After)
}

// describeBecause returns "" unless the catalog has words for that kind.
func describeBecause(k Kind) string {
	if because := k.cause().row().Because; because != "" {
		return ", because " + because
	}
	return ""
}

// Remedy says what to do. Without a cause it names the part of the log to read.
func (i Incident) Remedy(host, unit string) advice.Text {
	if remedy := i.Cause.row().AdviseAfterwards(host); remedy != nil {
		return remedy
	}
	if i.Kind == KernelTrouble {
		return advice.Textf("To read the kernel's log, run %s", advice.Sudo("journalctl -e _TRANSPORT=kernel --until @%d", i.Until.Unix()+1))
	}

	unit = strings.TrimSuffix(unit, ".service")
	until := i.Time
	if i.Kind == SlowStart || isAboutAPI(i.Kind) {
		until = i.Until
	}
	return advice.Textf("To read the log before it, run %s", advice.Sudo("journalctl -e -u %s --until @%d", unit, until.Unix()+1))
}

func (i Incident) onDevice() string {
	if i.Device == "" {
		return ""
	}
	return " on " + i.Device
}

// formatSeconds rounds down.
func (i Incident) formatSeconds() string {
	if i.Seconds >= 10 {
		return text.Period(math.Floor(i.Seconds))
	}
	return strings.Replace(text.Elapsed(math.Floor(10*i.Seconds)/10), ".0 ", " ", 1)
}

// formatWhen returns "at 03:12", or "between 23:50 yesterday and 03:12".
func (i Incident) formatWhen(now time.Time) string {
	from, until := FormatTime(i.Time, now), FormatTime(i.Until, now)
	isOneEvent := i.Count <= 1 || from == until
	if isOneEvent {
		return "at " + from
	}
	return fmt.Sprintf("between %s and %s", from, until)
}

// FormatTime returns "03:12" for a time on the day of now, "03:12 yesterday", or "03:12 on 2 Jan".
func FormatTime(t, now time.Time) string {
	t = t.In(now.Location())
	switch t.Format(time.DateOnly) {
	case now.Format(time.DateOnly):
		return t.Format("15:04")
	case now.AddDate(0, 0, -1).Format(time.DateOnly):
		return t.Format("15:04") + " yesterday"
	}
	return t.Format("15:04 on 2 Jan")
}
