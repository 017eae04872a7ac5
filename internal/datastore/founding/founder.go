package founding

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"suffrage/internal/datastore/member"
	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

// Founder makes clusters on this host.
type Founder struct {
	// Host is the name of this host and of its member.
	Host string
	// Data is the directory of Suffrage's files, Datastore is etcd's data directory, and Snapshots is the
	// directory of the snapshots.
	Data, Datastore, Snapshots string
	// Places are the other hosts of the roster.
	Places []Place
	Look   Look
}

// Plan describes the new cluster, or why it is refused.
type Plan struct {
	// By is the command, "create" or "reset".
	By      string `json:"by"`
	Host    string `json:"host"`
	Cluster string `json:"cluster_id"`
	// Member is the ID of this host's member.
	Member string `json:"member"`
	// Members are the peer URLs, by name.
	Members map[string]string `json:"members"`
	Token   string            `json:"token"`
	// Silent are the hosts that did not answer. Confirm names them.
	Silent []string `json:"silent,omitempty"`
	// Missing are the other first hosts without a member of this cluster (create only).
	Missing []string `json:"missing,omitempty"`
	// Confirm is the text to confirm.
	Confirm string `json:"confirm"`
	// GoesOn: an interrupted command continues.
	GoesOn bool `json:"goes_on,omitempty"`
	// Refusals are why nothing is made.
	Refusals []membership.Refusal `json:"refusals,omitempty"`

	// From is the snapshot or "own". This and what follows is for reset only.
	From     string           `json:"from,omitempty"`
	Snapshot *snapshots.Facts `json:"snapshot,omitempty"`
	// Stopped are the other hosts with an old datastore and no running member.
	Stopped []string `json:"stopped,omitempty"`
	// Replaces are the IDs of the clusters that it replaces.
	Replaces []string `json:"replaces,omitempty"`
	// Aside: the datastore on this host is moved aside. AsideAs is its new place.
	Aside   bool   `json:"aside,omitempty"`
	AsideAs string `json:"aside_as,omitempty"`
	// Revision is the first one of the new cluster.
	Revision int64 `json:"revision,omitempty"`

	bump int64
}

// ErrChanged means that the state of the hosts has changed since the owner confirmed the plan.
var ErrChanged = errors.New("founding: what was seen has changed since it was shown; nothing was made: look again")

// Identity reads the cluster ID and the member ID from a datastore, for host.StandingOf. Both are empty
// if they cannot be read.
func Identity(dataDir string) (cluster, id string) {
	i, err := member.IdentityOf(dataDir)
	if err != nil {
		return "", "" // it still counts as a datastore
	}
	return i.Cluster, i.Member
}

// surveyHosts reads this host's files, and asks all other hosts what they have of a cluster.
func (f Founder) surveyHosts(ctx context.Context) (Sight, error) {
	local, err := host.StandingOf(f.Data, f.Datastore, Identity)
	if err != nil {
		return Sight{}, err
	}
	return Sight{f.Host, local, f.Look.Ask(ctx, f.Places)}, nil
}

// newToken returns a random cluster token. etcd derives the IDs from it, so they differ from those of
// earlier clusters.
func newToken() string {
	b := make([]byte, 8)
	_, _ = rand.Read(b) // never fails
	return "suffrage-" + hex.EncodeToString(b)
}

// computeIDs sets the IDs that etcd derives for the cluster and for this host's member.
func (p *Plan) computeIDs() error {
	id, err := member.IdentityIn(p.Members, p.Host, p.Token)
	p.Cluster, p.Member = id.Cluster, id.Member
	return err
}

// setRefusals stores the refusals in the plan, with the present time.
func (p *Plan) setRefusals(refusals []membership.Refusal) {
	now := time.Now().UTC()
	for i := range refusals {
		refusals[i].Since = now
	}
	p.Refusals = refusals
}

// clusterRecord returns the record of the planned cluster, which the host keeps on its disk.
func (p Plan) clusterRecord() host.Cluster {
	return host.Cluster{ID: p.Cluster, Member: p.Member, Token: p.Token, Members: p.Members, By: p.By, At: time.Now().UTC(), Replaces: p.Replaces, From: p.From}
}

// isConfirmedBy reports whether a newer plan has no refusals, and would do the same as this one.
func (p Plan) isConfirmedBy(newer Plan) bool {
	return len(newer.Refusals) == 0 && p.Confirm == newer.Confirm && p.Aside == newer.Aside && p.GoesOn == newer.GoesOn &&
		slices.Equal(p.Stopped, newer.Stopped) && slices.Equal(p.Replaces, newer.Replaces)
}

// PlanCreate surveys all hosts, and plans this host's member of a new cluster. initial has the peer URLs
// of all its members, by name. It changes nothing.
func (f Founder) PlanCreate(ctx context.Context, initial map[string]string) (Plan, error) {
	s, err := f.surveyHosts(ctx)
	if err != nil {
		return Plan{}, err
	}
	p := Plan{
		By: host.ByCreate, Host: f.Host, Members: initial, Silent: s.Silent(),
		Token: newToken(), GoesOn: findInterrupted(s.Local, host.ByCreate) != nil,
	}
	record, refusals := CreateRefusals(s, initial)
	if record != nil {
		p.Token = record.Token
	}
	for _, o := range s.Others {
		if initial[o.Host] != "" && (o.Standing == nil || !o.Standing.Datastore) {
			p.Missing = append(p.Missing, o.Host)
		}
	}
	p.setRefusals(refusals)
	if err := errors.Join(p.computeIDs(), snapshots.Room(f.Datastore, 0)); err != nil {
		return Plan{}, err
	}
	p.Confirm = "create " + strings.Join(slices.Sorted(maps.Keys(initial)), ",")
	if len(p.Silent) > 0 {
		p.Confirm += "; no etcd on " + strings.Join(p.Silent, ",")
	}
	return p, nil
}

// Create makes the datastore of the planned member. It surveys the hosts again first, and returns
// ErrChanged if the plan is out of date.
func (f Founder) Create(ctx context.Context, p Plan) (Plan, error) {
	again, err := f.PlanCreate(ctx, p.Members)
	if err != nil {
		return p, err
	}
	// A first host that has not begun draws a new token for each plan. Any other token must not change.
	tokenIsFixed := p.GoesOn || First(p.Members) != p.Host
	if !p.isConfirmedBy(again) || tokenIsFixed && p.Token != again.Token {
		again.Token = ""
		return again, ErrChanged
	}
	making, err := f.lockAndRecheck(ctx, func(l host.Standing) []membership.Refusal { return localCreateRefusals(f.Host, l, p.Members) })
	if err != nil {
		return p, err
	}
	defer making.Close()
	return p, making.Make(p.clusterRecord(), func(dir string) error { return member.Create(dir, f.Host, p.Members, p.Token) })
}

// lockAndRecheck locks out other commands on this host, and then checks the host's files for refusals
// once more. The caller closes the result to release the lock.
func (f Founder) lockAndRecheck(ctx context.Context, refusals func(host.Standing) []membership.Refusal) (*host.Founding, error) {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	making, err := host.Found(ctx, f.Data, f.Datastore)
	if err != nil {
		return nil, err
	}
	local, err := host.StandingOf(f.Data, f.Datastore, Identity)
	if err == nil {
		if r := refusals(local); len(r) > 0 {
			err = fmt.Errorf("%w: %s", ErrChanged, r[0])
		}
	}
	if err != nil {
		making.Close()
		return nil, err
	}
	return making, nil
}
