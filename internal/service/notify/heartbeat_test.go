package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/host/secret"
)

func TestSendHeartbeat(t *testing.T) {
	const path = "/api/push/s3cret-token?status=up&msg=OK&ping="
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{200, "OK", ""}, // healthchecks.io
		{200, "OK (not found)", "not found"},
		{200, `{"ok":true}`, ""}, // Uptime Kuma
		{404, `{"ok":false,"msg":"Monitor not found or not active."}`, "Monitor not found"},
		{200, "<html>Log in</html>", "web page"},
		{404, "no check s3cret-token", "404"},
		{0, "", "refused"}, // the server is gone
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet || r.RequestURI != path {
				t.Errorf("it calls %s %s", r.Method, r.RequestURI)
			}
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}))
		if c.status == 0 {
			server.Close()
		}
		err := SendHeartbeat(t.Context(), secret.New(server.URL+path))
		server.Close()
		if got := fmt.Sprint(err); (err == nil) != (c.want == "") || !strings.Contains(got, c.want) || strings.Contains(got, "s3cret") {
			t.Errorf("%d %s: got %v, want %q and no token", c.status, c.body, err, c.want)
		}
	}
}

func TestCheckHeartbeatURL(t *testing.T) {
	for _, bad := range []string{"monitor.test/s3cret", "ntfy://monitor.test/s3cret", "https:///s3cret", "https://a.test/s3cret https://b.test/", "https://a.test/%s3cret"} {
		if err := CheckHeartbeatURL(secret.New(bad)); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func TestHeartbeatGoesOnAndLogsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken := errors.New("broken")
		results := []error{ErrNoHeartbeatURL, broken, broken, nil, nil, broken}
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(len(results))*time.Minute-time.Second)
		defer cancel()
		var log strings.Builder
		RunHeartbeat(ctx, time.Minute, func(context.Context) (err error) {
			err, results = results[0], results[1:]
			return err
		}, slog.New(slog.NewTextHandler(&log, nil)))
		if got := log.String(); len(results) > 0 || strings.Count(got, "WARN") != 2 || strings.Count(got, "INFO") != 1 {
			t.Errorf("%d calls are missing, and the log has:\n%s", len(results), got)
		}
	})
}
