package main

import (
	"os"
	"testing"
	"time"

	"suffrage/mesh-tests/apart"
	"suffrage/mesh-tests/scripted"
)

// inFull skips a test that takes minutes and has real probes, unless make fleet runs it.
func inFull(t *testing.T) {
	t.Helper()
	if os.Getenv("SUFFRAGE_FLEET") == "" {
		t.Skip("takes minutes; make fleet runs it")
	}
}

// ranBeside runs a test of a fleet beside others, in a process of its own. It returns false in that process,
// where all hosts report that they are fit.
func ranBeside(t *testing.T) bool {
	t.Helper()
	return apart.RanScripted(t, scripted.Script{})
}

// ranBesideWithSlowH3 is ranBeside for a demo with --slow h3=DELAY.
func ranBesideWithSlowH3(t *testing.T, delay time.Duration) bool {
	t.Helper()
	return apart.RanScripted(t, scripted.Script{Hosts: map[string]scripted.Host{"h3": {Delay: delay}}})
}
