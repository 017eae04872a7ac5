package daemon

import (
	"context"
	"log/slog"
	"time"

	"suffrage/internal/base/poll"
)

const (
	// markPolicyRetry is the time between two attempts to install the policy.
	markPolicyRetry = 30 * time.Second
	// markPolicyQuietAttempts may fail without a warning, because the agent starts before K3s does.
	markPolicyQuietAttempts = 20
)

// installMarkPolicy retries until the policy that protects the marks on Nodes is installed. Each start of the agent does
// this, so that an upgrade needs no command.
func installMarkPolicy(ctx context.Context, install func(context.Context) error, log *slog.Logger) {
	for attempt := 0; ; attempt++ {
		err := install(ctx)
		if err == nil {
			return
		}
		if attempt == markPolicyQuietAttempts {
			log.Warn("cannot install the admission policy that protects the marks on Nodes", "err", err)
		}
		if !poll.Sleep(ctx, markPolicyRetry) {
			return
		}
	}
}
