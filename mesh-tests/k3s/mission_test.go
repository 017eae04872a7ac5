package k3s_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/client-go/tools/clientcmd"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/service/forward"
	"suffrage/membership"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
	"suffrage/mesh-tests/record"
	"suffrage/mesh-tests/scripted"
)

var (
	laptops  = []string{"h1", "h2", "h3"}
	wired    = []string{"h4", "h5", "h6"}
	allHosts = slices.Concat(laptops, wired)
)

const (
	// laptopDelay is added at both ends, so two laptops are 300 ms apart.
	laptopDelay = 150 * time.Millisecond
	// A wired host has 4 GB. Beside a K3s server it has less than the default limit of 2 GiB available.
	wiredMemory, availableAsAgent, availableAsServer = 3800 << 20, 3000 << 20, 1700 << 20
	// dryRunRounds is how many rounds must have the plan, and leave it undone.
	dryRunRounds = 20
)

// TestMission is what Suffrage is for. Three K3s servers on laptops are 300 ms apart, and three wired K3s agents
// have 4 GB. The owner chooses the placement best, and never requests a swap. Dry-run plans and moves nothing.
// Active moves all three votes, and loses no write. All settings but times have their defaults.
func TestMission(t *testing.T) {
	part.In(part.GateMission)
	if ranBeside(t) {
		return
	}
	m := startMission(t)
	judgeWrites := m.written(t, allHosts...)
	stopWatching := m.watchMembers()

	m.command("host eligible " + strings.Join(allHosts, " "))
	m.command("mode dry-run --placement best --drain") // suffrage init turns drains on
	m.checkDryRun()

	m.command("mode active --placement best --yes")
	swaps := m.awaitSwaps()
	m.checkEnd()
	checkMemberChanges(t, stopWatching(), swaps)
	judgeWrites()
}

// mission is the fleet of TestMission.
type mission struct {
	*suffrage
	etcd *clientv3.Client
}

func startMission(t *testing.T) *mission {
	f := &fleet{k3s.Empty(t, k3s.Options{Env: k3s.Steady}), t}
	for _, name := range allHosts {
		f.AddAgent(f.Add(name))
		if slices.Contains(wired, name) {
			scriptHost(t, name, scripted.Host{MemoryTotal: wiredMemory, MemoryAvailable: availableAsAgent})
		} else {
			scriptHost(t, name, scripted.Host{Delay: laptopDelay})
		}
	}
	for _, h := range f.named(laptops) {
		f.Start(h)
		f.WaitVoting(h)
	}
	f.Configure(f.Host("h1"), "server: "+f.Host("h2").ServerURL()+"\n") // without cluster-init
	f.WaitAPI()
	kubeconfig := f.forwardAPI()
	s := runWith(f, func(settings section) { settings["kubernetes"].(section)["kubeconfig"] = kubeconfig })
	for _, name := range allHosts {
		f.Wait(name+" has a Node", func(ctx context.Context) error {
			_, err := f.Node(ctx, name)
			return err
		})
	}
	client, err := f.Etcd(f.Hosts...)
	must(t, err)
	t.Cleanup(func() { client.Close() })
	return &mission{s, client}
}

