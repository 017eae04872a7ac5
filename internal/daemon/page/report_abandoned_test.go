package page_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/daemon/page"
	"suffrage/internal/show/report"
)

func TestAbandonedReportStopsItsWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const takes = 10 * time.Second
		ui := page.New(page.Options{Host: "h1", Log: slog.New(slog.DiscardHandler),
			Report: func(ctx context.Context, length time.Duration) (report.Report, error) {
				select {
				case <-time.After(takes):
					return reported(ctx, length)
				case <-ctx.Done():
					return report.Report{}, ctx.Err()
				}
			}})
		get := func(ctx context.Context) int {
			w := httptest.NewRecorder()
			ui.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1:7403/report/day", nil))
			return w.Code
		}
		abandoned, leave := context.WithCancel(t.Context())
		for range 8 {
			go get(abandoned)
		}
		synctest.Wait()
		leave()

		began := time.Now()
		if code := get(t.Context()); code != http.StatusOK || time.Since(began) != takes {
			t.Errorf("the next report has the status %d after %s of simulated time", code, time.Since(began))
		}
	})
}
