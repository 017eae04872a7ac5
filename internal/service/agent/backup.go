package agent

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/service/agent/reportcheck"
)

// BackupPath is the part of the API that Backups serves.
const BackupPath = "/v1/backups/"

// KeysHashPath is below BackupPath. A revision follows it.
const KeysHashPath = "keys-hash/"

// Backups is the agent's part in backups. Package backup has the protocol.
type Backups interface {
	// Facts and SnapshotRoom never wait.
	Facts() *fitness.BackupFacts
	SnapshotRoom() *int64
	// Serve answers a request of a host whose key has proven its name.
	Serve(w http.ResponseWriter, req *http.Request, from string)
}

// serveBackups passes a request below BackupPath to Options.Backups, if it comes from a host of the roster.
func (a *Agent) serveBackups(w http.ResponseWriter, req *http.Request) {
	switch from, err := identity.PeerName(*req.TLS, a.roster.Load()); {
	case err != nil:
		http.Error(w, err.Error(), http.StatusForbidden)
	case a.o.Backups == nil:
		http.NotFound(w, req)
	default:
		a.o.Backups.Serve(w, req, from)
	}
}

// BackupRequest is a request below BackupPath.
type BackupRequest struct {
	Method, Path string
	Query        url.Values
	// Body has Size bytes. It may be nil.
	Body io.Reader
	Size int64
}

// Backups sends a request below BackupPath to a host. The caller closes the answer. Its status is 2xx, 410 or 507:
// every other one is an error.
func (c *Client) Backups(ctx context.Context, name string, r BackupRequest) (*http.Response, error) {
	h, err := c.findHost(name)
	if err != nil {
		return nil, err
	}
	resp, err := c.send(ctx, h, request{
		method: r.Method, path: BackupPath + r.Path, query: r.Query, body: r.Body, size: r.Size, mayRepeat: true,
		accepts: func(status int) bool {
			return status/100 == 2 || status == http.StatusGone || status == http.StatusInsufficientStorage
		},
	})
	switch status, refused := errors.AsType[*statusError](err); {
	case err == nil:
		return resp, nil
	case !refused:
		return nil, c.explainError(ctx, err, h)
	default:
		return nil, &CallError{advice.From(status.text)}
	}
}

// HashKeys is an etcd.KeysHasher.
func (c *Client) HashKeys(ctx context.Context, host string, revision int64) (string, error) {
	resp, err := c.Backups(ctx, host, BackupRequest{Method: http.MethodGet, Path: KeysHashPath + strconv.FormatInt(revision, 10)})
	if err != nil {
		return "", err
	}
	defer resp.Body.Close() // it was only read
	var answer struct {
		SHA256 string `json:"sha256"`
	}
	err = json.NewDecoder(io.LimitReader(resp.Body, reportcheck.MaxText)).Decode(&answer)
	if err != nil || len(answer.SHA256) != hex.EncodedLen(sha256.Size) {
		return "", fmt.Errorf("the agent of %s has answered with no hash", host)
	}
	return answer.SHA256, nil
}
