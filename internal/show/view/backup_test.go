package view

import (
	"encoding/json"
	"math"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership/etcd"
)

func TestBackupLines(t *testing.T) {
	now := time.Unix(1e9, 0)
	ago := func(hours time.Duration) time.Time { return now.Add(-hours * time.Hour) }
	sent := func(host string, sent, proven time.Duration) Backup {
		return Backup{Host: host, Sent: ago(sent), Proven: ago(proven), Places: []string{"h3"}}
	}
	for want, backups := range map[string][]Backup{
		"backup: 3 h old, proven 4 d ago; h2 sent it to h3":                                                                {sent("h1", 90, 100), sent("h2", 3, 150)},
		"backup: 3 d old, proven 3 d ago; h1 sent it to h3 BACKUP OVERDUE: run on a voter: sudo suffrage snapshot backup":  {sent("h1", 72, 72)},
		"backup: 1 h old, proven 10 d ago; h1 sent it to h3 BACKUP OVERDUE: run on a voter: sudo suffrage snapshot backup": {sent("h1", 1, 240)},
		"BACKUP FAILED on h1: no [2Jroom → To try again, run on h1: sudo suffrage snapshot backup":                         {NewBackup("h1", fitness.BackupFacts{Failed: "no\x1b[2Jroom", Sent: math.MaxInt64})},
		"backups are not sent, because no host reports a key. Run on each voter: sudo suffrage snapshot key --add age1…":   nil,
		"": {{Host: "h1"}},
	} {
		var b strings.Builder
		Status{Backups: backups, Backup: &etcd.Bundle{Decrypted: true}}.printBackups(&b, now)
		if got := strings.Join(strings.Fields(b.String()), " "); got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
		if _, err := json.Marshal(backups); err != nil {
			t.Error(err)
		}
	}
}
