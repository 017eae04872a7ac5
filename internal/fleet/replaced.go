package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// OtherCluster is the cluster on the other side of a restore. Both may take writes.
type OtherCluster struct {
	// Newer is true if it has replaced this cluster, and false if this cluster has replaced it.
	Newer bool `json:"newer"`
	// Hosts are where it is known to run.
	Hosts []string `json:"hosts"`
	// Text says what happened. Next is what to do.
	Text string `json:"text"`
	Next string `json:"next"`
	// Advice is Next in parts, with each command as a value.
	Advice advice.Text `json:"advice,omitempty"`
}

// NextStep returns Next with its commands as values.
func (o OtherCluster) NextStep() advice.Text { return o.Advice.Or(o.Next) }

const oldHostsPage = "docs/5-trouble/recovery.md#when-old-voters-return"

// newerCluster describes the cluster that has replaced this host's. r comes from a host of the roster.
func newerCluster(s settings.Settings, roster *identity.Roster, r identity.Replacement) *OtherCluster {
	by, _ := r.Restorer(roster)
	restorer, _ := locateRestore(roster, r)
	keep := advice.LosesData.Stepf("to keep the old one, withdraw the proof: run %s, and switch the new fleet off; then run %s (%s)",
		advice.Sudo("rm -f %s", s.HostList().FormerFleetsFile()).On("each host of the new fleet"),
		advice.Sudo("rm -f %s", s.HostList().ReplacedFile()).On("each old host"), oldHostsPage)
	next := advice.Textf("to join the new cluster, run %s; then type its line here, with --aside; %s",
		advice.Sudo("suffrage host invite").On(restorer), keep)
	effect := "once this cluster loses its quorum, " + by.Name + "'s proof can keep its voters off"
	if r.IsExpired() {
		effect = "after an outage, " + by.Name + "'s proof can keep this cluster's voters off, but only while the new one serves"
	}
	return &OtherCluster{Newer: true, Hosts: slices.Compact([]string{restorer, by.Name}),
		Text: fmt.Sprintf("%s replaced this cluster with a new one at %s; what is written here does not reach it; %s",
			restorer, text.UTCMinute(r.At), effect),
		Next: next.Plain(), Advice: next}
}

// RestoreClaim is a host's word that it has replaced this cluster. No voter has signed or confirmed it, so it blocks nothing.
type RestoreClaim struct {
	Host string    `json:"host"`
	At   time.Time `json:"at"`
}

// findKeptProof returns the stored proof if a voter has signed or confirmed it. Otherwise it returns the claim, or nothing.
// members are those that etcd lists now, for a host without a datastore that could confirm the proof.
func findKeptProof(s settings.Settings, roster *identity.Roster, members []membership.Member) (*identity.Replacement, *RestoreClaim) {
	r := s.HostList().KeptReplacement(roster)
	if r == nil || !r.Unconfirmed || isSignedByMember(*r, roster, hostsOfMembers(members)) {
		return r, nil
	}
	by, _ := r.Restorer(roster)
	return nil, &RestoreClaim{Host: by.Name, At: r.At}
}

// locateRestore returns the host of a restore, and its address. A host outside the roster has its address as its name.
func locateRestore(roster *identity.Roster, r identity.Replacement) (name, address string) {
	if r.Address.IsValid() {
		address = r.Address.String()
		return cmp.Or(HostOf(roster)(address), address), address
	}
	by, _ := r.Restorer(roster)
	return by.Name, by.Address.String()
}

// CheckNotSurvivor refuses to treat a host as lost if its restore has replaced this fleet. Its proof counts only
// while it is on the host list, so its removal would end the alarm while both clusters take writes.
func CheckNotSurvivor(s settings.Settings, roster *identity.Roster, host string) error {
	r, _ := findKeptProof(s, roster, nil)
	if r == nil {
		return nil
	}
	if by, _ := r.Restorer(roster); by.Name != host {
		return nil
	}
	other := newerCluster(s, roster, *r)
	return advice.Errorf("%s\n  → %s", other.Text, other.Advice)
}

// olderCluster describes the cluster that this one has replaced. It returns nil if that runs nowhere.
func olderCluster(s settings.Settings, hosts []string) *OtherCluster {
	if len(hosts) == 0 {
		return nil
	}
	names := text.Line(strings.Join(hosts, ", "))
	next := advice.Textf("%s; then join each with --aside (%s)",
		advice.Sudo("systemctl disable --now %s", s.Distro().ServerUnit).On(names), oldHostsPage)
	return &OtherCluster{Hosts: hosts,
		Text: fmt.Sprintf("etcd runs on %s of the fleet that this one replaced; if most of its voters run, both clusters take writes", names),
		Next: next.Plain(), Advice: next}
}

