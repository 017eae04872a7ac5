package kube

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"
)

// scriptedAPI is an API server whose lists have the Node h1. Its watch sends only what a test gives it.
type scriptedAPI struct {
	t     *testing.T
	cache *Cache
	log   bytes.Buffer

	mu             sync.Mutex
	lists, watches int
	watchStatus    int // 0: a watch gets no answer
	from           string
	events         *io.PipeWriter
}

func newScriptedAPI(t *testing.T) *scriptedAPI {
	api := &scriptedAPI{t: t, watchStatus: http.StatusOK}
	nodes, err := New(&rest.Config{Host: "http://api.test", WrapTransport: func(http.RoundTripper) http.RoundTripper { return api }})
	if err != nil {
		t.Fatal(err)
	}
	api.cache = &Cache{Nodes: nodes, Log: slog.New(slog.NewTextHandler(&api.log, nil))}
	t.Cleanup(api.cache.Reset)
	return api
}

func (api *scriptedAPI) RoundTrip(req *http.Request) (*http.Response, error) {
	api.mu.Lock()
	defer api.mu.Unlock()
	resp := &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: http.NoBody}

	if !req.URL.Query().Has("watch") {
		if req.URL.Query().Has("resourceVersion") {
			api.t.Errorf("this list may be stale: %s", req.URL)
		}
		api.lists++
		list := fmt.Sprintf(`{"metadata": {"resourceVersion": "%d"}, "items": [%s]}`, api.lists, nodeWith("h1", ""))
		resp.Body = io.NopCloser(strings.NewReader(list))
		return resp, nil
	}

	api.watches++
	api.from, resp.StatusCode = req.URL.Query().Get("resourceVersion"), api.watchStatus
	switch api.watchStatus {
	case 0:
		api.mu.Unlock()
		<-req.Context().Done()
		api.mu.Lock()
		return nil, req.Context().Err()
	case http.StatusOK:
		body, events := io.Pipe()
		context.AfterFunc(req.Context(), func() { events.CloseWithError(req.Context().Err()) })
		resp.Body, api.events = body, events
	}
	return resp, nil
}

func nodeWith(name, annotations string) string {
	return fmt.Sprintf(`{"apiVersion": "v1", "kind": "Node", "metadata": {"name": %q, "annotations": {%s}}}`, name, annotations)
}

const pinAnnotation = `"suffrage.io/pinned": "true"`

// send gives the watch an event.
func (api *scriptedAPI) send(kind, object string) {
	api.t.Helper()
	if _, err := fmt.Fprintf(api.events, `{"type": %q, "object": %s}`, kind, object); err != nil {
		api.t.Fatal(err)
	}
	synctest.Wait()
}

// round reads the cache, and checks what it has and how many requests have been made in all.
func (api *scriptedAPI) round(want string) {
	api.t.Helper()
	look, removals, err := api.cache.Read(api.t.Context())
	if err != nil {
		api.t.Fatal(err)
	}
	synctest.Wait()

	got := fmt.Sprintf("nodes=%d marks=%d removals=%d lists=%d watches=%d",
		len(look.States), len(look.Marks), len(removals), api.lists, api.watches)
	for part := range strings.FieldsSeq(want) {
		if !strings.Contains(got+" ", part+" ") {
			api.t.Errorf("got %s, want %s", got, part)
		}
	}
}

func TestCacheShowsEachEventInTheNextRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := newScriptedAPI(t)
		api.round("nodes=1 marks=0")

		api.send("MODIFIED", nodeWith("h1", pinAnnotation))
		api.round("nodes=1 marks=1")
		api.send("ADDED", nodeWith("h2", `"etcd.k3s.cattle.io/remove": "true"`))
		api.round("nodes=2 removals=1")
		api.send("DELETED", nodeWith("h1", pinAnnotation))
		api.round("nodes=1 marks=0")

		for range 20 { // together they are longer than an answer may be
			api.send("MODIFIED", nodeWith("h2", `"note": "`+strings.Repeat("x", 120_000)+`"`))
		}
		api.round("removals=0 lists=1 watches=1")

		api.send("MODIFIED", nodeWith("h2", `"suffrage.io/pinned": "yes"`))
		if look, _, err := api.cache.Read(t.Context()); err != nil || look.States["h2"].MarkMistake == nil {
			t.Errorf("a wrong value gives %+v, %v", look, err)
		}
	})
}

// Only the watch has the pin, as if a restore had undone it.
func TestCacheListsAgain(t *testing.T) {
	const expired = `{"apiVersion": "v1", "kind": "Status", "status": "Failure", "reason": "Expired", "code": 410}`
	for name, end := range map[string]func(*scriptedAPI){
		"after two silent minutes": func(api *scriptedAPI) {
			time.Sleep(2*time.Minute - time.Second)
			api.round("marks=1 lists=1")
			time.Sleep(time.Second)
		},
		"after ten minutes with bookmarks": func(api *scriptedAPI) {
			for range 9 {
				api.send("BOOKMARK", nodeWith("", ""))
				api.round("nodes=1 marks=1 lists=1")
				time.Sleep(time.Minute)
			}
		},
		"if the server restarts":     func(api *scriptedAPI) { api.events.CloseWithError(io.ErrUnexpectedEOF) },
		"if its version has expired": func(api *scriptedAPI) { api.send("ERROR", expired) },
		"after an unreadable event":  func(api *scriptedAPI) { api.send("MODIFIED", `{"kind": "Pod"}`) },
		"after a reset":              func(api *scriptedAPI) { api.cache.Reset() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				api := newScriptedAPI(t)
				api.round("marks=0")
				time.Sleep(watchPause)
				api.send("MODIFIED", nodeWith("h1", pinAnnotation))

				end(api)
				synctest.Wait()
				api.round("marks=0 lists=2 watches=2")
				api.round("marks=0 lists=2 watches=2")
				if api.from != "2" {
					t.Errorf("the new watch begins at version %s, and not at the new list", api.from)
				}
			})
		})
	}
}

func TestCacheListsWithoutAWatch(t *testing.T) {
	for _, tt := range []struct{ status, watches, warnings int }{
		{http.StatusForbidden, 3, 1},
		{http.StatusTooManyRequests, 3, 0},
		{0, 2, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			api := newScriptedAPI(t)
			api.watchStatus = tt.status
			for round := range 60 {
				api.round(fmt.Sprint("nodes=1 lists=", round+1))
				time.Sleep(3 * time.Second)
			}
			warnings := strings.Count(api.log.String(), "kubectl apply -k deploy/kubernetes'")
			if api.watches != tt.watches || warnings != tt.warnings {
				t.Errorf("%+v: %d watches in three minutes, and the log says: %s", tt, api.watches, &api.log)
			}

			api.watchStatus = http.StatusOK
			time.Sleep(time.Minute)
			api.round("lists=61")
			api.round("lists=61")
		})
	}
}
