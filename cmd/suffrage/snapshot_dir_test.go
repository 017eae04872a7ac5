package main

import (
	"errors"
	"os"
	"testing"
)

// An owner's snapshot without a record would count as scheduled, so no spelling of the host's directory may hide it.
func TestIsSameDir(t *testing.T) {
	t.Chdir(t.TempDir())
	here, err := os.Getwd()
	if err := errors.Join(err, os.MkdirAll("data/snapshots", 0o700), os.Symlink("data", "link")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		given, own string
		want       bool
	}{
		{"data/snapshots/", "/data/snapshots", true},
		{"link/snapshots", "/data/snapshots", true},
		{"link/not/yet", "/data/not/yet", true},
		{"data", "/data/snapshots", false},
		{"other/snapshots", "/data/snapshots", false},
	} {
		if got := isSameDir(c.given, here+c.own); got != c.want {
			t.Errorf("%s and %s: got %t", c.given, c.own, got)
		}
	}
}
