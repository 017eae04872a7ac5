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
