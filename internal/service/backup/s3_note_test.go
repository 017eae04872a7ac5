package backup

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"suffrage/snapshots"
)

func TestS3KeepsDoubts(t *testing.T) {
	var mu sync.Mutex
	objects := map[string]bool{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		switch key := strings.TrimPrefix(req.URL.Path, "/bucket/"); {
		case req.Method == http.MethodPut:
			objects[key] = true
		case req.Method == http.MethodDelete:
			delete(objects, key)
			w.WriteHeader(http.StatusNoContent)
		case req.URL.Query().Has("uploads"):
			fmt.Fprint(w, "<ListMultipartUploadsResult/>")
		default:
			fmt.Fprint(w, "<ListBucketResult>")
			for _, key := range slices.Sorted(maps.Keys(objects)) {
				fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>1</Size></Contents>", key)
			}
			fmt.Fprint(w, "</ListBucketResult>")
		}
	}))
	defer server.Close()
	p, err := OpenS3(snapshots.Config{S3: server.URL + "/bucket/fleet", S3Region: "eu"}, secrets(t, "my-access", "my-secret"))
	must(t, err)
	keepsDoubts(t, p)

	mu.Lock()
	defer mu.Unlock()
	if len(objects) > 0 {
		t.Errorf("the bucket still has %v", objects)
	}
}
