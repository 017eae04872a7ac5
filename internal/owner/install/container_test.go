package install

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestContainerRefusesWhatNeedsSystemd(t *testing.T) {
	t.Setenv("SUFFRAGE_CONTAINER", "1")
	path := filepath.Join(t.TempDir(), "suffrage.yaml")
	const own = "host: c1\nflavour: k3s\n"
	if err := os.WriteFile(path, []byte(own), 0o644); err != nil {
		t.Fatal(err)
	}
	o := Options{Config: path, ForK3s: true, DryRun: true}
	_, _, initErr := (&InitAction{Options: o}).Prepare(t.Context(), nil, nil)
	_, _, joinErr := (&JoinAction{Options: o, Authority: "192.0.2.1"}).Prepare(t.Context(), nil, nil)
	if !errors.Is(initErr, errContainerForK3s) || !errors.Is(joinErr, errContainerForK3s) {
		t.Errorf("init --for-k3s: %v; join --for-k3s: %v", initErr, joinErr)
	}
	if got, _ := os.ReadFile(path); string(got) != own {
		t.Errorf("the settings have changed:\n%s", got)
	}
}
