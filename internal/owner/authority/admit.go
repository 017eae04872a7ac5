package authority

import (
	"context"
	"fmt"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/service/admission"
)

// Admit lets in a host that asks to join without a code. It needs no client and no state.
type Admit struct {
	// Path names this host's settings file.
	Path string
	Host string
	// Key is the key that the host must have. If it is nil, Prepare fills in the one with which the host asks,
	// and the owner confirms it.
	Key      *identity.Fingerprint
	Progress fleet.Progress
}

// Prepare shows the address and the key of the host that asks. The commit sends Key to the CA, which refuses a
// host that asks with another one.
func (a *Admit) Prepare(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, _ action.Commit[identity.RosterHost], err error) {
	h, err := a.findAsking(ctx)
	if err != nil {
		return p, nil, err
	}
	if a.Key == nil {
		a.Key = &h.Fingerprint
	}
	p.Question = fmt.Sprintf("%s at %s asks with the key %s\nDoes it show the same key there?", a.Host, h.Address, h.Fingerprint)
	p.Digest = action.Digest(p.Question)
	return p, func() (admitted identity.RosterHost, err error) {
		err = Call(ctx, a.Path, a.Progress, "admit", admission.OwnerRequest{Host: a.Host, Fingerprint: *a.Key}, &admitted)
		return admitted, err
	}, nil
}

// findAsking waits briefly for the host. A CA that has just moved or restarted knows it only from its next request.
func (a *Admit) findAsking(ctx context.Context) (h identity.RosterHost, err error) {
	var giveUp time.Time
	for {
		var open admission.Open
		if err := Call(ctx, a.Path, a.Progress, "pending", admission.OwnerRequest{}, &open); err != nil {
			return h, err
		}
		for _, asking := range open.Asking {
			if asking.Host.Name == a.Host {
				return asking.Host, nil
			}
		}
		if giveUp.IsZero() {
			giveUp = time.Now().Add(2 * admission.AskEvery)
			a.Progress.Printf("Waiting for %s to ask to join", a.Host)
		}
		if time.Now().After(giveUp) || !poll.Sleep(ctx, time.Second) {
			return h, advice.Errorf("no host named %s asks to join: run '%s' there", a.Host, advice.Sudo("suffrage join ADDRESS").There())
		}
	}
}
