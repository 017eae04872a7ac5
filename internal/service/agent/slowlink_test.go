package agent

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/poll/polltest"
)

// On slow links the CA takes longer than a probe may.
func TestSlowRenewal(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	f := newTestFleet(t, "h1")
	o := f.options("h1")
	o.Certificates.Paths = []string{filepath.Join(t.TempDir(), "host.crt")}
	o.Certificates.Renew = func(ctx context.Context) (bool, error) {
		poll.Sleep(ctx, runTimeout)
		return true, ctx.Err()
	}
	f.start(o)
	c := f.client("h1")
	var renewal *fitness.Renewal
	polltest.Until(t, time.Minute, "the renewal has ended", func() bool {
		r, err := c.Pull(t.Context(), "h1", 0)
		if err != nil {
			t.Fatal(err)
		}
		renewal = r.Facts.Renewal
		return renewal != nil
	})
	if renewal.Failed != "" {
		t.Error(renewal.Failed)
	}
}
