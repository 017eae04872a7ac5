package daemon

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestControllerAppliesSettings(t *testing.T) {
	const (
		limit, soak, keep = "controller: {limits: {wal_fsync: 20ms}}\n", "controller: {soak: 1m}\n", "snapshots: {keep: 9}\n"
		zone, agentless   = "agent: {zone: attic}\n", "flavour: external\n"
	)
	for _, tt := range []struct {
		why, started, agent, file string
		isBusy                    bool
		want                      error
	}{
		{why: "a limit", file: limit},
		{why: "a key that only it reads", file: soak, want: errNewSettings},
		{why: "the same during an operation", file: soak, isBusy: true},
		{why: "the same while root edits the file", file: soak + zone},
		{why: "the agent has not restarted yet", file: keep},
		{why: "it has", agent: keep, file: keep, want: errNewSettings},
		{why: "root has restarted it", agent: zone, file: zone, want: errNewSettings},
		{why: "no agent runs", started: agentless, agent: agentless, file: agentless + keep, want: errNewSettings},
		{why: "an unreadable file", file: "controller: ["},
	} {
		synctest.Test(t, func(t *testing.T) {
			file := newSettingsFile(t)
			c := newControllerSettings(file.set(tt.started), func() bool { return tt.isBusy }, slog.New(slog.DiscardHandler))
			if err := writeApplied(file.set(tt.agent)); err != nil {
				t.Fatal(err)
			}
			file.write(tt.file)

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := c.Run(ctx); !errors.Is(err, tt.want) {
				t.Errorf("%s: %v, want %v", tt.why, err, tt.want)
			}
			if got := c.Limits().Present.WALFsync.Std(); (got == 20*time.Millisecond) != (tt.file == limit) {
				t.Errorf("%s: the limit is %s", tt.why, got)
			}
		})
	}
}
