package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
)

// If an API server's own certificate expires first, it loses its datastore then, whatever
// etcd's certificate says.
func TestFirstCertificateToEnd(t *testing.T) {
	f := newTestFleet(t, "h1")
	o, dir := f.options("h1"), t.TempDir()
	for name, validity := range map[string]time.Duration{"host.crt": 300 * time.Hour, "datastore.crt": 100 * time.Hour, "later.crt": 200 * time.Hour} {
		text, err := identity.Datastore(o.Key, "h1", validity)
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		o.Certificates.Paths = append(o.Certificates.Paths, path)
	}
	o.Certificates.Paths = append(o.Certificates.Paths, filepath.Join(dir, "none.crt"))
	f.start(o)
	c := f.client("h1")
	polltest.Until(t, time.Minute, "the first end", func() bool {
		r, err := c.Pull(t.Context(), "h1", 0)
		if err != nil {
			t.Fatal(err)
		}
		left := time.Duration(r.Facts.CertificateExpires-r.Now) * time.Microsecond
		return left > 99*time.Hour && left < 101*time.Hour
	})
}

// The agent renews the certificate of its host. If that fails, the report says why.
func TestRenewal(t *testing.T) {
	f := newTestFleet(t, "h1")
	o := f.options("h1")
	o.Certificates.Paths = []string{filepath.Join(t.TempDir(), "host.crt")}
	var answers atomic.Bool
	o.Certificates.Renew = func(context.Context) (bool, error) {
		if answers.Load() {
			return true, nil
		}
		return true, errors.New("nobody answers")
	}
	f.start(o)
	c := f.client("h1")
	for _, want := range []string{"nobody answers", ""} {
		polltest.Until(t, time.Minute, "it says "+want, func() bool {
			r, err := c.Pull(t.Context(), "h1", 0)
			if err != nil {
				t.Fatal(err)
			}
			return r.Facts.Renewal != nil && r.Facts.Renewal.Failed == want
		})
		answers.Store(true)
	}
}
