package fleet

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"os"
	"reflect"
	"slices"
	"sync"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/agent"
	"suffrage/membership/etcd"
)

// lateProofTime is how long after its start a proof can stop a voter. It bounds the writes that stay behind in
// the old cluster.
const lateProofTime = 10 * time.Minute

// oldHost is what one host of a replaced fleet finds out about another, or about itself.
type oldHost struct {
	name string
	// silent is true if its agent does not answer. runs is true if its etcd is known to run.
	silent, runs bool
	// start is nil if its agent does not tell.
	start *EtcdStart
}

// whyKeepRunning says why the voters of a replaced cluster must not stop. It returns "" if they stop. They do
// that only if the cluster has just come back from an outage that included the restore. Any doubt keeps them
// running, because their cluster may have writes that the new one lacks.
//
// members has the host of each member of the old cluster.
func whyKeepRunning(hosts []oldHost, members []string, restored, now time.Time) string {
	for _, h := range hosts {
		if why := h.start.whyKeepRunning(restored, now); h.runs && why != "" {
			return "etcd on " + h.name + " " + why
		}
	}
	silent := 0
	for _, name := range members {
		if !slices.ContainsFunc(hosts, func(h oldHost) bool { return h.name == name && !h.silent }) {
			silent++
		}
	}
	if 2*silent >= len(members) { // not a quorum of them, because one member may be a learner
		return "too many voters do not answer, and they may serve behind a broken network"
	}
	return ""
}

// whyKeepRunning judges one voter. Its start can miss a serving cluster while the network comes up, so the times
// of day must also show that it was off during the restore.
func (s *EtcdStart) whyKeepRunning(restored, now time.Time) string {
	switch {
	case s == nil:
		return "runs, and its agent does not say since when"
	case s.Age > lateProofTime:
		return "started more than ten minutes ago"
	case !s.NoCluster:
		return "found the cluster serving when it started"
	case !s.LastWrite.Before(restored) || !now.Add(-s.Age).After(restored):
		return "may have served since the restore"
	}
	return ""
}

// LateProof is the verdict on an etcd that runs although its cluster was replaced.
type LateProof struct {
	Other *OtherCluster
	// Keep says why it keeps running. If it is empty, the agent stops it.
	Keep string
}

// JudgeLateProof returns nil unless this host has a confirmed proof, and its etcd runs. Every voter judges for itself,
// from the same facts. It stores with the proof whether etcd keeps running, and whether the proof has expired.
func JudgeLateProof(ctx context.Context, s settings.Settings, key *identity.Key) *LateProof {
	if _, err := os.Stat(s.HostList().ReplacedFile()); err != nil { // the usual case has to be cheap
		return nil
	}
	roster, err := s.HostList().Load()
	if err != nil {
		return nil
	}
	proof := s.HostList().KeptReplacement(roster)
	if proof == nil {
		return nil
	}
	hosts, members := []oldHost{{name: s.Host, runs: true}}, []string(nil)
	if own := loadStart(s); own != nil {
		hosts[0].start, members, s.Member.DataDir = &own.EtcdStart, own.Members, own.Datastore
	}
	here, err := s.Standing()
	if err != nil || !here.Running {
		return nil
	}
	observe := sync.OnceValue(func() etcd.Observation { return Observe(ctx, s.Refreshed().Etcd, roster) })
	serves := func() bool { return clusterServes(observe(), here) }
	if proof.Unconfirmed {
		if proof.IsExpired() { // the agent confirms it if it can
			return nil
		}
		if !isVouchedFor(s, roster, *proof, observe(), here) {
			noteVerdict(s, roster, *proof, proof.WithExpiry(serves()))
			return nil
		}
	}

	if !proof.KeptRunning || hosts[0].start.whyKeepRunning(proof.At, time.Now()) == "" { // otherwise no answer could change the verdict
		hosts = append(hosts, askOldHosts(ctx, s, key, roster, *proof, here.Cluster)...)
	}
	old := oldCluster{hosts: hosts, members: members, serves: serves, hasRejoined: isMadeAfter(s.Member.DataDir, proof.At)}
	keep, judged := old.judge(*proof, time.Now())
	if ctx.Err() != nil { // hosts seem silent after the end
		return nil
	}
	noteVerdict(s, roster, *proof, judged)
	return &LateProof{newerCluster(s, roster, judged), keep}
}

