package view

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// printBackups writes all that status says of some backups.
func printBackups(w io.Writer, backups []Backup, now time.Time) {
	Status{Backups: backups, At: now}.printNewestBackup(w)
	printItems(w, backupItems(backups, now))
}

func TestStatusSaysThatTheKeyIsGone(t *testing.T) {
	s := NewStatus(settings.Settings{}, pagetest.Fleet{}.Look(time.Now()))
	s.Backup = &etcd.Bundle{Decrypted: true}
	var out bytes.Buffer
	s.Print(&out)
	wantTexts(t, "status", &out,
		"backups are not sent, because no host reports a key. → on each voter: sudo suffrage snapshot key --add age1…")
}

func TestBackupLines(t *testing.T) {
	now := time.Unix(1e9, 0)
	ago := func(hours time.Duration) time.Time { return now.Add(-hours * time.Hour) }
	sent := func(host string, sent, proven time.Duration) Backup {
		return Backup{Host: host, Sent: ago(sent), Proven: ago(proven), Places: []string{"h3"}}
	}
	const again = " → on a voter: sudo suffrage snapshot backup"
	for want, backups := range map[string][]Backup{
		"backup: 3 h old, proven 4 d ago; h2 sent it to h3": {sent("h1", 90, 100), sent("h2", 3, 150)},

		"backup: 3 d old, proven 3 d ago; h1 sent it to h3 BACKUP OVERDUE. The newest backup is 3 d old." + again:   {sent("h1", 72, 72)},
		"backup: 1 h old, proven 10 d ago; h1 sent it to h3 BACKUP OVERDUE. No backup was tested for 10 d." + again: {sent("h1", 1, 240)},
		"BACKUP FAILED on h1: no [2Jroom. No backup is on another host. → repair that, and try again on h1: sudo suffrage snapshot backup": {
			NewBackup("h1", fitness.BackupFacts{Failed: "no\x1b[2Jroom", Sent: math.MaxInt64}),
		},
		"": {{Host: "h1"}},
		"FEWER BACKUPS are kept on h1, h2 for lack of space: free some there, or lower snapshots.keep.": {
			NewBackup("h1", fitness.BackupFacts{ShortOfSpace: []string{"h2", "h1"}}), {Host: "h2", ShortOfSpace: []string{"h2"}},
		},
	} {
		var b strings.Builder
		printBackups(&b, backups, now)
		if got := strings.Join(strings.Fields(b.String()), " "); got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
		if _, err := json.Marshal(backups); err != nil {
			t.Error(err)
		}
	}
}

func TestStatusNamesNoHolderThatLeft(t *testing.T) {
	now := time.Unix(1e9, 0)
	sent := func(hours time.Duration, places ...string) fitness.Facts {
		return fitness.Facts{Backup: &fitness.BackupFacts{HasKey: true, Sent: now.Add(-hours * time.Hour).UnixMicro(), Places: places}}
	}
	key := &fitness.BackupFacts{HasKey: true}
	const none = "NO BACKUP is on another host.\n  → on a voter: sudo suffrage snapshot backup"
	for _, c := range []struct {
		why    string
		h1, h2 fitness.Facts
		want   string
	}{
		{"the only holder has left", sent(1, "h9"), fitness.Facts{}, none},
		{"the bucket is left", sent(1, "h9", "https://s3.test/b"), fitness.Facts{}, "backup: 1 h old, not proven yet; h1 sent it to https://s3.test/b"},
		{"an older backup is left", sent(1, "h9"), sent(5, "h1"), "backup: 5 h old, not proven yet; h2 sent it to h1"},
		{"the agent has forgotten the copy", fitness.Facts{Backup: key, ScheduledSnapshot: &fitness.ScheduledSnapshot{}}, fitness.Facts{}, none},
		{"without a schedule the owner saves bundles as files", fitness.Facts{Backup: key}, fitness.Facts{}, ""},
	} {
		var b strings.Builder
		hosts := []membership.Host{{Name: "h1", Reachable: true, Facts: c.h1}, {Name: "h2", Reachable: true, Facts: c.h2}}
		printBackups(&b, BackupsOf(hosts), now)
		if got := strings.TrimSpace(b.String()); got != c.want {
			t.Errorf("%s:\ngot  %q\nwant %q", c.why, got, c.want)
		}
	}
}

func TestStatusNamesHostsWithOtherKeys(t *testing.T) {
	for keys, want := range map[string]string{
		"new,old,old,": "The backup keys on h2, h3 differ from those on h1. → to compare them, run on each: sudo suffrage snapshot key",
		",new,old,new": "The backup keys on h3 differ from those on h2, h4. → to compare them, run on each: sudo suffrage snapshot key",
		"new,,new,new": "", // the agent of h2 is older
	} {
		var hosts []membership.Host
		for i, digest := range strings.Split(keys, ",") {
			facts := fitness.Facts{Backup: &fitness.BackupFacts{HasKey: true, Keys: digest}}
			hosts = append(hosts, membership.Host{Name: fmt.Sprint("h", i+1), Reachable: true, Facts: facts})
		}
		var b strings.Builder
		printBackups(&b, BackupsOf(hosts), time.Now())
		if got := strings.Join(strings.Fields(b.String()), " "); got != want {
			t.Errorf("%s:\ngot  %q\nwant %q", keys, got, want)
		}
	}
}

func TestSuspectBackupDoesNotBorrowAProof(t *testing.T) {
	now := time.Now()
	good := now.Add(-30 * time.Hour).UnixMicro()
	facts := fitness.BackupFacts{Sent: good, Proven: good, Places: []string{"h2"}, Failed: "it is not proven", Doubt: "no-token"}
	backups := []Backup{NewBackup("h1", facts)}
	if line := DescribeNewestBackup(backups, now); !strings.HasPrefix(line, "last good backup: ") {
		t.Errorf("status says %q", line)
	}
	if items := backupItems(backups, now); len(items) != 1 || !strings.Contains(items[0].Problem.String(), "The newest good backup is ") {
		t.Errorf("its problems are %+v", items)
	}
}
