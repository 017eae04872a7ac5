package fleet

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/kube"
)

func TestUnreadUpgradesAreNotAbsent(t *testing.T) {
	for code, refused := range map[int]bool{http.StatusInternalServerError: true, http.StatusForbidden: false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }))
		defer server.Close()
		nodes, err := kube.New(&rest.Config{Host: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		defer nodes.Close()
		var v membership.View
		(&Client{Settings: settings.Default(), Nodes: nodes}).addUpgrades(t.Context(), &v)
		if strings.Contains(v.Error, "system-upgrade-controller") != refused {
			t.Errorf("after status %d the view's error is %q", code, v.Error)
		}
	}
}
