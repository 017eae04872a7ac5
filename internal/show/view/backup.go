package view

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/rules/event"
	"suffrage/membership"
)

// Backup is the state of one host's scheduled backups. `suffrage snapshot backup -o json` prints it.
type Backup struct {
	Host string `json:"host"`
	// Sent is when it saved the newest snapshot that has a good copy elsewhere. Places are where.
	Sent   time.Time `json:"sent,omitzero"`
	Places []string  `json:"places,omitempty"`
	// Proven is when etcd last started from its snapshot, and the copy was checked. A suspect backup is never proven.
	Proven time.Time `json:"proven,omitzero"`
	// Failed is why its newest snapshot, copy or proof failed.
	Failed string `json:"failed,omitempty"`
	// Doubt is set if Failed says that its newest backup is suspect: data-differ, no-token or no-quorum.
	Doubt string `json:"doubt,omitempty"`
	// ShortOfSpace are the hosts on which it has deleted older snapshots or copies to make room for the newest.
	ShortOfSpace []string `json:"short_of_space,omitempty"`
	// Keys is a digest of its public keys.
	Keys string `json:"keys,omitempty"`

	expected bool // the owner relies on it
}

// provenOverdue is the age of the weekly proof from which status warns.
const provenOverdue = 9 * 24 * time.Hour

// NewBackup makes an agent's facts fit to be shown.
func NewBackup(host string, f fitness.BackupFacts) Backup {
	at := func(micros int64) (t time.Time) {
		if micros > 0 && micros < 1<<57 { // JSON has no year above 9999
			t = time.UnixMicro(micros).UTC()
		}
		return t
	}
	b := Backup{Host: host, Sent: at(f.Sent), Proven: at(f.Proven), Failed: text.Line(f.Failed), Keys: text.Line(f.Keys)}
	b.Doubt = text.Line(f.Doubt)
	for _, place := range f.Places {
		b.Places = append(b.Places, text.Line(place))
	}
	for _, short := range f.ShortOfSpace {
		b.ShortOfSpace = append(b.ShortOfSpace, text.Line(short))
	}
	return b
}

// BackupsOf returns the backups of the hosts that answer.
func BackupsOf(hosts []membership.Host) (all []Backup) {
	for _, reported := range event.Backups(hosts) {
		b := NewBackup(reported.Host, reported.BackupFacts)
		b.expected = reported.Expected
		all = append(all, b)
	}
	return all
}

// Print writes the result of `suffrage snapshot backup`.
func (b Backup) Print(w io.Writer) {
	if !b.Sent.IsZero() {
		fmt.Fprintln(w, Wrap(b.describe(time.Now()), ""))
	} else if b.Failed == "" {
		fmt.Fprintln(w, Wrap(fmt.Sprintf("%s saved a snapshot, but has no key to send it. To see how to add one: %s",
			b.Host, advice.Sudo("suffrage snapshot key")), ""))
	}
	if shortage := describeShortage(b); shortage != "" {
		fmt.Fprintln(w, Wrap(shortage, ""))
	}
}

// describeShortage names the hosts that keep fewer backups than they should, or returns "".
func describeShortage(backups ...Backup) string {
	var hosts []string
	for _, b := range backups {
		hosts = append(hosts, b.ShortOfSpace...)
	}
	if len(hosts) == 0 {
		return ""
	}
	slices.Sort(hosts)
	return fmt.Sprintf("FEWER BACKUPS are kept on %s for lack of space: free some there, or lower snapshots.keep",
		strings.Join(slices.Compact(hosts), ", "))
}

func (b Backup) describe(now time.Time) string {
	proof := "not proven yet"
	if !b.Proven.IsZero() {
		proof = "proven " + text.Age(now.Sub(b.Proven)) + " ago"
	}
	which := "backup"
	if b.Doubt != "" {
		which = "last good backup"
	}
	return fmt.Sprintf("%s: %s old, %s; %s sent it to %s", which, text.Age(now.Sub(b.Sent)), proof, b.Host, strings.Join(b.Places, " and "))
}

// newestOf returns the fleet's newest backup, with the time of its newest proof.
func newestOf(backups []Backup) (newest Backup) {
	var proven time.Time
	for _, b := range backups {
		if b.Sent.After(newest.Sent) {
			newest = b
		}
		if b.Proven.After(proven) {
			proven = b.Proven
		}
	}
	newest.Proven = proven
	return newest
}

