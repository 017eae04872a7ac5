package view

import (
	"fmt"
	"io"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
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
	b := Backup{Host: host, Sent: at(f.Sent), Proven: at(f.Proven), Failed: text.Line(f.Failed)}
	for _, place := range f.Places {
		b.Places = append(b.Places, text.Line(place))
	}
	return b
}

// BackupsOf returns the backups of the hosts that answer.
func BackupsOf(hosts []membership.Host) (all []Backup) {
	for _, h := range hosts {
		if h.Reachable && h.Facts.Backup != nil {
			all = append(all, NewBackup(h.Name, *h.Facts.Backup))
		}
	}
	return all
}

// Print writes the result of `suffrage snapshot backup`.
func (b Backup) Print(w io.Writer) {
	if !b.Sent.IsZero() {
		fmt.Fprintln(w, Wrap(b.describe(time.Now()), ""))
	} else if b.Failed == "" {
		fmt.Fprintln(w, Wrap(fmt.Sprintf("%s saved a snapshot. To send it, it needs a key: %s", b.Host, advice.Sudo("suffrage snapshot key --new")), ""))
	}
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
	if !failed && !newest.Sent.IsZero() && (now.Sub(newest.Sent) > fitness.BackupOverdue || !newest.Proven.IsZero() && now.Sub(newest.Proven) > provenOverdue) {
		warn("BACKUP OVERDUE: run %s", advice.Sudo("suffrage snapshot backup").On("a voter"))
	}
	return out
}

func (s Status) printBackups(w io.Writer, now time.Time) {
	for _, n := range BackupNotices(s.Backups, now) {
		fmt.Fprintln(w, wrapOn(w, n.Text, ""))
	}
	if len(s.Backups) == 0 && s.Backup != nil && (s.Backup.Decrypted || !s.Backup.Sent.IsZero()) {
		fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("backups are not sent, because no host reports a key. Run %s",
			advice.Sudo("suffrage snapshot key --add age1…").On("each voter")), ""))
	}
	if !hasStep(s.Setup, stepBackupKey) { // the key comes first
		printBackupReminder(w, s.Backup)
	}
}
