package probes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

// quorumReadPath makes etcd read one key through a quorum (internal/notes/etcd.md#reads-without-a-certificate).
const quorumReadPath = "readyz/linearizable_read"

// TimeQuorumRead times a linearizable read through the member with this metrics page. A read that etcd gives up, or that the
// context's deadline ends, took at least that long, and is no error. The error says that this member cannot be timed.
func TimeQuorumRead(ctx context.Context, client *http.Client, metricsPage string) (time.Duration, error) {
	page, err := url.Parse(metricsPage)
	if err != nil {
		return 0, fmt.Errorf("probes: time a quorum read: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, page.ResolveReference(&url.URL{Path: quorumReadPath}).String(), nil)
	if err != nil {
		return 0, fmt.Errorf("probes: time a quorum read: %w", err)
	}

	began := time.Now()
	resp, err := client.Do(req)
	took := time.Since(began)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return took, nil
	case err != nil:
		return 0, fmt.Errorf("probes: time a quorum read: %w", err)
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, maxLine) // only so that the connection stays open
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusServiceUnavailable {
		return 0, fmt.Errorf("probes: time a quorum read: %s answers %s", req.URL, resp.Status)
	}
	return took, nil
}
