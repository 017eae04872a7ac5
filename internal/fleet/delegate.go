package fleet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/address"
	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
)

// A K3s agent that never was a server has no certificate for etcd, and must get none: etcd holds all
// Secrets. It delegates a few calls to the agent of a voter. Each one reads the fleet's state, or
// changes only what concerns the caller itself.

// The verbs of delegated calls. internal/daemon carries them out.
const (
	CallState       = "state"
	CallTask        = "task"
	CallSettings    = "settings"
	CallMark        = "mark"
	CallDown        = "down"
	CallUp          = "up"
	CallPreReboot   = "pre-reboot"
	CallSteadyState = "steady-state"
)

// SharedState is the result of CallState.
type SharedState struct {
	Inputs         membership.Inputs            `json:"inputs"`
	Controller     *etcd.Leadership             `json:"controller,omitempty"`
	ControllerNote string                       `json:"controller_note,omitempty"`
	Rollout        *rollout.Rollout             `json:"rollout,omitempty"`
	Address        *address.Shown               `json:"address,omitempty"`
	OtherCluster   *OtherCluster                `json:"other_cluster,omitempty"`
	RestoreClaim   *RestoreClaim                `json:"restore_claim,omitempty"`
	Repaired       *membership.UnattendedRepair `json:"repaired,omitempty"`
}

// OpenOrDelegate is Open for callers that also work without etcd's certificates. If this host has
// none, the client has no KV, Lease and Nodes, and Delegates reports true.
func OpenOrDelegate(path string, progress Progress) (*Client, error) {
	if s, err := settings.Load(path); err != nil || !s.LacksEtcdCertificates() {
		return Open(path, progress)
	}
	s, key, roster, err := settings.LoadHost(path)
	if err != nil {
		return nil, err
	}
	f := &Client{Settings: s, Key: key, Roster: func() *identity.Roster { return roster }, Progress: progress, delegates: true}
	f.Agents = agent.NewClient(key, f.Roster)
	return f, nil
}

// Delegates reports whether this client reaches etcd only through the agent of a voter.
func (f *Client) Delegates() bool { return f.delegates }

// ReadOnly reports whether this host has a standby's token, which cannot take the Lease or cordon a Node.
func (f *Client) ReadOnly() bool { return f.Nodes != nil && f.Settings.Kubernetes.ReadOnly() }

// DelegatesMaintenance is also true on a former server, which still reaches etcd.
func (f *Client) DelegatesMaintenance() bool { return f.Delegates() || f.ReadOnly() }

// Delegate has the agent of a voter carry out a call about a host, which has to be this one. The
// result is decoded also if the call fails there.
func (f *Client) Delegate(ctx context.Context, verb, host string, args, result any) error {
	if host != f.Settings.Host {
		return fmt.Errorf("nothing was changed: %s is no K3s server, so it can act only for itself: run this on %s or on a server", f.Settings.Host, host)
	}
	return f.delegate(ctx, verb, func(voter string) error { return f.callAgent(ctx, voter, verb, args, result) })
}

func (f *Client) callAgent(ctx context.Context, name, verb string, args, result any) error {
	return f.Agents.Delegate(ctx, name, verb, args, result, func(line string) { f.Progress.Printf("%s", line) })
}

// delegate tries the voters in the order of their answers.
func (f *Client) delegate(ctx context.Context, verb string, call func(voter string) error) error {
	reads := verb == CallState || verb == CallTask || verb == CallSettings
	var errs []error
	for voter := range f.answeringVoters(ctx) {
		switch err := call(voter); {
		case err == nil:
			return nil
		case errors.Is(err, agent.ErrNotDelegated), reads && ctx.Err() == nil:
			errs = append(errs, err)
		case errors.As(err, new(*agent.CallError)):
			return err
		default:
			return OutcomeUnknownError{advice.Errorf("the outcome for %s is unknown: %w; check it: %s", f.Settings.Host, err, advice.Run("suffrage status"))}
		}
	}
	if len(errs) == 0 {
		return advice.Errorf("%s is no K3s server, and the agent of no server answers: run this on a server, and check its agent: %s",
			f.Settings.Host, advice.Run("systemctl status suffrage-agent").There())
	}
	return fmt.Errorf("%s is no K3s server, and no server could answer for it: %w", f.Settings.Host, errors.Join(errs...))
}

