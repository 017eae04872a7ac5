package daemon

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// scriptedK3sAgent is stranded at each check that has an x in the script. At a ? no server answers.
type scriptedK3sAgent struct {
	script   string
	restarts int
}

func (a *scriptedK3sAgent) findMissedServer(context.Context) (server string, isSettled bool) {
	if a.script[0] == 'x' {
		server = "https://10.0.0.5:6443"
	}
	isSettled, a.script = a.script[0] == '.', a.script[1:]
	return server, isSettled
}

func (a *scriptedK3sAgent) restart(context.Context) error {
	a.restarts++
	return nil
}

func TestStrandedAgentIsRestarted(t *testing.T) {
	for _, tt := range []struct {
		script             string
		restarts, problems int
	}{
		{"....", 0, 0},
		{"x.x.x", 0, 0},
		{"xx", 1, 0},
		{"xx.xx.", 2, 0},
		{"xxx", 1, 1},
		{"xxx.", 1, 0},
		{strings.Repeat("x", 31), 2, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			agent := &scriptedK3sAgent{script: "." + tt.script}
			w := &strandedWatcher{host: "h4", agent: agent, log: slog.New(slog.DiscardHandler)}
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(len(tt.script))*strandedInterval+bootInterval+time.Second)
			defer cancel()
			w.Run(ctx)
			if problems, _ := w.Problems(ctx); agent.restarts != tt.restarts || len(problems) != tt.problems {
				t.Errorf("%s: %d restarts, and the problems %v", tt.script, agent.restarts, problems)
			}
		})
	}
}

// Each script has all the checks of the 50 seconds after a boot.
func TestAgentThatBootsStrandedIsRestartedAtOnce(t *testing.T) {
	for script, restarts := range map[string]int{"xx": 1, "????xx": 1, "?x?x.": 0, ".": 0, "??????????": 0} {
		synctest.Test(t, func(t *testing.T) {
			agent := &scriptedK3sAgent{script: script}
			ctx, cancel := context.WithTimeout(t.Context(), 51*time.Second)
			defer cancel()
			(&strandedWatcher{host: "h4", agent: agent, log: slog.New(slog.DiscardHandler)}).Run(ctx)
			if agent.restarts != restarts || agent.script != "" {
				t.Errorf("%s: %d restarts, and the checks %q are left", script, agent.restarts, agent.script)
			}
		})
	}
}
