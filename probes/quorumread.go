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

// QuorumRead is the result of one linearizable read.
type QuorumRead struct {
	// Took is a lower bound if the read has failed.
	Took      time.Duration
	Succeeded bool
}

// TimeQuorumRead times a linearizable read through the member with this metrics page. A read that etcd gives up, or that the
// context's deadline ends, is not an error. The error says that this member cannot be timed.
func TimeQuorumRead(ctx context.Context, client *http.Client, metricsPage string) (QuorumRead, error) {
	page, err := url.Parse(metricsPage)
	if err != nil {
		return QuorumRead{}, fmt.Errorf("probes: time a quorum read: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, page.ResolveReference(&url.URL{Path: quorumReadPath}).String(), nil)
	if err != nil {
		return QuorumRead{}, fmt.Errorf("probes: time a quorum read: %w", err)
	}

	began := time.Now()
	resp, err := client.Do(req)
	took := time.Since(began)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return QuorumRead{Took: took}, nil
	case err != nil:
		return QuorumRead{}, fmt.Errorf("probes: time a quorum read: %w", err)
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, maxLine) // only so that the connection stays open
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusServiceUnavailable {
		return QuorumRead{}, fmt.Errorf("probes: time a quorum read: %s answers %s", req.URL, resp.Status)
	}
	return QuorumRead{Took: took, Succeeded: resp.StatusCode == http.StatusOK}, nil
}
