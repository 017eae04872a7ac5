package apiserver

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

func TestRequestsReturnToTheLocalServer(t *testing.T) {
	const local, remote = "10.0.0.1", "10.0.0.2"
	synctest.Test(t, func(t *testing.T) {
		s := &servers{}
		s.codes.Store(remote, http.StatusOK)
		rt := &turns{RoundTripper: s, local: local, servers: func() []string { return []string{local, remote} }}

		for i, tt := range []struct {
			after       time.Duration
			localStatus int
			want        string
		}{
			{0, 0, remote},
			{time.Minute, http.StatusServiceUnavailable, remote}, // it is etcd-only
			{time.Minute, http.StatusInternalServerError, remote},
			{time.Minute, http.StatusUnauthorized, remote},
			{time.Minute - time.Second, http.StatusOK, remote}, // no check is due
			{time.Second, http.StatusOK, remote},               // no request waits for the check
			{0, http.StatusOK, local},
			{time.Hour, http.StatusOK, local},
			{0, 0, remote},
		} {
			time.Sleep(tt.after)
			s.codes.Store(local, tt.localStatus)
			resp, err := rt.RoundTrip(httptest.NewRequest(http.MethodGet, "https://10.0.0.9:6443/x", nil))
			if err != nil || resp.Request.URL.Hostname() != tt.want {
				t.Fatalf("request %d: %v, %v, want %s", i, resp, err, tt.want)
			}
			synctest.Wait()
		}
	})
}
