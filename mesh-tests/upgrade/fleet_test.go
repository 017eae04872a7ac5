package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.yaml.in/yaml/v3"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/demo"
	"suffrage/membership"
	"suffrage/mesh-tests/lab"
)

func TestMain(m *testing.M) { os.Exit(lab.Main(m)) }

// far is a deadline beyond what a busy machine takes for anything here.
const far = 4 * time.Minute

// fleet is one that began with the released program.
type fleet struct {
	*lab.Fleet
	t        *testing.T
	old, new string
}

// A fleet of the released version moves to this one host by host, while clients write, and
// back again. What either version stores, the other one reads.
func TestFleetMovesToThisVersionAndBack(t *testing.T) {
	lab.Need(t)
	t.Setenv("HTTPS_PROXY", "") // the released program asks a proxy for its own hosts
	f := begin(t)
	f.pin("h1", "h2")
	f.well()
	f.swap("h3", "h4")
	f.pin("h4")
	f.owner("snapshot", "save")
	f.owner("pause", "--reason", "upgrade", "--by", "anna")
	f.asksForFive()
	for i := range 500 {
		_, err := f.Client.Put(t.Context(), fmt.Sprintf("/registry/%d", i), strings.Repeat(fmt.Sprint(i), 100))
		f.do(err)
	}
	if *storeFile != "" {
		f.store(*storeFile)
		return
	}

	judge := f.watch()
	kept, said := f.kept(), f.answers(f.old, stored)
	f.move(f.new)
	f.holds(kept)
	f.compare(said, f.answers(f.new, stored))
	f.readsRecords()
	f.triesDryRun()

	// This version changes what the released one has to read afterwards.
	f.owner("target", "3")
	f.owner("resume")
	f.owner("host", "unpin", "h4", "--by", "anna")
	f.swap("h4", "h3")
	f.pin("h3")
	f.compareStored(f.answers(f.old, stored), f.answers(f.new, stored))
	f.owner("pause", "--reason", "downgrade", "--by", "anna") // otherwise the controller may move the leader
	kept, said = f.kept(), f.answers(f.new, stored)
	f.move(f.old)
	f.holds(kept)
	f.compare(f.answers(f.old, stored), said)
	if v := f.versions(); v["suffrage"].Since.IsZero() || v["etcd"].Since.IsZero() || v["linux"].Version == "" {
		f.t.Errorf("of hosts with the released version: %+v", v)
	}
	judge()
}

// begin starts three voters and a standby with the released program, with keys and
// settings that it made.
func begin(t *testing.T) *fleet {
	t.Helper()
	f := &fleet{t: t}
	f.old, f.new = programs(t)
	dir, err := os.MkdirTemp("", "") // a short path, for its sockets
	f.do(err)
	f.Fleet, err = lab.NewFleet(t.Context(), lab.Plan{
		Program: f.old, Dir: dir, Hosts: 4, Voters: 3, Controllers: []string{"h1", "h2"}, Endpoints: true, Written: f.setUp,
	})
	f.do(err)
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			to, err := os.MkdirTemp(lab.Kept(), "suffrage-upgrade-*")
			if err == nil {
				err = exec.Command("sh", "-c", `cd "$1" && cp --parents */*.log "$2"`, "sh", dir, to).Run()
			}
			t.Logf("the logs of the hosts: %s, %v", to, err)
		}
	})
	return f
}

// setUp is docs/6-other/by-hand.md, typed with the released program. Its settings
// files have every key that it knows.
func (f *fleet) setUp(d *demo.Fleet) error {
	run := func(input string, args ...string) string {
		cmd := exec.Command(f.old, args...)
		cmd.Stdin = strings.NewReader(input)
		out, err := cmd.Output()
		if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
			err = fmt.Errorf("%w: %s", err, exit.Stderr)
		}
		f.do(err)
		return string(out)
	}
	write := func(file, text string) { f.do(os.WriteFile(file, []byte(text), 0o644)) }
	authority := filepath.Join(d.Dir, "authority")
	f.do(os.Mkdir(authority, 0o700))
	roster := "hosts:\n"
	for _, h := range d.Hosts {
		f.do(os.Remove(h.Path(demo.KeyFile)))
		roster += run("", "identity", "init", "--dir", h.Dir, "--host", h.Name, "--address", h.Mesh.String())
	}
	write(filepath.Join(authority, demo.RosterFile), roster)
	run("", "identity", "ca", "init", "--dir", authority)
	ca, err := os.ReadFile(filepath.Join(authority, demo.CAFile))
	f.do(err)
	for _, h := range d.Hosts {
		write(h.Path(demo.RosterFile), roster)
		write(h.Path(demo.CAFile), string(ca))
		write(h.Path(demo.CertFile), run(run("", "identity", "request", "--dir", h.Dir), "identity", "sign", "--dir", authority, "-"))
		var settings, own map[string]any
		f.do(yaml.Unmarshal([]byte(run("", "config", "example")), &settings))
		text, err := os.ReadFile(h.Path(demo.ConfigFile))
		f.do(err)
		f.do(yaml.Unmarshal(text, &own))
		merge(settings, own)
		text, err = yaml.Marshal(settings)
		f.do(err)
		write(h.Path(demo.ConfigFile), string(text))
	}
	return nil
}

