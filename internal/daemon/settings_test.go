package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/fleet/settings"
)

// settingsFile is the settings file of a host h1.
type settingsFile struct {
	t    *testing.T
	path string
}

func newSettingsFile(t *testing.T) settingsFile {
	return settingsFile{t, filepath.Join(t.TempDir(), "suffrage.yaml")}
}

func (f settingsFile) write(more string) {
	f.t.Helper()
	if err := os.WriteFile(f.path, fmt.Appendf(nil, "host: h1\ndata: %s\n%s", filepath.Dir(f.path), more), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// set is write, and returns what a service would start with.
func (f settingsFile) set(more string) settings.Settings {
	f.t.Helper()
	f.write(more)
	s, err := settings.Read(f.path)
	if err != nil {
		f.t.Fatal(err)
	}
	return s
}

func TestServiceFollowsItsAgent(t *testing.T) {
	const old, changed, third = "", "agent: {period: 2s}", "agent: {period: 1s}"
	for _, tt := range []struct {
		why, agent, file string
		want             error
	}{
		{"the agent has not restarted", old, changed, nil},
		{"it has", changed, changed, errNewSettings},
		{"the change does not matter", "agent: {zone: attic}", "agent: {zone: attic}", nil},
		{"the change needs no restart", "agent: {expose_metrics: true}", "agent: {expose_metrics: true}", nil},
		{"only a comment changed", "# mine", "# mine", nil},
		{"a restart would give other settings again", changed, third, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			file := newSettingsFile(t)
			started := file.set(old)
			if err := writeApplied(file.set(tt.agent)); err != nil {
				t.Fatal(err)
			}
			file.write(tt.file)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			if err := followAgent(ctx, started, func(s settings.Settings) bool { return s.Agent.Zone == "" }); !errors.Is(err, tt.want) {
				t.Errorf("%s: %v, want %v", tt.why, err, tt.want)
			}
		})
	}
}

// The times are those of synctest's clock.
func TestAgentAppliesSettings(t *testing.T) {
	const limit, keep, never = "controller: {limits: {wal_fsync: 20ms}}\n", "snapshots: {keep: 9}\n", 10 * time.Minute
	for _, tt := range []struct {
		why, file        string
		place            int // of the host in the host list
		busy, order      time.Duration
		earliest, latest time.Duration // of the restart
	}{
		{why: "a limit", file: limit, earliest: never, latest: never},
		{why: "a key that only the controller reads", file: "controller: {soak: 1m}", earliest: never, latest: never},
		{why: "a key that etcd reads", file: "member: {quota: 4GiB}", earliest: never, latest: never},
		{why: "root edits the file", file: keep + "agent: {zone: attic}", earliest: never, latest: never},
		{why: "the first host", file: keep, earliest: firstTurn, latest: firstTurn + pollInterval},
		{why: "the last turn", file: keep, place: turns - 1, earliest: firstTurn + 2*pollInterval, latest: 50 * time.Second},
		{why: "a large fleet", file: keep, place: 999, earliest: firstTurn, latest: 50 * time.Second},
		{why: "an operation", file: keep, busy: 5 * time.Minute, earliest: 5 * time.Minute, latest: 6 * time.Minute},
		{why: "an order", file: keep, order: 2 * time.Minute, earliest: 2 * time.Minute, latest: 3 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			file, began := newSettingsFile(t), time.Now()
			f := newSettingsFollower(file.set(""), append(make([]string, tt.place), "h1"), slog.New(slog.DiscardHandler))
			f.isFleetBusy = func(context.Context) bool { return time.Since(began) < tt.busy }
			f.orders.Add(1)
			time.AfterFunc(tt.order, func() { f.orders.Add(-1) })
			file.write(tt.file)

			ctx, cancel := context.WithTimeout(t.Context(), never)
			defer cancel()
			err := f.followFiles(ctx)
			if took := time.Since(began); took < tt.earliest || took > tt.latest || errors.Is(err, errNewSettings) == (took == never) {
				t.Errorf("%s: %v after %s", tt.why, err, took)
			}
			if got := f.Limits().WALFsync.Std(); (got == 20*time.Millisecond) != (tt.file == limit) {
				t.Errorf("%s: the limit is %s", tt.why, got)
			}
		})
	}
}
