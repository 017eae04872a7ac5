package page_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"suffrage/internal/daemon/page"
)

func TestUserspaceModeClosesLoopback(t *testing.T) {
	for _, tt := range []struct {
		isUserspace bool
		err         error
		want        int
	}{
		{false, nil, http.StatusNoContent},
		{true, nil, http.StatusForbidden},
		{false, errors.New("the agent does not answer"), http.StatusForbidden},
	} {
		handler := page.CloseToUserspace(page.Options{Host: "h1", Log: slog.New(slog.DiscardHandler)},
			func(context.Context) (bool, error) { return tt.isUserspace, tt.err },
			http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			w := httptest.NewRecorder()
			if handler.ServeHTTP(w, httptest.NewRequest(method, "http://localhost/", nil)); w.Code != tt.want {
				t.Errorf("%s, userspace %t, %v: got %d %s", method, tt.isUserspace, tt.err, w.Code, w.Body)
			}
		}
	}
}
