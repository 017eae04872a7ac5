package kube_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/membership/kube"
)

// A pause that doubles without a limit overflows, and the Writer would then retry in a busy loop.
func TestWriterKeepsPausingInALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const minutes, maxCalls = 180, 190
		ctx, cancel := context.WithTimeout(t.Context(), minutes*time.Minute)
		defer cancel()
		calls := 0
		down := tripper(func(http.RoundTripper, *http.Request) (*http.Response, error) {
			if calls++; calls > maxCalls {
				cancel()
			}
			return nil, errors.New("the API server is down")
		})
		n, err := kube.New(down.over(&rest.Config{Host: "http://127.0.0.1:1"}))
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		w := kube.NewWriter(n, "h1", slog.New(slog.DiscardHandler))
		w.Offer(fleetOf(time.Now()))
		if err := w.Run(ctx); calls < minutes || calls > maxCalls {
			t.Errorf("%d calls until %q, want about one in each of %d simulated minutes", calls, err, minutes)
		}
	})
}
