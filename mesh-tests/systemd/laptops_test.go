package systemd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/membership"
	"suffrage/mesh-tests/pages"
	"suffrage/mesh-tests/part"
	"suffrage/mesh-tests/scripted"
)

// TestPodsLaptops has three slow laptops give their votes to three wired hosts, with the documented commands.
// Only three times differ from the defaults, and with SUFFRAGE_DEFAULT_TIMES=1 nothing does. Then the owner types
// what status advises, and switches the laptops off for good. The stand-in for K3s shows all of this but the pods.
func TestPodsLaptops(t *testing.T) {
	part.In(part.HostsLaptops, part.RealK3sLaptops)
	if ranAlone(t) {
		return
	}
	if lab.script != nil { // with a real K3s, make k3s-test leaves the probes real
		script(t, func(s *scripted.Script) { s.Measured = []fitness.Signal{fitness.Memory} })
		scriptDelay(t, 160*time.Millisecond, "l1", "l2", "l3")
	}
	f := bootLaptopFleet(t)
	l1 := f.laptops[0]
	for _, p := range f.laptops {
		f.addSuffrage(p)
	}
	for i, p := range f.laptops { // two laptops are 310 to 330 ms apart
		p.d.delay(time.Duration(75+5*i) * time.Millisecond)
	}
	f.formFleet()
	countMessages := f.listenForMessages()
	l1.sh(inSuffrage + "suffrage snapshot key --new >backup.key")
	h1 := f.hosts["h1"]
	h1.receive(l1.d.inside(l1.dir()+"/backup.key"), "backup.key")
	f.shortenTimes()

	client := f.etcdClient()
	acknowledged, stopWrites := numberedWrites(t, client)
	var podsBefore map[string]podState
	if f.runsPods() {
		f.awaitPods()
		podsBefore = f.pods()
	}
	term := f.raftTerm(client)
	planned, began := f.allowMoves()
	swaps := f.awaitThreeSwaps()
	if first := swaps[0]; first.Out != planned.Out || first.In != planned.In {
		t.Errorf("dry-run planned to give the vote of %s to %s, and the first operation was: %s", planned.Out, planned.In, first.Title())
	}
	moved := time.Now()
	t.Logf("all votes had moved %s after mode active", moved.Sub(began).Round(time.Second))
	if moves := f.raftTerm(client) - term; moves != 1 {
		t.Errorf("etcd's leader changed %d times, want once", moves)
	}
	f.awaitWiredCA()
	t.Log(h1.run("suffrage", "status"))
	if f.runsPods() {
		f.checkPods(podsBefore, planned, swaps)
		f.checkNetworkPolicies()
		f.logWrites(began, swaps[0].Begun, moved)
		f.freeLaptops()
		if countMessages("kubectl drain l1 l2 l3") == 0 {
			t.Error("no message has said how to free the laptops")
		}
	}

	stopWrites()
	for _, p := range f.laptops {
		p.d.switchOff()
	}
	hasWrites(t, h1.k3sEtcd(), acknowledged.Load())
	h4 := f.bootWired("h4", mesh+"14", h1.address)
	h4.enter(hint(t, h1.enter("sudo suffrage host invite"), joinLine))
	hint(t, h1.enter("sudo suffrage status"), `h4\s+standby`)
	h4.checkRenewal()
	holder := strings.TrimPrefix(hint(t, h1.enter("sudo suffrage snapshot backup"), `sent it to h\d`), "sent it to ")
	bundle := hint(t, h1.enter("sudo suffrage snapshot list"), `\S+_h1_\d+\.age`)
	h1.enter("sudo suffrage snapshot verify --key /root/backup.key " + holder + ":" + bundle)
	before := countMessages(messageStart)
	if h1.enter("sudo suffrage notify test"); countMessages(messageStart) == before {
		t.Error("the test message of h1 did not arrive")
	}
	if f.runsPods() {
		delete(f.hosts, h4.name) // its pods have only just started
		f.checkDNS(began)
	}
}

