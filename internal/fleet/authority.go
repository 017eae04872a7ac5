package fleet

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"suffrage/internal/base/identity"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/agent"
	"suffrage/membership"
)

// Authority is where the fleet's certificate authority (CA) and its copies are.
type Authority struct {
	// Host runs the CA. Answers is false if its service does not, and Alive if its agent does not.
	Host    string `json:"host"`
	Answers bool   `json:"answers"`
	Alive   bool   `json:"agent"`
	// Holders have a copy. Missing says for each of them why it could not use the copy now, if so.
	Holders []string          `json:"copies"`
	Missing map[string]string `json:"missing,omitempty"`
	// Former are hosts whose old copy works until the CA is replaced.
	Former []string `json:"former_holders,omitempty"`
	// Successor is the voter that is taking the CA over, because Host has no vote.
	Successor string `json:"successor,omitempty"`
	// Want is how many copies there should be. Chosen is true if the owner has named the holders, or none.
	Want   int  `json:"wanted_copies"`
	Chosen bool `json:"chosen,omitempty"`
	// Retiring is true while the CA must be replaced. Exposed are removed hosts that keep power until then.
	Retiring bool     `json:"retiring,omitempty"`
	Exposed  []string `json:"exposed,omitempty"`
	// Outdated is true on a host that the fleet has removed. The other fields are then what it last knew.
	Outdated bool `json:"outdated,omitempty"`
	// Replaced is true if a restore has replaced this fleet. Nobody should repair its CA before choosing a cluster.
	Replaced bool `json:"-"`
}

// Authority asks the CA and the holders of its copies, except on hosts that the view has as unreachable. It
// returns nil in a fleet without a signed list.
func (f *Client) Authority(ctx context.Context, v membership.View) *Authority {
	return f.BeginAuthority(ctx)(v)
}

// BeginAuthority is Authority for a caller that has no view yet. It asks at once, side by side with
// the caller's look. The result does not wait for hosts that the view has as unreachable.
func (f *Client) BeginAuthority(ctx context.Context) (result func(membership.View) *Authority) {
	l, err := f.Settings.HostList().LoadList()
	if err != nil || f.Key == nil {
		return func(membership.View) *Authority { return nil }
	}
	asking, cancel := f.Settings.WithHostTimeout(ctx)
	asked := authorityQuestions{roots: map[string]func() (identity.Root, error){}}
	asked.key = Begin(func() (identity.Fingerprint, error) {
		return admission.Newcomer{Key: f.Key, Authority: l.Authority}.Fleet(asking)
	})
	for _, host := range l.Holders() {
		asked.roots[host] = Begin(func() (identity.Root, error) { return f.Agents.Root(asking, host) })
	}
	return func(v membership.View) *Authority {
		defer cancel()
		return f.authority(ctx, l, v, asked)
	}
}

// authorityQuestions wait for the CA's key, and for the root key of each host with a copy.
type authorityQuestions struct {
	key   func() (identity.Fingerprint, error)
	roots map[string]func() (identity.Root, error)
}

func (f *Client) authority(ctx context.Context, l *identity.List, v membership.View, asked authorityQuestions) *Authority {
	reachable := func(host string) bool {
		h, known := v.HostNamed(host)
		return h.Reachable || !known
	}
	proof, _ := findKeptProof(f.Settings, l.Roster(), v.Members)
	a := &Authority{Host: l.Signer().Name, Holders: append([]string{}, l.Holders()...), Missing: map[string]string{},
		Want: admission.DefaultCopies, Retiring: len(l.Retiring) > 0, Exposed: l.Exposed(),
		Replaced: proof != nil}
	if l.Copies != nil {
		a.Want, a.Chosen, a.Former, a.Successor = l.Copies.Want, l.Copies.Chosen, l.Copies.Former, l.Copies.Successor
	}
	if a.Want = min(a.Want, len(l.Hosts)-1); f.Settings.Distro().Embedded && !a.Chosen { // the CA chooses only servers
		a.Want = min(a.Want, len(slices.DeleteFunc(slices.Clone(v.Voters()), func(m membership.Member) bool { return m.Host == a.Host })))
	}
	if l.Founding() && !reachable(a.Host) { // no takeover without etcd
		a.Holders = []string{}
	}
	if !slices.ContainsFunc(l.Hosts, func(h identity.RosterHost) bool { return h.Name != f.Settings.Host && reachable(h.Name) }) {
		ctx, cancel := f.Settings.WithHostTimeout(ctx)
		defer cancel()
		a.Outdated = WasRemoved(ctx, f.Agents, l, f.Settings.Host)
	}
	if a.Alive = reachable(a.Host); a.Alive {
		key, err := asked.key()
		a.Answers = err == nil && f.Settings.HostList().Signs(key)
	}
	for _, host := range a.Holders {
		if !reachable(host) {
			a.Missing[host] = "its agent does not answer"
		} else if root, err := asked.roots[host](); err != nil {
			a.Missing[host] = err.Error()
		} else if root != l.Roots[host] {
			a.Missing[host] = "it has another root key, so let it join again"
		}
	}
	return a
}

// addHostList reads this host's list each time. The CA sends it before the first step of its own replacement.
func (f *Client) addHostList(in *membership.Inputs) {
	l, err := f.Settings.HostList().LoadList()
	proof, _ := findKeptProof(f.Settings, f.Roster(), in.View.Members)
	in.HasSignedList, in.ReplacingCA, in.IsReplaced = err == nil, err == nil && l.Replacing(), proof != nil
}

// WasRemoved reports whether most other hosts of an old list have removed this one. A host that was down while
// the CA was replaced cannot verify their list.
func WasRemoved(ctx context.Context, agents *agent.Client, l *identity.List, self string) bool {
	var asked sync.WaitGroup
	var removed atomic.Int32
	for _, h := range l.Hosts {
		asked.Go(func() {
			if h.Name != self && agents.HasRemoved(ctx, h.Name) {
				removed.Add(1)
			}
		})
	}
	asked.Wait()
	return 2*int(removed.Load()) > len(l.Hosts)-1
}
