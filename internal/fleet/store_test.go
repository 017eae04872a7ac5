package fleet

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/kube"
)

// The API server's watch is silent, so only a list shows a new pin and a new removal request.
func TestOnlyTheWatchedReadIsStale(t *testing.T) {
	var lists atomic.Int32
	var hasChanged atomic.Bool
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Query().Has("watch") {
			w.(http.Flusher).Flush()
			<-r.Context().Done()
			return
		}
		lists.Add(1)
		const annotations = `{"suffrage.io/pinned": "%t", "etcd.k3s.cattle.io/remove": "%[1]t"}`
		fmt.Fprintf(w, `{"items": [{"metadata": {"name": "h1", "annotations": `+annotations+`}}]}`, hasChanged.Load())
	}))
	defer api.Close()

	nodes, err := kube.New(&rest.Config{Host: api.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()
	f := &Client{Settings: settings.Default(), KV: etcdClient(t, membertest.New(t, membertest.Options{Size: 1})), Nodes: nodes}
	f.Settings.Flavour, f.Settings.Etcd.Timeout = membership.K3s, fitness.Duration(time.Minute)
	watching, reset := f.NewWatchingGatherer()
	defer reset()
	watched, book := watching.Book.Read, f.NewGatherer(nil).Book

	seesChange := func(read func(context.Context) (control.Entries, error)) bool {
		e, err := read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return e.Marks["h1"].Word() == "pinned" && len(e.Removals) == 1
	}
	polltest.Until(t, time.Minute, "the watch replaces the lists", func() bool {
		before := lists.Load()
		return !seesChange(watched) && lists.Load() == before
	})

	hasChanged.Store(true)
	if seesChange(watched) || !seesChange(book.Read) {
		t.Errorf("the change shows to the watch: %t, to Read: %t", seesChange(watched), seesChange(book.Read))
	}
	reset()
	if !seesChange(watched) {
		t.Error("the change does not show after a reset")
	}
}
