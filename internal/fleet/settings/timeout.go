package settings

import (
	"context"

	"suffrage/internal/base/rtt"
)

// WithHostTimeout limits one request to another host's agent, on a new connection. It is
// controller.host_timeout, and more on slow links.
func (s Settings) WithHostTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return rtt.WithTimeout(ctx, s.Controller.HostTimeout.Std(), rtt.Connect+rtt.Request)
}

// WithEtcdTimeout limits one request through etcd's quorum, on a new connection. It is etcd.timeout, and
// more on slow links.
func (s Settings) WithEtcdTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return rtt.WithTimeout(ctx, s.Etcd.Timeout.Std(), rtt.Connect+rtt.Quorum)
}
