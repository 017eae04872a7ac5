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
	"suffrage/internal/base/text"
	"suffrage/internal/rules/event"
	"suffrage/membership"
)

// Backup is the state of one host's scheduled backups. `suffrage snapshot backup -o json` prints it.
type Backup struct {
	Host string `json:"host"`
	// Sent is when it saved the newest snapshot that has a copy elsewhere. Places are where.
	Sent   time.Time `json:"sent,omitzero"`
	Places []string  `json:"places,omitempty"`
	// Proven is when etcd last started from its snapshot, and the copy was read back.
	Proven time.Time `json:"proven,omitzero"`
	// Failed is why its newest snapshot, copy or proof failed.
	Failed string `json:"failed,omitempty"`
	// ShortOfSpace are the hosts on which it has deleted older snapshots or copies to make room for the newest.
	ShortOfSpace []string `json:"short_of_space,omitempty"`
	// Keys is a digest of its public keys. Agents up to 375f800 do not say.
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
	return fmt.Sprintf("backup: %s old, %s; %s sent it to %s", text.Age(now.Sub(b.Sent)), proof, b.Host, strings.Join(b.Places, " and "))
}

// Notice is a line that status and the web UI both show.
type Notice struct {
	Text    string
	Problem bool
}

// BackupNotices describe the fleet's newest backup, its newest proof, and what is wrong.
func BackupNotices(backups []Backup, now time.Time) (out []Notice) {
	warn := func(format string, args ...any) { out = append(out, Notice{fmt.Sprintf(format, args...), true}) }
	var newest, proven Backup
	for _, b := range backups {
		if b.Sent.After(newest.Sent) {
			newest = b
		}
		if b.Proven.After(proven.Proven) {
			proven = b
		}
	}
	if newest.Proven = proven.Proven; !newest.Sent.IsZero() {
		out = append(out, Notice{Text: newest.describe(now)})
	}
	failed := false
	for _, b := range backups {
		if b.Failed != "" {
			failed = true
			warn("BACKUP FAILED on %s: %s", b.Host, b.Failed)
			warn("→ To try again, run %s", advice.Sudo("suffrage snapshot backup").On(b.Host))
		}
	}
	switch backUp := advice.Sudo("suffrage snapshot backup").On("a voter"); {
	case failed:
	case newest.Sent.IsZero():
		if slices.ContainsFunc(backups, func(b Backup) bool { return b.expected }) {
			warn("NO BACKUP on another host: run %s", backUp)
		}
	case now.Sub(newest.Sent) > fitness.BackupOverdue || !newest.Proven.IsZero() && now.Sub(newest.Proven) > provenOverdue:
		warn("BACKUP OVERDUE: run %s", backUp)
	}
	if shortage := describeShortage(backups...); shortage != "" {
		warn("%s", shortage)
	}
	if same, others := splitByKeys(backups); others != nil {
		warn("the backup keys on %s differ from those on %s. To compare them, run on each: %s",
			strings.Join(others, ", "), strings.Join(same, ", "), advice.Sudo("suffrage snapshot key").There())
	}
	return out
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

func (s Status) printBackups(w io.Writer, now time.Time) {
	for _, n := range BackupNotices(s.Backups, now) {
		fmt.Fprintln(w, wrapOn(w, n.Text, ""))
	}
	if s.hasLostKey() {
		fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("backups are not sent, because no host reports a key. Run %s", addBackupKey.On("each voter")), ""))
	}
	if !s.needsFirstKey() && !s.omitsReminder { // the key comes first
		printBackupReminder(w, s.Backup)
	}
}

// hasLostKey reports whether the fleet had a backup key in use, and no host reports one now.
func (s Status) hasLostKey() bool {
	return len(s.Backups) == 0 && s.Backup != nil && (s.Backup.Decrypted || !s.Backup.Sent.IsZero())
}