// DescribeNewestBackup says how old the fleet's newest backup is, and where. It is empty if there is none.
func DescribeNewestBackup(backups []Backup, now time.Time) string {
	if newest := newestOf(backups); !newest.Sent.IsZero() {
		return newest.describe(now)
	}
	return ""
}

// backupItems say what is wrong with the backups. Hosts with the same error share an item.
func backupItems(backups []Backup, now time.Time) (items []diagnosis.Item) {
	newest, backUp := newestOf(backups), advice.Sudo("suffrage snapshot backup")
	which := "backup"
	if slices.ContainsFunc(backups, func(b Backup) bool { return b.Doubt != "" }) {
		which = "good backup"
	}
	age := "No " + which + " is on another host."
	if !newest.Sent.IsZero() {
		age = "The newest " + which + " is " + text.Age(now.Sub(newest.Sent)) + " old."
	}

	failed := slices.DeleteFunc(slices.Clone(backups), func(b Backup) bool { return b.Failed == "" })
	for _, group := range lists.GroupBy(failed, func(b Backup) string { return b.Failed }) {
		var hosts []string
		for _, b := range group {
			hosts = append(hosts, b.Host)
		}
		problem := fmt.Sprintf("BACKUP FAILED on %s: %s. %s", ListHosts(hosts), strings.TrimSuffix(group[0].Failed, "."), age)
		item := newItem(diagnosis.Danger, strings.TrimSpace(problem), advice.Textf("repair that, and try again %s", backUp.On(hosts[0])))
		item.Hosts, age = hosts, ""
		items = append(items, item)
	}

	switch {
	case len(failed) > 0:
	case newest.Sent.IsZero():
		if slices.ContainsFunc(backups, func(b Backup) bool { return b.expected }) {
			items = append(items, newItem(diagnosis.Danger, "NO BACKUP is on another host.", backUp.On("a voter")))
		}
	case now.Sub(newest.Sent) > fitness.BackupOverdue:
		items = append(items, newItem(diagnosis.Danger, "BACKUP OVERDUE. "+age, backUp.On("a voter")))
	case !newest.Proven.IsZero() && now.Sub(newest.Proven) > provenOverdue:
		problem := "BACKUP OVERDUE. No backup was tested for " + text.Age(now.Sub(newest.Proven)) + "."
		items = append(items, newItem(diagnosis.Danger, problem, backUp.On("a voter")))
	}

	if shortage := describeShortage(backups...); shortage != "" {
		items = append(items, newItem(diagnosis.Warning, shortage+".", ""))
	}
	if same, others := splitByKeys(backups); others != nil {
		problem := fmt.Sprintf("The backup keys on %s differ from those on %s.", strings.Join(others, ", "), strings.Join(same, ", "))
		next := advice.Textf("to compare them, run on each: %s", advice.Sudo("suffrage snapshot key").There())
		items = append(items, newItem(diagnosis.Warning, problem, next))
	}
	return items
}

// splitByKeys returns the hosts that have the same public keys as the first one, and the others. Those may still use a
// key that the owner has removed.
func splitByKeys(backups []Backup) (same, others []string) {
	first := ""
	for _, b := range backups {
		switch first = cmp.Or(first, b.Keys); b.Keys {
		case "":
		case first:
			same = append(same, b.Host)
		default:
			others = append(others, b.Host)
		}
	}
	return same, others
}

func (s Status) printNewestBackup(w io.Writer) {
	if line := DescribeNewestBackup(s.Backups, s.At); line != "" {
		fmt.Fprintln(w, wrapOn(w, line, ""))
	}
}

// printBackupReminder always says that there is no backup, unless its key has to come first. The reminder to test one needs room.
func (s Status) printBackupReminder(w io.Writer, hasRoom bool) {
	hasBackup := s.Backup != nil && !s.Backup.At.IsZero()
	if !s.needsFirstKey() && (hasRoom || !hasBackup) {
		printBackupReminder(w, s.Backup)
	}
}

// hasLostKey reports whether the fleet had a backup key in use, and no host reports one now.
func (s Status) hasLostKey() bool {
	return len(s.Backups) == 0 && s.Backup != nil && (s.Backup.Decrypted || !s.Backup.Sent.IsZero())
}
