package admission

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
)

const (
	// AskEvery is how often a host without a code asks whether its owner has confirmed it.
	AskEvery = 3 * time.Second
	// maxSilence is how long such a host waits for a CA that has answered before. That CA may restart or move.
	maxSilence = time.Minute
)

// WaitForApproval repeats Ask until the owner has confirmed this host. If the CA moves to its successor meanwhile,
// n.Authority follows. The successor has to show the same key.
func (n *Newcomer) WaitForApproval(ctx context.Context, fleet identity.Fingerprint) (*Answer, error) {
	return askUntilDecided(ctx, &n.Authority, func(at netip.AddrPort) (*Answer, error) {
		there := *n
		there.Authority = at
		return there.Ask(ctx, fleet)
	})
}

// askUntilDecided keeps the CA's present address in ca.
func askUntilDecided(ctx context.Context, ca *netip.AddrPort, ask func(netip.AddrPort) (*Answer, error)) (*Answer, error) {
	var successor netip.AddrPort
	askPresentCA := func() (*Answer, error) {
		if successor.IsValid() { // first, because the former CA still answers for some seconds
			answer, err := ask(successor)
			if _, refused := errors.AsType[*Refused](err); refused || err == nil {
				*ca = successor
				return answer, err
			}
		}
		return ask(*ca)
	}
	var giveUp time.Time // zero until the first answer, so that a wrong address fails at once
	for {
		answer, err := askPresentCA()
		switch refusal, refused := errors.AsType[*Refused](err); {
		case refused && refusal.Reason == Waits:
			successor, giveUp = refusal.Successor, time.Now().Add(maxSilence)
		case refused, err == nil, !time.Now().Before(giveUp):
			return answer, err
		}
		if !poll.Sleep(ctx, AskEvery) {
			return nil, ctx.Err()
		}
	}
}
