package apiserver

import (
	"net/http"
	"os"
	"sync"
	"time"

	"k8s.io/client-go/tools/clientcmd"
)

// renewing sends the token that the kubeconfig has now. client-go reads it once, and a token
// ends after a year at most: on all controllers on the same day.
type renewing struct {
	http.RoundTripper
	file string

	mu      sync.Mutex
	written time.Time // when the file was that token is of
	token   string
}

func (r *renewing) RoundTrip(req *http.Request) (*http.Response, error) {
	if token := r.now(); token != "" {
		req = req.Clone(req.Context())
		req.Header.Set("Authorization", "Bearer "+token)
	}
	return r.RoundTripper.RoundTrip(req)
}

// now is the token of the file, or the last one while the file cannot be read.
func (r *renewing) now() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	info, err := os.Stat(r.file)
	if err != nil || info.ModTime().Equal(r.written) {
		return r.token
	}
	all, err := clientcmd.LoadFromFile(r.file)
	if err != nil {
		return r.token // half written: the next call looks again
	}
	if at := all.Contexts[all.CurrentContext]; at != nil && all.AuthInfos[at.AuthInfo] != nil {
		r.written, r.token = info.ModTime(), all.AuthInfos[at.AuthInfo].Token
	}
	return r.token
}

// WrappedRoundTripper is how Client.Close finds the connections.
func (r *renewing) WrappedRoundTripper() http.RoundTripper { return r.RoundTripper }
