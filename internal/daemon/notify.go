package daemon

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/machine"
	"suffrage/internal/rules/event"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/notify"
	"suffrage/internal/show/view"
	"suffrage/membership/control"
	"suffrage/membership/host"
)

// newNotifier returns a notifier that keeps its file in dir. Agents run it. In a fleet without agents the controllers
// do, and key is nil.
func newNotifier(s settings.Settings, key *identity.Key, dir string, log *slog.Logger) *notify.Notifier {
	return notify.New(notify.Options{Host: s.Host, Dir: s.Dir, Kept: machine.InheritFiles(s).Kept, File: filepath.Join(dir, "notified.json"),
		Step: notify.StepFor(s.Policy().Window()), Fleet: newNotifyFleet(s, key), Log: log})
}

// reopenAfter is how long a notifier keeps a client. A new one has the current settings and certificates.
const reopenAfter = 5 * time.Minute

// notifyFleet is notify.Fleet.
type notifyFleet struct {
	settings settings.Settings
	agents   *agent.Client // nil without agents
	roster   atomic.Pointer[identity.Roster]

	client    *fleet.Client // nil while it rests
	gatherer  *control.Gatherer
	stopWatch func() // of the gatherer
	opened    time.Time
}

func newNotifyFleet(s settings.Settings, key *identity.Key) *notifyFleet {
	n := &notifyFleet{settings: s}
	if key != nil {
		n.agents = agent.NewClient(key, n.roster.Load)
		n.agents.PingRarely(notify.StepFor(s.Policy().Window()).Round())
	}
	return n
}

func (n *notifyFleet) Peers(ctx context.Context) (answers map[string]notify.Status, alone bool) {
	if n.agents == nil {
		return nil, false
	}
	if roster, err := n.settings.HostList().Load(); err == nil { // the agent logs a bad one
		n.roster.Store(roster)
	}
	ctx, cancel := n.settings.WithHostTimeout(ctx)
	defer cancel()
	answers = map[string]notify.Status{}
	var mu sync.Mutex
	var asked sync.WaitGroup
	var refused atomic.Bool // a host without its agent still shows that the network works
	for _, h := range n.roster.Load().Hosts() {
		if h.Name == n.settings.Host {
			continue
		}
		asked.Go(func() {
			var status notify.Status
			if err := n.agents.Notify(ctx, h.Name, &status); errors.Is(err, syscall.ECONNREFUSED) {
				refused.Store(true)
			} else if err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[h.Name] = status
			}
		})
	}
	asked.Wait()
	return answers, len(answers) == 0 && !refused.Load() && n.roster.Load().Len() > 1
}

func (n *notifyFleet) Look(ctx context.Context) event.Findings {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	founding := awaitsFirstVoters(n.settings) // etcd may start while the read waits for its timeout
	l, err := n.state(ctx)
	if err != nil {
		n.Rest()
		return event.Unreadable(err.Error())
	}
	if l.Inputs.View.Unanswered && founding {
		return event.Findings{}
	}
	r := event.Round{Inputs: l.Inputs, Decision: l.Decision, Rollout: l.Rollout, Repaired: l.Repaired, NoController: l.LacksController()}
	if e := n.client.Settings.Etcd; e.Cert != "" {
		r.EtcdctlFlags = []string{"--cacert", e.CA, "--cert", e.Cert, "--key", e.Key}
	}
	if o := l.OtherCluster; o != nil {
		r.OtherCluster = &event.Notice{Text: advice.From(o.Text), Next: o.Advice}
	}
	if b := n.client.Bundle(ctx, l); b != nil {
		r.BackupSent = &b.Sent
	}
	r.FormerServers, err = n.readFormerServers(ctx, l, r)
	findings := r.Findings()
	findings.Incomplete = err != nil // the sender may be a former server itself, which cannot read pods
	return findings
}

// readFormerServers reads their pods only while the last swap is news, because that is expensive.
func (n *notifyFleet) readFormerServers(ctx context.Context, l fleet.State, r event.Round) (*event.FormerServers, error) {
	if r.LastVoteTaken() == "" {
		return nil, nil
	}
	former, err := n.client.FormerServers(ctx, l)
	if len(former) == 0 {
		return nil, err
	}
	return &event.FormerServers{Pods: former.PodLines(), Losses: fleet.DrainLosses, Commands: former.Commands()}, nil
}