// merge puts what is in from into settings, section by section.
func merge(settings, from map[string]any) {
	for key, value := range from {
		section, ok := value.(map[string]any)
		if into, is := settings[key].(map[string]any); ok && is {
			merge(into, section)
		} else {
			settings[key] = value
		}
	}
}

// do ends the test where something could not be done.
func (f *fleet) do(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// wait tries something until it succeeds.
func (f *fleet) wait(what string, try func() error) {
	f.t.Helper()
	polltest.Every(f.t, 200*time.Millisecond, far, what, try)
	f.t.Logf("%s  %s", time.Now().Format("15:04:05"), what)
}

// well waits until all hosts answer and are measured, as the owner does after each host.
func (f *fleet) well() (s lab.Status) {
	f.t.Helper()
	f.wait("all hosts are well, and one controller waits while another leads", func() (err error) {
		if s, err = f.Node("h1").Status(f.t.Context()); err != nil {
			return err
		}
		candidates, err := f.Client.Get(f.t.Context(), election, clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil {
			return err
		}
		if !s.Answering("h1", "h2", "h3", "h4") || s.Leader == "" || s.Controller == nil || candidates.Count != 2 {
			return fmt.Errorf("%d controllers, etcd's leader %q: %s", candidates.Count, s.Leader, s.Decision)
		}
		return nil
	})
	return s
}

// owner types a command on h1 until it succeeds.
func (f *fleet) owner(args ...string) {
	f.t.Helper()
	f.wait(strings.Join(args, " "), func() error {
		_, err := f.Node("h1").Suffrage(f.t.Context(), args...)
		return err
	})
}

// pin keeps the votes of hosts where they are. A released program has only real probes, so a busy machine can make
// any voter unfit. The controller would then give that vote to the only standby.
func (f *fleet) pin(hosts ...string) {
	f.t.Helper()
	for _, host := range hosts {
		f.owner("host", "pin", host, "--reason", "the server in the rack", "--by", "anna")
	}
}

// swap requests a swap until it is done. A released program has only real probes, so on a busy machine the
// newcomer may be slow, and the swap is undone. It gets three attempts. A refusal starts none.
func (f *fleet) swap(out, in string) {
	f.t.Helper()
	const attempts = 3
	failed := 0
	f.wait(fmt.Sprintf("%s has the vote of %s", in, out), func() error {
		said, asked := f.Node("h1").Suffrage(f.t.Context(), "swap", out, in, "--yes", "--by", "anna")
		if asked != nil {
			_, _ = f.Node("h1").Suffrage(f.t.Context(), "clear-quarantine", in) // there may be none
		}
		ops, err := f.Operations(f.t.Context())
		if err != nil {
			return err
		}
		ops = slices.DeleteFunc(ops, func(op membership.Operation) bool {
			return op.Out != out || op.In != in || op.Open() || op.Outcome == membership.Completed
		})
		for failed < len(ops) {
			failed++
			op := ops[len(ops)-failed] // the newest is first
			if failed == attempts {
				f.t.Fatalf("attempt %d: %s is %s: %s", failed, op.Title(), op.Outcome, op.TurnedBack)
			}
			f.t.Logf("DISTURBED: attempt %d: %s is %s: %s", failed, op.Title(), op.Outcome, op.TurnedBack)
		}
		s, err := f.Node("h1").Status(f.t.Context())
		if err == nil && (!slices.Contains(s.Voters(), in) || slices.Contains(s.Voters(), out) || s.Decision.Operation != nil) {
			err = fmt.Errorf("%v vote: %v\n%s", s.Voters(), asked, said)
		}
		return err
	})
	// Its record gets the last figure a window later.
	f.wait("the operation is recorded", func() error {
		ops, err := f.Operations(f.t.Context())
		if err == nil && ops[0].WorstAfter == nil {
			err = errors.New("its effect is not measured")
		}
		return err
	})
}

// asksForFive leaves a request that waits: there are not enough hosts for it.
func (f *fleet) asksForFive() {
	f.t.Helper()
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	asked := make(chan error, 1)
	go func() {
		_, err := f.Node("h1").Suffrage(ctx, "target", "5", "--yes", "--by", "anna", "--reason", "two racks")
		asked <- err
	}()
	f.wait("five voters are asked for", func() error {
		select {
		case err := <-asked:
			f.t.Fatalf("target 5 ended: %v", err)
		default:
		}
		var shown struct{ Request *membership.Request }
		out, err := f.Node("h1").Suffrage(f.t.Context(), "target", "-o", "json")
		if err == nil {
			err = json.Unmarshal([]byte(out), &shown)
		}
		if err == nil && shown.Request == nil {
			err = errors.New(out)
		}
		return err
	})
}

// move installs a program host by host, as docs/4-operate/upgrade.md has it: standbys first, the voter
// that leads last.
func (f *fleet) move(program string) {
	f.t.Helper()
	s := f.well()
	var order []string
	for _, n := range f.Nodes {
		if n.Name != s.Leader {
			order = append(order, n.Name)
		}
	}
	slices.SortStableFunc(order, func(a, b string) int {
		return strings.Compare(fmt.Sprint(slices.Contains(s.Voters(), a)), fmt.Sprint(slices.Contains(s.Voters(), b)))
	})
	leader := s.Leader // a busy machine can cause an election
	for _, host := range append(order, leader) {
		n := f.Node(host)
		if host == leader {
			f.handOver(host)
		}
		f.install(n, program, running(n, "agent", "controller", "member")...)
		leader = f.well().Leader
		if n.Fenced() == slices.Contains(s.Voters(), host) {
			f.t.Errorf("%s: fenced: %t", host, n.Fenced())
		}
	}
}

// running returns those of the services that run on a host.
func running(n *lab.Node, services ...string) []string {
	return slices.DeleteFunc(services, func(service string) bool {
		pid, _ := n.Process(service)
		return pid == 0
	})
}

// handOver moves the leadership of etcd away from a host, and waits until every datastore endpoint sends writes
// to the new leader: what is under way at a member that ends may have no answer.
func (f *fleet) handOver(from string) {
	f.t.Helper()
	list, err := f.Client.MemberList(f.t.Context())
	f.do(err)
	next := list.Members[slices.IndexFunc(list.Members, func(m *etcdserverpb.Member) bool { return m.Name != from })]
	member, err := f.Only(from)
	f.do(err)
	defer member.Close()
	f.wait("writes go to another leader than "+from, func() error {
		raft, err := member.Status(f.t.Context(), member.Endpoints()[0])
		if err != nil {
			return err
		}
		if raft.Leader == raft.Header.MemberId {
			_, err := member.MoveLeader(f.t.Context(), next.ID)
			return errors.Join(errors.New("it still leads"), err)
		}
		var s struct {
			Hosts []struct{ Endpoint fitness.EndpointFacts }
		}
		out, err := f.Node("h1").Suffrage(f.t.Context(), "status", "-o", "json")
		if err == nil {
			err = json.Unmarshal([]byte(out), &s)
		}
		for _, h := range s.Hosts {
			if h.Endpoint.Writes != fmt.Sprintf("%x", raft.Leader) {
				err = fmt.Errorf("an endpoint leads to %+v", h.Endpoint)
			}
		}
		return err
	})
}

// changing begins the keys that change by themselves: who leads, the last decision, the Raft index, the
// spells, the hashes of the datastore, and the silences with each host's last version.
var changing = regexp.MustCompile(`^/suffrage/(controller|removal|lease|decision|data|raft-index|spells|silence)\b`)

// kept is what is stored in etcd, by key.
func (f *fleet) kept() map[string]string {
	f.t.Helper()
	out := map[string]string{}
	for _, prefix := range []string{"/suffrage/", "/registry/"} {
		g, err := f.Client.Get(f.t.Context(), prefix, clientv3.WithPrefix())
		f.do(err)
		for _, kv := range g.Kvs {
			out[string(kv.Key)] = string(kv.Value)
		}
	}
	maps.DeleteFunc(out, func(key, _ string) bool { return changing.MatchString(key) })
	return out
}

func (f *fleet) holds(kept map[string]string) {
	f.t.Helper()
	now := f.kept()
	for _, key := range slices.Sorted(maps.Keys(kept)) {
		if now[key] != kept[key] {
			f.t.Errorf("%s was %q, and is %q", key, kept[key], now[key])
		}
	}
	f.t.Logf("%d keys of etcd compared", len(kept))
}