// addSuffrage follows docs/2-install/docker.md on one laptop, and waits until its K3s serves again.
func (f *laptopFleet) addSuffrage(p project) {
	f.t.Helper()
	pages.Compare(f.t, dockerPage, containerSetup, p.addSuffrage())
	f.await(p.name+" serves again", func() error {
		_, err := f.kubectlAt(p.address, "", "get", "--raw=/readyz")
		return err
	})
}

// formFleet runs init on l1, and then all five joins at once. No command gets a second try.
func (f *laptopFleet) formFleet() {
	t, l1 := f.t, f.laptops[0]
	began, joinCommand := time.Now(), regexp.MustCompile(`suffrage join \S+ \S+`)
	said := l1.typeAsShown(inSuffrage + "suffrage init")
	t.Logf("init took %s:\n%s", time.Since(began).Round(time.Second), said)
	lines := joinCommand.FindAllString(said, -1)
	if len(lines) != 2 {
		t.Fatalf("init printed the lines %q for two other servers", lines)
	}
	joins := []func() (string, error){}
	for i, p := range f.laptops[1:] {
		joins = append(joins, func() (string, error) { return p.try(inSuffrage + lines[i]) })
	}
	for _, name := range f.names {
		line := joinCommand.FindString(l1.typeAsShown(inSuffrage + "suffrage host invite"))
		joins = append(joins, func() (string, error) { return f.hosts[name].try(strings.Fields(line)...) })
	}
	began, failures := time.Now(), make(chan error)
	for _, join := range joins {
		go func() {
			_, err := join()
			failures <- err
		}()
	}
	var err error
	for range joins {
		err = errors.Join(err, <-failures)
	}
	l1.d.must(err)
	t.Logf("the joins took %s", time.Since(began).Round(time.Second))
	if !f.runsPods() { // K3s's agent would not start with this key before Suffrage filters it
		for _, m := range f.hosts {
			m.put(k3sConfig, m.run("cat", k3sConfig)+standInHasNoKubelet)
		}
	}
}

// awaitDryRunPlan chooses the placement best, and returns what dry-run then plans.
func (f *laptopFleet) awaitDryRunPlan() membership.Plan {
	l1 := f.laptops[0]
	l1.sh(inSuffrage + "suffrage mode dry-run --placement best")
	var decision membership.Decision
	polltest.Every(f.t, 10*time.Second, 30*time.Minute, "dry-run has a plan", func() error {
		out, err := l1.try(inSuffrage + "suffrage plan -o json")
		decision = membership.Decision{}
		if json.Unmarshal([]byte(out), &decision) != nil || decision.Plan == nil || len(decision.Refusals) > 0 {
			return errors.Join(errors.New(out), err)
		}
		return nil
	})
	f.t.Log(l1.sh(inSuffrage + "suffrage plan"))
	if goal := decision.Plan.Goal; goal == nil || !slices.Equal(slices.Sorted(slices.Values(goal.Voters)), f.names) {
		f.t.Errorf("dry-run plans for %+v, want the voters %v", goal, f.names)
	}
	return *decision.Plan
}

// allowMoves types the last two commands of docs/2-install/docker.md, which mark the hosts and switch to mode active.
// It returns what dry-run has planned in between, and when the mode became active.
func (f *laptopFleet) allowMoves() (planned membership.Plan, began time.Time) {
	f.laptops[0].sh(inSuffrage + "suffrage config set controller.separate_machines true") // the wired hosts are containers too
	for _, c := range pages.Of(f.t, "TestPodsLaptops", dockerPage) {
		if strings.Contains(c.Text, "mode active") {
			planned, began = f.awaitDryRunPlan(), time.Now()
		}
		f.t.Log(f.laptops[0].typeAsShown(c.Text))
	}
	return planned, began
}

