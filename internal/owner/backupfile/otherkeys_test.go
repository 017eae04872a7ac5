package backupfile

import (
	"context"
	"slices"
	"testing"

	"suffrage/fitness"
)

type backupReports map[string]*fitness.BackupFacts

func (r backupReports) Pull(_ context.Context, host string, _ uint64) (fitness.Report, error) {
	return fitness.Report{Facts: fitness.Facts{Backup: r[host]}}, nil
}

func TestHostsWithKeysAreNamed(t *testing.T) {
	reports := backupReports{"h2": {HasKey: true}, "h3": {Failed: "the disk is full"}, "h5": {HasKey: true}}
	if got := selectHostsWithKeys(t.Context(), reports, []string{"h2", "h3", "h4", "h5"}); !slices.Equal(got, []string{"h2", "h5"}) {
		t.Errorf("got %q", got)
	}
}

// With a second key, the owner's private key would not open the newest backups.
func TestNoSecondKeyIsAdvised(t *testing.T) {
	const first = "\n  → To make a key pair: sudo suffrage snapshot key --new\n  → If you have one: sudo suffrage snapshot key --add age1…"
	if got := adviseKey(nil).String(); got != first {
		t.Errorf("in a fleet without a key: %q", got)
	}

	const second = "\n  → To see the fleet's key, on h2: sudo suffrage snapshot key\n" +
		"  → To add it here: sudo suffrage snapshot key --add age1…"
	if got := adviseKey([]string{"h2", "h5"}).String(); got != second {
		t.Errorf("in a fleet with a key: %q", got)
	}
}
