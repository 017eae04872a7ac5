package authority

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/service/admission"
)

func writeSettings(t *testing.T) (path, caDir string) {
	dir := t.TempDir()
	path, caDir = filepath.Join(dir, "suffrage.yaml"), filepath.Join(dir, "data-authority")
	if err := os.WriteFile(path, fmt.Appendf(nil, "host: h1\ndir: %s\ndata: %[1]s/data\n", dir), 0o600); err != nil {
		t.Fatal(err)
	}
	return path, caDir
}

// serveCA answers on the CA's socket until the test ends.
func serveCA(t *testing.T, caDir string, answer http.HandlerFunc) {
	if err := os.MkdirAll(caDir, 0o700); err != nil {
		t.Fatal(err)
	}
	socket, err := net.Listen("unix", admission.Socket(caDir))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	go http.Serve(socket, answer)
}

func TestCallWaitsOnlyForAnExistingCA(t *testing.T) {
	path, caDir := writeSettings(t)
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
	serveCA(t, caDir, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") })
	if err := <-answered; err != nil {
		t.Errorf("while the CA starts: %v", err)
	}
}

// A CA that has just moved has not heard of the waiting host yet.
func TestAdmitWaitsForTheHostsNextRequest(t *testing.T) {
	path, caDir := writeSettings(t)
	var calls atomic.Int32
	serveCA(t, caDir, func(w http.ResponseWriter, req *http.Request) {
		switch fmt.Sprint(calls.Add(1), req.URL.Path) {
		case "1/pending":
			fmt.Fprint(w, "{}")
		case "2/pending":
			fmt.Fprint(w, `{"asking": [{"host": {"name": "h4"}}]}`)
		case "3/admit":
			fmt.Fprint(w, `{"name": "h4"}`)
		default:
			http.Error(w, "no host asks", http.StatusConflict)
		}
	})
	admit := Admit{Path: path, Host: "h4", Key: new(identity.Fingerprint)}
	if h, err := action.Apply(t.Context(), nil, &admit); err != nil || h.Name != "h4" {
		t.Errorf("%+v, %v", h, err)
	}
}
