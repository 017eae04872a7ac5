// Package proceduretest generates the test that every root command has.
package proceduretest

import (
	"context"
	"reflect"
	"slices"
	"testing"

	"suffrage/internal/base/procedure"
)

// Host is a host on which a command has not run yet.
type Host struct {
	Journal procedure.Journal
	// Run plans and applies the command as a new process would: it keeps nothing in memory between two calls.
	Run func(context.Context) error
	// State describes the host for a comparison. It leaves out what differs between two hosts, such as keys and times.
	State func() any
}

// KillAtEveryStep runs a command once to its end. Then, for each crash point of that run, it kills the command
// there on a new host, and runs it again. The journal must name the interrupted command, and the host must end in
// the same state as the first.
func KillAtEveryStep(t *testing.T, newHost func(*testing.T) Host) {
	t.Helper()
	var points []string
	record := func(point string) {
		if !slices.Contains(points, point) {
			points = append(points, point)
		}
	}
	var want any
	passed := t.Run("uninterrupted", func(t *testing.T) {
		h := newHost(t)
		runToEnd(procedure.WithCrashPoints(t.Context(), record), t, h)
		want = h.State()
	})
	if !passed {
		return
	}
	if len(points) < 2 {
		t.Fatal("the command ran no step; -run has to select the subtest uninterrupted too")
	}
	for _, point := range points {
		t.Run(point, func(t *testing.T) {
			h := newHost(t)
			KillAt(t, point, h.Run)
			if open, err := h.Journal.Interrupted(); err != nil || len(open) != 1 || len(open[0].Resume.Args) == 0 {
				t.Fatalf("the journal should name one command that resumes: %+v, %v", open, err)
			}
			runToEnd(t.Context(), t, h)
			if got := h.State(); !reflect.DeepEqual(got, want) {
				t.Errorf("after the second run:\n%+v\nwithout an interruption:\n%+v", got, want)
			}
		})
	}
}

func runToEnd(ctx context.Context, t *testing.T, h Host) {
	t.Helper()
	if err := h.Run(ctx); err != nil {
		t.Fatal(err)
	}
	if open, err := h.Journal.Interrupted(); err != nil || len(open) > 0 {
		t.Fatalf("the command has ended, and the journal has %+v, %v", open, err)
	}
}

type killed struct{}

// KillAt ends run at a crash point, such as "before stop" or "after stop". It panics there, so no code that handles
// errors runs. Deferred calls do run: they must only release what the kernel would release.
func KillAt(t *testing.T, point string, run func(context.Context) error) {
	t.Helper()
	defer func() {
		if cause := recover(); cause != nil && cause != (killed{}) {
			panic(cause)
		}
	}()
	err := run(procedure.WithCrashPoints(t.Context(), func(reached string) {
		if reached == point {
			panic(killed{})
		}
	}))
	t.Fatalf("the command did not reach the point %q: %v", point, err)
}
