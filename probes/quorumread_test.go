package probes

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestTimeQuorumRead(t *testing.T) {
	const wait = 30 * time.Millisecond
	for _, c := range []struct {
		name    string
		status  int // 0: it never answers
		timeout time.Duration
		isTimed bool
	}{
		{"a read", http.StatusOK, time.Minute, true},
		{"a read that etcd gives up", http.StatusServiceUnavailable, time.Minute, true},
		{"a read that hangs", 0, time.Second, true},
		{"an etcd without that check", http.StatusNotFound, time.Minute, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/readyz/linearizable_read" {
					t.Errorf("it asks for %s", r.URL)
				}
				if c.status == 0 {
					<-r.Context().Done()
					return
				}
				time.Sleep(wait)
				w.WriteHeader(c.status)
			}))
			defer member.Close()
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()

			got, err := TimeQuorumRead(ctx, member.Client(), member.URL+"/metrics")
			if (err == nil) != c.isTimed || c.isTimed && got.Took < wait || got.Succeeded != (c.status == http.StatusOK) {
				t.Errorf("got %+v, %v", got, err)
			}
		})
	}
}
