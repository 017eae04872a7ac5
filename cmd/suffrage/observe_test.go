package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"suffrage/internal/fleet/settings"
)

// Endpoints are read in one way, in a file and on the command line.
func TestEndpointsAreReadInOneWay(t *testing.T) {
	file := filepath.Join(t.TempDir(), "suffrage.yaml")
	if err := os.WriteFile(file, []byte("host: h1\netcd:\n  endpoints: [\"HTTPS://h1:2379/\", \" http://h2:2379\"]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	want := []string{"https://h1:2379", "http://h2:2379"}
	if s, err := settings.Read(file); err != nil || !slices.Equal(s.Etcd.Endpoints, want) {
		t.Errorf("settings: %q, %v", s.Etcd.Endpoints, err)
	}
	if got := endpointsOf([]string{"HTTPS://h1:2379/", " http://h2:2379", ""}, false); !slices.Equal(got, want) {
		t.Errorf("--endpoints: %q", got)
	}
	if got := endpointsOf([]string{"h1:2379"}, true); !slices.Equal(got, want[:1]) {
		t.Errorf("with certificates: %q", got)
	}
}