// oldCluster is what a running voter knows about its own cluster after a restore elsewhere.
type oldCluster struct {
	hosts   []oldHost
	members []string
	serves  func() bool
	// hasRejoined is true if this host's datastore is newer than the restore.
	hasRejoined bool
}

// judge says why this voter keeps running, or "" if it stops. It also returns the proof with that verdict.
func (c oldCluster) judge(proof identity.Replacement, now time.Time) (keep string, judged identity.Replacement) {
	keep = whyKeepRunning(c.hosts, c.members, proof.At, now)
	mayHaveSlept := keep != "" && !proof.KeptRunning && !c.hasRejoined
	switch {
	case proof.IsExpired(): // it can only refuse a start
		keep = cmp.Or(keep, "its cluster has kept its quorum since the notice came")
	case mayHaveSlept && !mayHaveQuorum(c.hosts, c.members) && !c.serves():
		keep = "" // a voter that wakes passes no start guard, so it has to stop before the next one wakes
	}

	judged = proof.WithExpiry(proof.IsExpired() || keep != "" && c.serves())
	judged.KeptRunning, judged.Unconfirmed = keep != "", false
	return keep, judged
}

// mayHaveQuorum reports whether enough voters run to elect a leader soon. members is empty if they are not known.
func mayHaveQuorum(hosts []oldHost, members []string) bool {
	running := len(slices.DeleteFunc(slices.Clone(hosts), func(h oldHost) bool { return !h.runs }))
	return running > max(1, len(members)/2)
}

// noteVerdict reads the proof again, because the owner may have withdrawn it meanwhile, or the agent may have stored another.
func noteVerdict(s settings.Settings, roster *identity.Roster, was, judged identity.Replacement) {
	state := func(r identity.Replacement) [3]bool { return [3]bool{r.Unconfirmed, r.KeptRunning, r.IsExpired()} }
	kept := s.HostList().KeptReplacement(roster)
	if kept != nil && reflect.DeepEqual(*kept, was) && state(was) != state(judged) {
		_ = s.HostList().KeepReplacement(judged) // the next verdict tries it again
	}
}

// askOldHosts asks all other hosts at once. That includes the standbys, because the votes may have moved while
// this host was off. cluster is the ID of the old cluster, or "" if that is not known.
func askOldHosts(ctx context.Context, s settings.Settings, key *identity.Key, roster *identity.Roster, proof identity.Replacement,
	cluster string,
) []oldHost {
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	restorer, _ := proof.Restorer(roster)
	others := slices.DeleteFunc(slices.Clone(roster.Hosts()), func(h identity.RosterHost) bool { return h.Name == s.Host })
	hosts := make([]oldHost, len(others))
	var asked sync.WaitGroup
	for i, h := range others {
		hosts[i].name = h.Name
		if h.Name != restorer.Name { // the restorer's etcd is the new cluster
			asked.Go(func() { hosts[i] = askOldHost(ctx, agents, h.Name, settings.PeerURL(roster, h.Name), cluster) })
		}
	}
	asked.Wait()
	return hosts
}

// oldHostTimeout is generous, because a slow host must not pass for one that is off.
const oldHostTimeout = 5 * time.Second

func askOldHost(ctx context.Context, agents *agent.Client, name, peerURL, cluster string) oldHost {
	ctx, cancel := rtt.WithTimeout(ctx, oldHostTimeout, rtt.Connect+2*rtt.Request)
	defer cancel()
	listens := Begin(func() (bool, error) { return AcceptsPeers(ctx, peerURL), nil })
	standing, err := agents.Standing(ctx, name)
	isInOtherCluster := cluster != "" && standing.Cluster != "" && standing.Cluster != cluster
	if isInOtherCluster || errors.As(err, new(*identity.WrongKeyError)) { // it has left the old cluster, and may vote in the new one
		return oldHost{name: name}
	}
	h := oldHost{name: name, silent: err != nil, runs: standing.Running}
	if !h.runs {
		h.runs, _ = listens()
	}
	if h.runs && agents.EtcdStart(ctx, name, &h.start) != nil {
		h.start = nil
	}
	return h
}

// AcceptsPeers reports whether an etcd's peer port accepts a connection.
func AcceptsPeers(ctx context.Context, peerURL string) bool {
	peer, err := url.Parse(peerURL)
	if err != nil {
		return false
	}
	conn, err := rtt.Dial(ctx, peer.Host)
	if err == nil {
		conn.Close()
	}
	return err == nil
}
