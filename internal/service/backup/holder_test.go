package backup

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"suffrage/internal/service/agent"
	"suffrage/snapshots"
)

// meteredHolder counts the bytes of its answers.
type meteredHolder struct {
	Server
	answered *atomic.Int64
}

func (h meteredHolder) Serve(w http.ResponseWriter, req *http.Request, from string) {
	answer := httptest.NewRecorder()
	h.Server.Serve(answer, req, from)
	h.answered.Add(int64(answer.Body.Len()))
	w.Header().Set("Content-Length", fmt.Sprint(answer.Body.Len()))
	w.WriteHeader(answer.Code)
	answer.Body.WriteTo(w) //nolint:errcheck // the sender notices
}

func TestHolderProvesItsCopies(t *testing.T) {
	const size = 1 << 20
	var answered atomic.Int64
	store, as := startHostWith(t, func(s Server) agent.Backups { return meteredHolder{s, &answered} })
	l := newLab(t)
	l.Places = func() ([]Place, error) { return []Place{{"h2", as["h1"]}}, nil }
	l.Seal = func(_ context.Context, _ snapshots.Saved, w io.Writer) (snapshots.Doubt, error) {
		_, err := w.Write(make([]byte, size))
		return "", err
	}
	backUp := func() string {
		f, err := l.Now(t.Context())
		must(t, err)
		if f.Proven == 0 {
			t.Fatalf("it is not proven: %+v", f)
		}
		return filepath.Join(store.dir, l.bundleName())
	}

	gone, damaged := backUp(), backUp()
	l.failed("")
	must(t, os.Remove(gone), os.WriteFile(damaged, bytes.Repeat([]byte{1}, size), 0o600))
	backUp()
	l.failed("")
	l.wantLost("h2", filepath.Base(gone))
	l.wantLost("h2", filepath.Base(damaged))
	if got := answered.Load(); got > 8<<10 {
		t.Errorf("%d bytes came back, want only hashes", got)
	}
}

// A holder that cannot read its copy proves nothing.
func TestRefusedHashIsAnError(t *testing.T) {
	_, as := startHostWith(t, func(s Server) agent.Backups { return refusingHolder{s} })
	if sum, err := as["h1"].Hash(t.Context(), nameOf("h1", 1)); err == nil || !strings.Contains(err.Error(), "input/output error") {
		t.Errorf("the hash is %q, %v", sum, err)
	}
}

type refusingHolder struct{ Server }

func (refusingHolder) Serve(w http.ResponseWriter, _ *http.Request, _ string) {
	http.Error(w, "input/output error", http.StatusConflict)
}

func TestHolderKeepsDoubts(t *testing.T) {
	store, as := startHost(t)
	keepsDoubts(t, as["h1"])
	_, err := as["h1"].Put(t.Context(), snapshots.Parcel{Name: nameOf("h1", 1), Size: 1, Doubt: "Not One"}, strings.NewReader("x"))
	left, readErr := os.ReadDir(store.dir)
	if err == nil || !strings.Contains(err.Error(), "is not a doubt") || readErr != nil || len(left) > 0 {
		t.Errorf("a malformed doubt: %v; it has %v, %v", err, left, readErr)
	}
}
