package authority

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/fleet"
	"suffrage/internal/service/admission"
)

func TestCallWaitsOnlyForAnExistingCA(t *testing.T) {
	dir := t.TempDir()
	path, caDir := filepath.Join(dir, "suffrage.yaml"), filepath.Join(dir, "data-authority")
	if err := os.WriteFile(path, fmt.Appendf(nil, "host: h1\ndir: %s\ndata: %[1]s/data\n", dir), 0o600); err != nil {
		t.Fatal(err)
	}
	var silent fleet.Progress
	call := func() error {
		return Call(t.Context(), path, silent, "pending", admission.OwnerRequest{}, &admission.Open{})
	}
	// Without a key the service would fail and restart for ever.
	if err := call(); err == nil || !strings.Contains(err.Error(), "on a voter") || strings.Contains(err.Error(), "systemctl") {
		t.Errorf("on a host that has not joined: %v", err)
	}

	if err := errors.Join(os.Mkdir(caDir, 0o700), os.WriteFile(filepath.Join(caDir, "ca.key"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	answered := make(chan error, 1)
	go func() { answered <- call() }()
	time.Sleep(startTime / 20) // the first try finds no socket
	socket, err := net.Listen("unix", admission.Socket(caDir))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	go http.Serve(socket, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") }))
	if err := <-answered; err != nil {
		t.Errorf("while the CA starts: %v", err)
	}
}