// forwardAPI returns a kubeconfig that reaches an API server also after the first servers have gone.
func (f *fleet) forwardAPI() (kubeconfig string) {
	var servers []string
	for _, h := range f.named(slices.Concat(wired, laptops)) {
		servers = append(servers, strings.TrimPrefix(h.ServerURL(), "https://"))
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(f.t, err)
	forwarder := &forward.Forward{Servers: func() []string { return servers }, Log: slog.New(slog.DiscardHandler)}
	ctx, stop := context.WithCancel(context.Background()) // it outlives Suffrage's processes
	ended := make(chan error, 1)
	go func() { ended <- forwarder.Run(ctx, listener) }()
	f.t.Cleanup(func() { stop(); must(f.t, <-ended) })

	var direct string
	f.Wait("a server has a kubeconfig", func(ctx context.Context) (err error) {
		direct, err = f.Kubeconfig(ctx)
		return err
	})
	cfg, err := clientcmd.LoadFromFile(direct)
	must(f.t, err)
	for _, cluster := range cfg.Clusters {
		cluster.Server = "https://" + listener.Addr().String()
	}
	kubeconfig = filepath.Join(f.t.TempDir(), "kubeconfig")
	must(f.t, clientcmd.WriteToFile(*cfg, kubeconfig))
	return kubeconfig
}

// command runs one of the owner's commands, which gets no second try.
func (m *mission) command(line string) {
	m.t.Helper()
	said, err := m.says(strings.Fields(line)...)
	if err != nil {
		m.t.Fatalf("suffrage %s: %v:\n%s", line, err, said)
	}
	m.t.Logf("suffrage %s:\n%s", line, said)
}

// checkDryRun waits for dryRunRounds rounds that plan the move to the wired hosts. It then checks that nothing
// has changed. It counts rounds and not time, because a controller that waits for the Lease runs no rounds.
func (m *mission) checkDryRun() {
	t, leader := m.t, m.leader()
	var last membership.Decision
	rounds := 0
	m.Wait("the controller plans the move in dry-run", func(ctx context.Context) error {
		d, err := m.decision(ctx)
		switch {
		case err != nil:
			return err
		case d.Mode != membership.DryRun || d.Operation != nil:
			t.Fatalf("the controller does not stay in dry-run:\n%s", d)
		case plansMove(d) && d.At.After(last.At):
			last = d
			rounds++
		}
		if rounds < dryRunRounds {
			return fmt.Errorf("%d of %d rounds had the plan; the last decision is %s", rounds, dryRunRounds, d)
		}
		return nil
	})
	t.Log(last)

	if all := m.operations(); len(all) > 0 {
		t.Errorf("dry-run began operations: %+v", all)
	}
	if now, err := m.members(t.Context()); err != nil || !slices.Equal(now.Voters, laptops) || len(now.Learners) > 0 {
		t.Errorf("after dry-run the voters are %v, and the learners %v (%v)", now.Voters, now.Learners, err)
	}
	if now := m.leader(); now != leader {
		t.Errorf("in dry-run etcd's leader moved from %s to %s", leader, now)
	}
	for _, name := range allHosts {
		if orders := m.orders(name); len(orders) > 0 {
			t.Errorf("in dry-run %s got orders:\n%s", name, strings.Join(orders, ""))
		}
	}
	m.checkRoles(laptops)
	if t.Failed() {
		t.FailNow()
	}
}

// plansMove reports whether a decision would start the first of three swaps to the wired hosts now.
func plansMove(d membership.Decision) bool {
	return d.Kind == membership.Planned && slices.Contains(laptops, d.Plan.Out) && slices.Contains(wired, d.Plan.In) &&
		d.Destination != nil && slices.Equal(d.Destination.Voters, wired) && len(d.Destination.Swaps) == len(laptops)
}

// awaitSwaps waits until the controller has moved each laptop's vote, and returns the swaps, oldest first.
// Any other operation, or one that is undone, fails the test.
func (m *mission) awaitSwaps() (swaps []membership.Operation) {
	for n := range laptops {
		var op membership.Operation
		polltest.Every(m.t, 3*time.Second, k3s.Long, fmt.Sprintf("swap %d ends", n+1), func() error {
			m.scriptServersMemory()
			if d, err := m.decision(m.t.Context()); err != nil {
				return err
			} else if d.Operation != nil { // this is cheaper than a command
				return errors.New(d.String())
			}
			all, err := m.listOperations()
			if err != nil {
				return err
			}
			if slices.Reverse(all); len(all) <= n || all[n].Open() {
				d, err := m.decision(m.t.Context())
				return errors.Join(errors.New(d.String()), err)
			}
			op = all[n]
			return nil
		})
		story, _ := m.says("operations", "show", op.ID)
		m.t.Log(story)
		if op.Outcome != membership.Completed || op.By != membership.ByController || !slices.Contains(laptops, op.Out) || !slices.Contains(wired, op.In) {
			m.t.Fatalf("%s by %s is %s; want a completed swap by the controller, from a laptop to a wired host", op.Title(), op.By, op.Outcome)
		}
		swaps = append(swaps, op)
	}
	return swaps
}

// scriptServersMemory takes the memory of a K3s server from each wired host that runs one.
func (m *mission) scriptServersMemory() {
	for _, h := range m.named(wired) {
		if h.Running() {
			scriptHost(m.t, h.Name, scripted.Host{MemoryTotal: wiredMemory, MemoryAvailable: availableAsServer})
		}
	}
}

// checkEnd checks that the wired hosts have taken over, and that the controller is content with them.
func (m *mission) checkEnd() {
	t := m.t
	m.Wait("the controller finds three fit voters, and nothing to do", func(ctx context.Context) error {
		d, err := m.decision(ctx)
		if err == nil && (d.Kind != membership.Steady || d.FitVoters != len(wired) || d.Destination != nil) {
			err = errors.New(d.String())
		}
		return err
	})
	if all := m.operations(); len(all) != len(laptops) {
		t.Errorf("there are %d operations, want %d: %+v", len(all), len(laptops), all)
	}
	if leader := m.leader(); !slices.Contains(wired, leader) {
		t.Errorf("etcd's leader is on %s, want one of %v", leader, wired)
	}
	m.checkRoles(wired)
	for _, h := range m.named(wired) {
		if err := serves(h, true); err != nil {
			t.Errorf("%s has no API server: %v", h.Name, err)
		}
	}
	for _, name := range allHosts { // otherwise the check of dry-run could not have seen an order
		if len(m.orders(name)) == 0 {
			t.Errorf("the log of %s's agent shows no order", name)
		}
	}
}

// checkRoles checks that the voters run K3s's server, and all other hosts its agent.
func (m *mission) checkRoles(voters []string) {
	m.t.Helper()
	for _, h := range m.Hosts {
		agent, err := h.Agent.State(m.t.Context())
		must(m.t, err)
		if votes := slices.Contains(voters, h.Name); h.Running() != votes || agent.Running == votes {
			m.t.Errorf("%s: votes %t, runs K3s's server %t, runs K3s's agent %t", h.Name, votes, h.Running(), agent.Running)
		}
	}
}

// checkMemberChanges checks that each swap added its new voter before it removed the old one, and that no other
// vote changed.
func checkMemberChanges(t *testing.T, seen []record.Members, swaps []membership.Operation) {
	t.Helper()
	want := [][]string{laptops}
	for _, op := range swaps {
		added := slices.Sorted(slices.Values(append([]string{op.In}, want[len(want)-1]...)))
		removed := slices.DeleteFunc(slices.Clone(added), func(name string) bool { return name == op.Out })
		want = append(want, added, removed)
	}
	var got [][]string
	for _, list := range seen {
		got = append(got, list.Voters)
		if len(list.Voters)+len(list.Learners) > len(laptops)+1 {
			t.Errorf("there was more than one extra member: voters %v, learners %v", list.Voters, list.Learners)
		}
	}
	got = slices.CompactFunc(got, slices.Equal)
	t.Logf("the voters were %v", got)
	if !slices.EqualFunc(got, want, slices.Equal) || !slices.Equal(got[len(got)-1], wired) {
		t.Errorf("the voters were %v, want %v, and %v at the end", got, want, wired)
	}
}

// watchMembers reads the member list five times a second. stop returns each list that differed from the one before.
func (m *mission) watchMembers() (stop func() []record.Members) {
	ctx, cancel := context.WithCancel(m.t.Context())
	var seen []record.Members
	var watching sync.WaitGroup
	watching.Go(func() {
		for poll.Sleep(ctx, 200*time.Millisecond) {
			if list, err := m.members(ctx); err == nil { // a server that stops does not answer
				seen = record.KeepMembers(seen, list)
			}
		}
	})
	m.t.Cleanup(watching.Wait)
	return func() []record.Members {
		cancel()
		watching.Wait()
		return seen
	}
}

// members returns the hosts of etcd's voters and learners, as a quorum has them.
func (m *mission) members(ctx context.Context) (list record.Members, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	answer, err := m.etcd.MemberList(ctx)
	if err != nil {
		return list, err
	}
	for _, member := range answer.Members {
		if name := m.hostAt(member.PeerURLs[0]); member.IsLearner {
			list.Learners = append(list.Learners, name)
		} else {
			list.Voters = append(list.Voters, name)
		}
	}
	slices.Sort(list.Voters)
	return list, nil
}

// hostAt returns the host at a peer URL, or the URL if it belongs to none.
func (m *mission) hostAt(peer string) string {
	for _, h := range m.Hosts {
		if u, err := url.Parse(peer); err == nil && u.Hostname() == h.Address.String() {
			return h.Name
		}
	}
	return peer
}

// leader returns the host of etcd's leader.
func (m *mission) leader() (name string) {
	m.t.Helper()
	m.Wait("etcd has a leader", func(ctx context.Context) error {
		for _, h := range m.Hosts {
			if !h.Running() {
				continue
			}
			if s, err := m.etcd.Status(ctx, h.ClientURL()); err == nil && s.Leader == s.Header.MemberId {
				name = h.Name
				return nil
			}
		}
		return errors.New("no server says that it leads")
	})
	return name
}

// decision returns the newest decision of the controller that leads.
func (m *mission) decision(ctx context.Context) (d membership.Decision, err error) {
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for _, h := range m.Hosts {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+controllerAddress(h)+"/decision", nil)
		must(m.t, err)
		answer, err := client.Do(request)
		if err != nil {
			continue
		}
		defer answer.Body.Close()
		if answer.StatusCode == http.StatusOK {
			err = json.NewDecoder(answer.Body).Decode(&d)
			return d, err
		}
	}
	return d, errors.New("no controller leads")
}

// orders returns the lines that a host's Suffrage agent has logged for its orders.
func (m *mission) orders(name string) (lines []string) {
	m.t.Helper()
	log, err := os.ReadFile(filepath.Join(m.files.Dir, name, "agent.log"))
	must(m.t, err)
	for line := range strings.Lines(string(log)) {
		if strings.Contains(line, " msg=order ") {
			lines = append(lines, line)
		}
	}
	return lines
}