// shortenTimes shortens the window, the cooldown, and the wait for a disruption budget.
func (f *laptopFleet) shortenTimes() {
	if os.Getenv("SUFFRAGE_DEFAULT_TIMES") != "" {
		return
	}
	command := "suffrage config set --local agent.period 200ms controller.stall_time 1m"
	if f.runsPods() { // six K3s leave little processor time, and a server needs minutes to start
		command = "suffrage config set --local agent.period 600ms controller.stall_time 3m kubernetes.drain_timeout 45s"
	}
	for _, p := range f.laptops {
		p.sh(inSuffrage + command)
	}
	for _, m := range f.hosts {
		m.run(strings.Fields(command)...)
	}
}

// listenForMessages sets a webhook on l1 alone. It listens on the lab's own bridge, and returns a function that counts
// the messages with some words.
func (f *laptopFleet) listenForMessages() (count func(words string) int) {
	l1 := f.laptops[0]
	var mu sync.Mutex
	var received strings.Builder
	listener, err := net.Listen("tcp", mesh+"1:0")
	l1.d.must(err)
	server := &http.Server{ReadHeaderTimeout: lasting, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintf(&received, "%s%s\n", messageStart, body)
	})}
	go server.Serve(listener)
	f.t.Cleanup(func() { server.Close() })
	l1.sh("echo generic+http://" + listener.Addr().String() + "/hook | docker compose exec -T suffrage suffrage config set --local notify -")
	return func(words string) int {
		mu.Lock()
		defer mu.Unlock()
		return strings.Count(received.String(), words)
	}
}

// messageStart stands before each message, so counting it counts them all.
const messageStart = "MESSAGE: "

// awaitThreeSwaps waits until the controller has moved each laptop's vote, and returns the swaps, oldest first.
// Any other operation, or one that is undone, fails the test.
func (f *laptopFleet) awaitThreeSwaps() (swaps []membership.Operation) {
	t := f.t
	for len(swaps) < len(f.laptops) {
		var op membership.Operation
		reader := f.hosts["h1"]
		polltest.Every(t, 10*time.Second, 30*time.Minute, "a swap ends", func() error {
			all, err := f.listOperations()
			if err != nil {
				return err
			}
			if len(all) == len(swaps) || all[len(all)-len(swaps)-1].Open() {
				plan, err := reader.try("suffrage", "plan")
				return errors.Join(errors.New(plan), err)
			}
			op = all[len(all)-len(swaps)-1]
			return nil
		})
		story, _ := f.laptops[0].try(inSuffrage + "suffrage operations show " + op.ID)
		t.Log(story)
		if op.Outcome != membership.Completed || op.By != membership.ByController || !slices.Contains(f.names, op.In) || slices.Contains(f.names, op.Out) {
			t.Fatalf("%s by %s has the outcome %s", op.Title(), op.By, op.Outcome)
		}
		swaps = append(swaps, op)
	}
	return swaps
}

// listOperations lists all operations, the newest first. A former server can read them too.
func (f *laptopFleet) listOperations() (all []membership.Operation, err error) {
	out, err := f.laptops[0].try(inSuffrage + "suffrage operations list -o json")
	if err != nil {
		return nil, err
	}
	return all, json.Unmarshal([]byte(out), &all)
}

// raftTerm returns a number that grows by one with each new leader.
func (f *laptopFleet) raftTerm(client *clientv3.Client) (term uint64) {
	f.await("etcd answers", func() error {
		ctx, cancel := context.WithTimeout(f.t.Context(), lasting)
		defer cancel()
		got, err := client.Get(ctx, "/")
		if err == nil {
			term = got.Header.RaftTerm
		}
		return err
	})
	return term
}

// awaitWiredCA waits until no laptop has the CA or one of its copies.
func (f *laptopFleet) awaitWiredCA() {
	f.await("the CA is on the wired hosts", func() error {
		out, err := f.hosts["h1"].try("suffrage", "status", "-o", "json")
		var status struct {
			Authority struct {
				Host   string
				Copies []string
			}
		}
		if err := errors.Join(err, json.Unmarshal([]byte(out), &status)); err != nil {
			return err
		}
		holders := append(status.Authority.Copies, status.Authority.Host)
		if slices.Sort(holders); !slices.Equal(holders, f.names) {
			return fmt.Errorf("it is on %v", holders)
		}
		return nil
	})
}