// awaitsFirstVoters reports whether this host's member waits for its first start. It does so until all first voters
// have joined and made their datastores. After a restore a first voter can be a standby, or have a datastore of
// another origin.
func awaitsFirstVoters(s settings.Settings) bool {
	list, err := s.HostList().LoadList()
	if err != nil || !s.Distro().OwnMember || !slices.Contains(list.First, s.Host) {
		return false
	}
	if started, err := host.Started(s.Data); started || err != nil {
		return false
	}
	here, err := s.Standing()
	if err != nil || len(here.Aside) > 0 {
		return false
	}
	if here.Datastore {
		return here.Record != nil && here.Record.By == host.ByCreate
	}
	return list.Founding() || here.Fence == ""
}

func (n *notifyFleet) state(ctx context.Context) (_ fleet.State, err error) {
	previous := n.gatherer
	if time.Since(n.opened) > reopenAfter {
		n.Rest()
	}
	if n.client == nil {
		if n.client, err = fleet.OpenOrDelegate(n.settings.Path, nil); err != nil {
			return fleet.State{}, err
		}
		n.opened = time.Now()
		started := n.client.Settings
		n.client.Limits = func() control.LimitHistory {
			if s, err := settings.Read(started.Path); err == nil { // the agent reports a bad file
				return s.LimitHistory(time.Now())
			}
			return started.LimitHistory(time.Now())
		}
		if n.roster.Load() != nil { // Peers keeps it current, or a host that has just joined would look unknown
			n.client.Roster = n.roster.Load
		}
	}
	if n.client.Delegates() {
		return n.client.State(ctx)
	}
	if n.gatherer == nil {
		n.gatherer, n.stopWatch = n.client.NewWatchingGatherer()
		if n.agents != nil && n.roster.Load() != nil { // Peers has a connection to each agent already
			n.gatherer.Agents = n.agents
		}
		if previous != nil {
			n.gatherer.TakeOver(previous)
		}
	}
	return n.client.StateFrom(ctx, n.gatherer)
}

func (n *notifyFleet) Rest() {
	if n.gatherer != nil {
		n.stopWatch()
	}
	if n.client != nil {
		_ = n.client.Close() // it has only read
	}
	n.client, n.gatherer = nil, nil
}

// SendTestNotification sends a message to each URL of this host, and finds the other hosts that have it.
func SendTestNotification(ctx context.Context, path string, progress fleet.Progress) ([]view.NotifyResult, error) {
	s, err := settings.Load(path)
	var key *identity.Key
	if err == nil && !s.Agentless() {
		s, key, _, err = settings.LoadHost(path)
	}
	if err != nil {
		return nil, err
	}
	urls, err := machine.InheritFiles(s).URLs()
	if err != nil {
		return nil, config.Invalid(err)
	}
	if len(urls) == 0 {
		return nil, config.Invalid(advice.Errorf("%s has no URL for notifications (docs/4-operate/notify.md). To set one:\n  %s",
			s.Host, advice.Sudo("suffrage config set --local notify -")))
	}
	defer progress.IfSlow("Waiting for the services (timeout 30s)")()
	results := make([]view.NotifyResult, len(urls))
	var sent sync.WaitGroup
	for i, u := range urls {
		service := notify.NewService(u)
		results[i] = view.NotifyResult{URL: i + 1, Service: service.Name()}
		sent.Go(func() {
			if err := service.Send(ctx, notify.TestMessage(s.Host)); err != nil {
				results[i].Error = err.Error()
			}
		})
	}
	sent.Wait()
	if key == nil {
		return results, ctx.Err()
	}
	hosts := newNotifyFleet(s, key)
	defer hosts.agents.Close()
	answers, _ := hosts.Peers(ctx)
	for i, u := range urls {
		id := notify.Fingerprint(u)
		results[i].Hosts = []string{s.Host}
		for _, name := range slices.Sorted(maps.Keys(answers)) {
			if _, has := answers[name][id]; has {
				results[i].Hosts = append(results[i].Hosts, name)
			}
		}
	}
	return results, ctx.Err()
}