// otherCluster returns nil if none is known.
func (f *Client) otherCluster(ctx context.Context, v membership.View) *OtherCluster {
	roster := f.Roster()
	if r, _ := findKeptProof(f.Settings, roster, v.Members); r != nil {
		return newerCluster(f.Settings, roster, *r)
	}
	// The record is in etcd, so it needs no API server. With several clusters it could come from any of them.
	if v.QuorumState() != membership.QuorumServing || len(v.Clusters) > 1 {
		return nil
	}
	return olderCluster(f.Settings, f.oldHostsRunning(ctx))
}

// oldHostsRunning returns the hosts on which the replaced cluster runs. If the read fails, it returns the last
// answer, so that a live view does not turn healthy for a moment.
func (f *Client) oldHostsRunning(ctx context.Context) []string {
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	hosts, err := etcd.OldHostsRunning(ctx, f.KV)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		f.oldHosts = hosts
	}
	return f.oldHosts
}

// CheckNotReplaced refuses the start of this host's etcd if a restore has replaced its cluster. Exception: a
// cluster that still serves keeps its voters, because it may have writes that the new one lacks. Whatever
// cannot be found out allows the start. It records a start that it allows, in case the proof comes later.
func CheckNotReplaced(ctx context.Context, path string) error {
	return CheckNotReplacedIn(ctx, path, "")
}

// CheckNotReplacedIn is CheckNotReplaced for the data directory that K3s's settings give etcd. If that is empty,
// member.data_dir counts.
func CheckNotReplacedIn(ctx context.Context, path, datastore string) error {
	s, key, roster, err := settings.LoadHost(path)
	if err != nil {
		return nil
	}
	s.Member.DataDir = cmp.Or(datastore, s.Member.DataDir)
	here, err := s.Standing()
	if _, _, listed := s.ListEntry(); err != nil || !listed || !here.Datastore {
		return nil
	}
	observe := Begin(func() (etcd.Observation, error) { return Observe(ctx, s.Etcd, roster), nil })
	proofs := collectReplacements(ctx, s, key, roster)
	ob, _ := observe()

	if wider := addNewFleet(s, proofs...); len(wider.Endpoints) > len(s.Etcd.Endpoints) && !clusterServes(ob, here) {
		ob = Observe(ctx, wider, roster)
	}

	serves := clusterServes(ob, here)
	var proof *identity.Replacement
	if !serves {
		proof = findBindingProof(ctx, s, roster, proofs, ob, here)
	}
	if proof == nil {
		recordStart(s, roster, !serves)
		return nil
	}

	_, _ = s.HostList().LearnReplacement(roster, *proof) // the new cluster may be away at the next attempt
	other := newerCluster(s, roster, *proof)
	err = advice.Errorf("%s: etcd on %s does not start, and keeps its data: %s\n  → %s",
		membership.ClusterReplaced, s.Host, other.Text, other.Advice)
	if proof.IsExpired() {
		return fmt.Errorf("%w\n  → %w", err, ErrNewClusterServes)
	}
	return err
}

// ErrNewClusterServes is in the error of CheckNotReplaced if the refusal ends with the new cluster.
var ErrNewClusterServes = errors.New("if that restore was a rehearsal, switch its hosts off: this etcd then starts by itself")

// clusterServes reports whether the cluster of this host's datastore has a quorum. K3s's old servers can read the new
// cluster too. Its ID is not enough, because K3s gives the same one to every cluster that it restores at one address.
func clusterServes(ob etcd.Observation, here host.Standing) bool {
	isOwn := func(c membership.Cluster) bool { return c.ID == here.Cluster }
	hasID := ob.ClusterID == here.Cluster || slices.ContainsFunc(ob.Clusters, isOwn)
	isListed := slices.ContainsFunc(ob.Members, func(m membership.Member) bool { return m.ID == here.Member })
	return hasID && isListed && hasQuorum(ob)
}

// hasQuorum reports whether any cluster serves.
func hasQuorum(ob etcd.Observation) bool {
	var v membership.View
	ob.Fill(&v)
	return v.QuorumState() == membership.QuorumServing
}

// collectReplacements returns the stored proof. Unless that is binding, it adds those that the other hosts give in time.
// key may be nil.
func collectReplacements(ctx context.Context, s settings.Settings, key *identity.Key, roster *identity.Roster) []identity.Replacement {
	var all []identity.Replacement
	if kept := s.HostList().KeptReplacement(roster); kept != nil {
		all = append(all, *kept)
	}
	if key == nil || len(all) > 0 && all[0].IsBinding() {
		return all
	}

	ctx, cancel := rtt.WithTimeout(ctx, 2*time.Second, rtt.Connect+rtt.Request)
	defer cancel()
	var pending []func() (*identity.Replacement, error)
	for _, h := range roster.Hosts() {
		if h.Name != s.Host {
			fetch := func() (*identity.Replacement, error) { return agent.FetchReplacement(ctx, key, roster, h), nil }
			pending = append(pending, Begin(fetch))
		}
	}

	for _, wait := range pending {
		if r, _ := wait(); r != nil {
			all = append(all, *r)
		}
	}
	return all
}
