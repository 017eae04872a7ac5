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

// meteredHolder counts the bytes of its answers. If unknown is set, it answers as e338c087 does: with that status to a request
// for a hash, and with null to a PUT, whose doubt it ignores.
type meteredHolder struct {
	Server
	unknown  int
	answered *atomic.Int64
}

func (h meteredHolder) Serve(w http.ResponseWriter, req *http.Request, from string) {
	answer, isOld := httptest.NewRecorder(), h.unknown != 0
	if isOld {
		req.URL.RawQuery = ""
	}
	if isOld && !strings.HasPrefix(req.URL.Path, agent.BackupPath+"copies/") {
		http.Error(answer, "not known", h.unknown)
	} else {
		h.Server.Serve(answer, req, from)
	}
	if isOld && req.Method == http.MethodPut && answer.Code == http.StatusOK {
		answer.Body = bytes.NewBufferString("null\n")
	}
	h.answered.Add(int64(answer.Body.Len()))
	w.Header().Set("Content-Length", fmt.Sprint(answer.Body.Len()))
	w.WriteHeader(answer.Code)
	answer.Body.WriteTo(w) //nolint:errcheck // the sender notices
}

func TestHolderProvesItsCopies(t *testing.T) {
	const size = 1 << 20
	for why, c := range map[string]struct {
		unknown  int
		readBack int64 // how many bundles come back
	}{
		"only hashes come back":     {0, 0},
		"an old holder answers 404": {http.StatusNotFound, 5},
		"an old holder answers 409": {http.StatusConflict, 5},
	} {
		t.Run(why, func(t *testing.T) {
			var answered atomic.Int64
			store, as := startHostWith(t, func(s Server) agent.Backups { return meteredHolder{s, c.unknown, &answered} })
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
			if got := answered.Load(); got/size != c.readBack || got%size > 8<<10 {
				t.Errorf("%d bytes came back, want %d bundles", got, c.readBack)
			}
		})
	}
}

// A sender that runs e338c087 names no doubt, accepts any JSON as the answer, and reads the copy back.
func TestOldSenderAtANewHolder(t *testing.T) {
	_, as := startHost(t)
	h2, name := as["h1"], nameOf("h1", 1)
	old := agent.BackupRequest{Method: http.MethodPut, Path: "copies/" + name, Body: strings.NewReader("x"), Size: 1}
	must(t, h2.call(t.Context(), old, new(any)))
	body, _, err := h2.Get(t.Context(), name)
	must(t, err)
	data, err := io.ReadAll(body)
	must(t, err, body.Close())
	if string(data) != "x" {
		t.Errorf("it reads back %q", data)
	}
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