// answeringVoters yields each other host whose agent reports a datastore and no fence.
func (f *Client) answeringVoters(ctx context.Context) iter.Seq[string] {
	return func(yield func(string) bool) {
		ctx, cancel := f.Settings.WithHostTimeout(ctx)
		defer cancel()
		others := f.otherHosts()
		answers := make(chan string, len(others))
		for _, h := range others {
			go func() {
				if s, err := f.Agents.Standing(ctx, h.Name); err == nil && s.Datastore && s.Fence == "" {
					answers <- h.Name
				} else {
					answers <- ""
				}
			}()
		}
		for range others {
			if name := <-answers; name != "" && !yield(name) {
				return
			}
		}
	}
}

func (f *Client) otherHosts() []identity.RosterHost {
	return slices.DeleteFunc(slices.Clone(f.Roster().Hosts()), func(h identity.RosterHost) bool { return h.Name == f.Settings.Host })
}

// askEarlyAfter is longer than finding a voter takes on a LAN.
const askEarlyAfter = 100 * time.Millisecond

// fetchState gets the state from a voter. On slow links it does not spend a round trip on finding one:
// it asks all hosts meanwhile, and cancels all calls but that of the first voter.
func (f *Client) fetchState(ctx context.Context) (s SharedState, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	fetch := func(ctx context.Context, name string) (s SharedState, err error) {
		err = f.callAgent(ctx, name, CallState, nil, &s)
		return s, err
	}
	type earlyCall struct {
		result func() (SharedState, error)
		cancel func()
	}
	early := map[string]earlyCall{}
	for _, h := range f.otherHosts() {
		ctx, cancel := context.WithCancel(ctx)
		result := sync.OnceValues(func() (SharedState, error) { return fetch(ctx, h.Name) })
		early[h.Name] = earlyCall{result, cancel}
		go func() {
			if poll.Sleep(ctx, askEarlyAfter) {
				_, _ = result()
			}
		}()
	}
	err = f.delegate(ctx, CallState, func(voter string) (err error) {
		first, isFirst := early[voter]
		delete(early, voter)
		for _, other := range early {
			other.cancel()
		}
		if clear(early); isFirst {
			s, err = first.result()
		} else {
			s, err = fetch(ctx, voter)
		}
		return err
	})
	return s, err
}

// delegatedState is the state as a voter sees it. The decision is this program's own.
func (f *Client) delegatedState(ctx context.Context) (State, error) {
	s, err := f.fetchState(ctx)
	if err != nil {
		return State{}, err
	}
	var known bytes.Buffer // without the keys of a newer version, which ReadInputs refuses
	err = membership.WriteInputs(&known, s.Inputs)
	if err == nil {
		s.Inputs, err = membership.ReadInputs(known.Bytes())
	}
	if err != nil {
		return State{}, fmt.Errorf("the state from a server is unreadable: %w: run the same version of Suffrage on all hosts", err)
	}
	recordHostsForAdvice(s.Inputs.View)
	l := State{Inputs: s.Inputs, Decision: membership.Decide(s.Inputs), Controller: s.Controller, ControllerNote: s.ControllerNote,
		Rollout: s.Rollout, Address: s.Address, OtherCluster: s.OtherCluster, RestoreClaim: s.RestoreClaim, Repaired: s.Repaired}
	_, err = f.Settings.HostList().LoadList()
	l.Inputs.HasSignedList = err == nil
	l.FinishAdvice()
	return l, nil
}

// delegatedTask is DowntimeTask without etcd's certificates. Any host can claim to be a voter. So only
// the answer of a host counts whose Node is a server's.
func delegatedTask(ctx context.Context, path, downtime string) (task string, err error) {
	f, err := OpenOrDelegate(path, nil)
	if err != nil {
		return "", err
	}
	defer f.Close()
	nodes, done, err := f.openNodes()
	if err != nil {
		return "", err
	}
	defer done()
	err = f.delegate(ctx, CallTask, func(voter string) error {
		node, err := nodes.State(ctx, voter)
		if err == nil && (node == nil || !node.ControlPlane) {
			err = fmt.Errorf("%s: its Node has no role control-plane", voter)
		}
		if err != nil {
			return err
		}
		return f.callAgent(ctx, voter, CallTask, downtime, &task)
	})
	return task, err
}
