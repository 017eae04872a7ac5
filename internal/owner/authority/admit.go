package authority

import (
	"context"
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/service/admission"
)

// Admit lets in a host that asks to join without a code. It needs no client and no state.
type Admit struct {
	// Path names this host's settings file.
	Path string
	Host string
	// Key is the key that the host must have. If it is nil, Plan fills in the one with which the host asks,
	// and the owner confirms it.
	Key      *identity.Fingerprint
	Progress fleet.Progress
}

// Plan shows the address and the key of the host that asks.
func (a *Admit) Plan(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, err error) {
	var open admission.Open
	if err := Call(ctx, a.Path, a.Progress, "pending", admission.OwnerRequest{}, &open); err != nil {
		return p, err
	}
	i := slices.IndexFunc(open.Asking, func(asking admission.Asking) bool { return asking.Host.Name == a.Host })
	if i < 0 {
		return p, advice.Errorf("no host named %s asks to join: run '%s' there", a.Host, advice.Sudo("suffrage join ADDRESS").There())
	}
	h := open.Asking[i].Host
	if a.Key == nil {
		a.Key = &h.Fingerprint
	}
	p.Question = fmt.Sprintf("%s at %s asks with the key %s\nDoes it show the same key there?", a.Host, h.Address, h.Fingerprint)
	p.Digest = action.Digest(p.Question)
	return p, nil
}

// Apply sends the key to the CA, which refuses a host that asks with another one.
func (a *Admit) Apply(ctx context.Context, f *fleet.Client) (h identity.RosterHost, err error) {
	if a.Key == nil {
		if _, err := a.Plan(ctx, f, nil); err != nil {
			return h, err
		}
	}
	err = Call(ctx, a.Path, a.Progress, "admit", admission.OwnerRequest{Host: a.Host, Fingerprint: *a.Key}, &h)
	return h, err
}
