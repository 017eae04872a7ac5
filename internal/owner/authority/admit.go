package authority

import (
	"context"
	"fmt"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/service/admission"
)

// Admit lets in a host that asks to join without a code, or a reinstalled K3s server. It needs no client and no state.
type Admit struct {
	// Path names this host's settings file.
	Path string
	Host string
	// Key is the key that the host must have. If it is nil, Prepare fills in the one with which the host asks,
	// and the owner confirms it.
	Key      *identity.Fingerprint
	Progress fleet.Progress

	// Replaced is set by Prepare. It names the listed K3s server whose key the host replaces, or is empty.
	Replaced string
}

// Prepare shows the address and the key of the host that asks. The commit sends Key to the CA, which refuses a
// host that asks with another one. A reinstalled K3s server also has to prove that it runs the voter at its address.
func (a *Admit) Prepare(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, _ action.Commit[identity.RosterHost], err error) {
	asking, err := a.findAsking(ctx)
	if err != nil {
		return p, nil, err
	}
	h := asking.Host
	if a.Key == nil {
		a.Key = &h.Fingerprint
	}

	a.Replaced, err = findReplacedServer(ctx, a.Path, asking)
	if err != nil {
		return p, nil, err
	}
	verb := "admit"
	if a.Replaced != "" {
		if *a.Key != h.Fingerprint { // the proof was checked for that key only
			return p, nil, fmt.Errorf("nothing was changed: %s asks with another key than --fingerprint\n"+
				"  → Type the join line there again, and use the command that it prints", a.Host)
		}
		verb = "readmit"
		p.Report = fmt.Sprintf("%s is a healthy voter, and keeps its vote. Its old key is revoked.\n", a.Replaced)
	}

	p.Question = fmt.Sprintf("%s at %s asks with the key %s\nDoes it show the same key there?", a.Host, h.Address, h.Fingerprint)
	p.Digest = action.Digest(p.Question, a.Replaced)
	return p, func() (admitted identity.RosterHost, err error) {
		err = Call(ctx, a.Path, a.Progress, verb, admission.OwnerRequest{Host: a.Host, Fingerprint: *a.Key}, &admitted)
		return admitted, err
	}, nil
}

// findAsking waits briefly for the host. A CA that has just moved or restarted knows it only from its next request.
func (a *Admit) findAsking(ctx context.Context) (h admission.Asking, err error) {
	var giveUp time.Time
	for {
		var open admission.Open
		if err := Call(ctx, a.Path, a.Progress, "pending", admission.OwnerRequest{}, &open); err != nil {
			return h, err
		}
		named := slices.DeleteFunc(open.Asking, func(o admission.Asking) bool { return o.Host.Name != a.Host })
		if len(named) > 0 {
			withKey := slices.IndexFunc(named, func(o admission.Asking) bool { return a.Key != nil && o.Host.Fingerprint == *a.Key })
			return named[max(0, withKey)], nil
		}
		if giveUp.IsZero() {
			giveUp = time.Now().Add(2 * admission.AskEvery)
			a.Progress.Printf("Waiting for %s to ask to join", a.Host)
		}
		if time.Now().After(giveUp) || !poll.Sleep(ctx, time.Second) {
			return h, advice.Errorf("no host named %s asks to join: type its join line there again, or run '%s' there",
				a.Host, advice.Sudo("suffrage join ADDRESS").There())
		}
	}
}
