package agent

import (
	"bytes"
	"crypto/rand"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
)

func TestReportsAreCompressedForEachKindOfClient(t *testing.T) {
	var c reportCompressor
	var facts []byte
	for range 100 {
		facts = append(facts, rand.Text()...)
	}
	pull := func(accepts string, previous dictionary, want string) (next dictionary, size int) {
		t.Helper()
		report := append(bytes.Clone(facts), rand.Text()...)
		w, req := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/v1/report?dict="+previous.name, nil)
		req.Header.Set("Accept-Encoding", accepts)
		if err := c.write(w, req, report); err != nil {
			t.Fatal(err)
		}
		encoding, size := w.Header().Get("Content-Encoding"), w.Body.Len()
		r, err := decompressReport(w.Body, encoding, previous)
		if err != nil || encoding != want {
			t.Fatalf("the encoding is %q, want %q: %v", encoding, want, err)
		}
		var tail reportTail
		if got, err := io.ReadAll(io.TeeReader(r, &tail)); err != nil || !bytes.Equal(got, report) {
			t.Fatalf("the report has changed on its way: %v", err)
		}
		return newDictionary(tail), size
	}
	pull("", dictionary{}, "")
	slow, _ := pull("gzip", dictionary{}, "gzip")
	fast, _ := pull("gzip", newDictionary([]byte("from before the agent's restart")), "gzip")
	for range 2 * maxDictionaries {
		var size int
		if fast, size = pull("gzip", fast, "zlib-dict"); size > 150 {
			t.Errorf("26 new bytes took %d", size)
		}
	}
	facts = bytes.Repeat(facts, 50) // longer than a dictionary
	slow, _ = pull("gzip", slow, "zlib-dict")
	pull("gzip", slow, "zlib-dict")
}

func TestClientNamesItsPreviousReport(t *testing.T) {
	f := newTestFleet(t, "h1")
	a, client := f.start(f.options("h1")), f.client("h1")
	polltest.Until(t, time.Minute, "it has samples", func() bool { return a.Report(0).Last > 2 })
	for after := range uint64(3) {
		if _, err := client.Pull(t.Context(), "h1", after); err != nil {
			t.Fatal(err)
		}
	}
	a.reports.mu.Lock()
	defer a.reports.mu.Unlock()
	if n := len(a.reports.sent); n != 1 {
		t.Errorf("the agent keeps %d dictionaries for one client, want 1", n)
	}
}
