package admission

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestAskUntilDecided(t *testing.T) {
	old, next := netip.MustParseAddrPort("192.0.2.1:7404"), netip.MustParseAddrPort("192.0.2.4:7404")
	waits, moving, taken := &Refused{Reason: Waits}, &Refused{Reason: Waits, Successor: next}, &Refused{Reason: Taken}
	for name, c := range map[string]struct {
		old, next []error // what each address answers in each round; the last answer repeats
		want      error
		at        netip.AddrPort
		rounds    int
	}{
		"a wrong address":           {[]error{ErrNoAnswer}, nil, ErrNoAnswer, old, 0},
		"a refusal":                 {[]error{waits, taken}, nil, taken, old, 1},
		"a restart":                 {[]error{waits, ErrNoAnswer, waits, nil}, nil, nil, old, 3},
		"a CA that is gone":         {[]error{waits, ErrNoAnswer}, nil, ErrNoAnswer, old, 20},
		"both answer":               {[]error{moving}, []error{ErrNoAnswer, waits, nil}, nil, next, 2},
		"neither answers for a bit": {[]error{moving, ErrNoAnswer}, []error{ErrNoAnswer, ErrNoAnswer, waits, nil}, nil, next, 3},
		"a move that is put off":    {[]error{moving, moving, nil}, []error{ErrNoAnswer}, nil, old, 2},
		"another fleet":             {[]error{moving, moving, nil}, []error{&OtherKeyError{}}, nil, old, 2},
		"an owner who is away":      {[]error{waits}, nil, context.DeadlineExceeded, old, 1200},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			at, began := old, time.Now()
			round := func() int { return int(time.Since(began) / AskEvery) }
			_, err := askUntilDecided(ctx, &at, func(at netip.AddrPort) (*Answer, error) {
				answers := map[netip.AddrPort][]error{old: c.old, next: c.next}[at]
				return nil, answers[min(round(), len(answers)-1)]
			})
			if !errors.Is(err, c.want) || at != c.at || round() != c.rounds {
				t.Errorf("%s: %#v from %s after %d rounds", name, err, at, round())
			}
		})
	}
}

func TestWaitingHostLearnsTheSuccessor(t *testing.T) {
	f := newLaptops(t)
	newcomer := f.newcomer(7)
	if err := f.checkMayJoin(Request{}, newcomer.Host, time.Now()); err.(*Refused).Successor.IsValid() {
		t.Errorf("without a move: %#v", err)
	}
	f.setVoters("h2 h3 h4") // a stranger's request does not hold the CA
	f.run(t)
	_, err := newcomer.Ask(t.Context(), f.authority.Key().Fingerprint())
	if r, ok := errors.AsType[*Refused](err); !ok || r.Reason != Waits || r.Successor != netip.AddrPortFrom(hostN(4).Address, f.at.Port()) {
		t.Errorf("%#v", err)
	}
}
