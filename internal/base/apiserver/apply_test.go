package apiserver

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/deploy"
)

// The server answers an object only when all of its wave have arrived. So Apply needs as many steps
// as there are waves, however many objects they have.
func TestApplyInWaves(t *testing.T) {
	rules, err := deploy.K3s()
	if err != nil {
		t.Fatal(err)
	}
	var missing [waves]int
	var whole [waves]chan struct{}
	for _, o := range rules {
		missing[waveOf(o)]++
		whole[waveOf(o)] = make(chan struct{})
	}
	var mu sync.Mutex
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		var o map[string]any
		if err := json.NewDecoder(req.Body).Decode(&o); err != nil {
			t.Error(err)
		}
		wave := waveOf(o)
		mu.Lock()
		if wave > 0 && missing[wave-1] > 0 {
			t.Errorf("%s came too early", req.URL.Path)
		}
		if missing[wave]--; missing[wave] == 0 {
			close(whole[wave])
		}
		mu.Unlock()
		select {
		case <-whole[wave]:
		case <-req.Context().Done():
		}
	}))
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := Apply(ctx, &rest.Config{Host: server.URL}, rules); err != nil {
		t.Fatal(err)
	}
	if missing != [waves]int{} {
		t.Errorf("objects are missing, by wave: %v", missing)
	}
}
