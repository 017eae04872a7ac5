package membership

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// beyondTheModel has the codes for which the fleet of the scripts can take no advised step, and why.
var beyondTheModel = map[Code]string{
	ProbeFailing:      "the owner has to find the cause in a log",
	NotAVoter:         "the request names the wrong host; the step only shows who votes",
	ExternalEtcd:      "it is permanent: somebody else changes the members",
	OlderVersion:      "the owner has to choose another version",
	ManyClusters:      "the owner has to judge which cluster has the right data",
	IdentityMismatch:  "the owner has to find out which host is the copy",
	VoterUnhealthy:    "the owner has to find the cause in etcd's log",
	OrderFailing:      "the owner has to find the cause in the agent's log",
	NoRemovalActor:    "the owner has to choose a server, and edit K3s's settings there",
	DatastorePresent:  "the command that moves the datastore aside comes from the host's own check",
	MembershipUnknown: "the owner has to find out why a read fails",
	NodeDeleted:       "nobody can withdraw a deletion, and K3s removes the member",
	OperationOpen:     "it ends with the operation, which only package memtest runs to its end",
}

// Each refusal of the scripts is lifted by each of its steps that the model can take. The steps come from the
// refusal alone: its commands, and the words that the table actions knows.
func TestAdvisedStepsLiftTheirRefusals(t *testing.T) {
	lifted := map[Code]int{}
	eachRefusal(t, func(where string, f *fleet, ask question, r Refusal) {
		for _, way := range waysOf(r) {
			after := f.clone()
			switch err := way.take(after); {
			case err != nil && isBlockedByAnother(err, r, ask(f.inputs())):
			case err != nil:
				t.Errorf("%s: %s\n  → %s\n%s fails: %v", where, r, r.Next, way, err)
			case slices.ContainsFunc(ask(after.inputs()), func(o Refusal) bool { return isSameRefusal(o, r) }):
				t.Errorf("%s: %s\n  → %s\nis still there after %s", where, r, r.Next, way)
			default:
				lifted[r.Code]++
			}
		}
	})
	for _, name := range codes(t) {
		switch c := Code(name); {
		case lifted[c] == 0 && beyondTheModel[c] == "":
			t.Errorf("no advised step has lifted %s: add a script, teach the model the step, or list the code in beyondTheModel", c)
		case lifted[c] > 0 && beyondTheModel[c] != "":
			t.Errorf("the model has lifted %s: take it out of beyondTheModel", c)
		}
	}
}

// isSameRefusal compares code and subject. Without a subject, no-candidate is about the hosts in its detail. Futile is about
// the voter that waits.
func isSameRefusal(a, b Refusal) bool {
	if a.Code == Futile && a.WaitingVoter != b.WaitingVoter {
		return false
	}
	return a.Code == b.Code && a.Subject == b.Subject && (a.Code != NoCandidate || a.Subject != "" || a.Detail == b.Detail)
}

// A detail is also shown without its subject, so it names its hosts. Only a swap is offered with placeholders,
// and only if a standby could fill them.
func TestRefusalsSayWhoAndWhatToDo(t *testing.T) {
	fragment := regexp.MustCompile(`^(it|its|cannot|not|unfit|marginal|fit|pinned|paused|\w+ unknown|rtt)\b|^\d+ voters?[,;]`)
	eachRefusal(t, func(where string, f *fleet, _ question, r Refusal) {
		unnamed := func(subject string) bool { return !strings.Contains(r.Detail, subject) }
		if fragment.MatchString(r.Detail) || slices.ContainsFunc(strings.Split(r.Subject, ","), unnamed) {
			t.Errorf("%s: this is no sentence about its subject: %s", where, r)
		}
		if r.Next == "" || r.Kind == Owner && !r.NextStep().Has() {
			t.Errorf("%s: %s names no step: %q", where, r, r.Next)
		}
		for _, c := range r.NextStep().Commands() {
			swapWithNobody := c.Is("suffrage", "swap") && len(f.in.View.eligibleStandbys()) == 0
			if swapWithNobody || c.Is("suffrage", "host", "eligible") && f.in.View.host(c.Args[3]) == nil {
				t.Errorf("%s: %s: the fleet has no host for %s", where, r, c)
			}
		}
	})
}

// question returns the refusals that a script asks for.
type question func(Inputs) []Refusal

func questionOf(t *testing.T, c *datadriven.TestData) question {
	var arg string
	switch {
	case c.MaybeScanArgs(t, "off", &arg):
		return func(in Inputs) []Refusal { return CanGoDown(in, arg, "anna") }
	case c.MaybeScanArgs(t, "up", &arg):
		return func(in Inputs) []Refusal { return Returning(in, arg) }
	case c.MaybeScanArgs(t, "to", &arg):
		to, _ := ParseUpgrade(arg) // one script has an invalid version, which refuses nothing
		return func(in Inputs) []Refusal { return CanUpgrade(in, to) }
	}
	return func(in Inputs) []Refusal {
		d := Decide(in)
		return slices.Concat(d.Refusals, d.OfLeader())
	}
}

// eachRefusal calls visit for each refusal of all scripts, and again if it gets other advice after two hours.
func eachRefusal(t *testing.T, visit func(where string, f *fleet, ask question, r Refusal)) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	datadriven.Walk(t, "testdata/decide", func(t *testing.T, path string) {
		var s scriptState
		datadriven.RunTest(t, path, func(t *testing.T, c *datadriven.TestData) string {
			f, _ := s.run(t, c)
			ask, in := questionOf(t, c), f.inputs()
			for _, r := range ask(in) {
				visit(c.Pos, f, ask, r)
				lasting := r
				lasting.Since = in.Now.Add(-2 * holdTimeout)
				if lasting.escalateIfLasting(in); lasting.Next != r.Next {
					visit(c.Pos, f, ask, lasting)
				}
			}
			return c.Expected
		})
	})
}

// step is one thing that an advice tells the owner to do.
type step struct {
	text string
	take func(*fleet) error // nil if the model cannot
}

// way are the steps of one alternative of an advice.
type way []step

func (w way) String() string {
	return strconv.Quote(strings.Join(each(w, func(s step) string { return s.text }), ", then "))
}

func (w way) take(f *fleet) error {
	for _, s := range w {
		if err := s.take(f); err != nil {
			return err
		}
	}
	return nil
}

var continues = regexp.MustCompile(`[,;] then\b|^ and $`)

// waysOf splits a refusal's advice into its alternatives. It leaves out those with a command that the model lacks.
func waysOf(r Refusal) (ways []way) {
	words := "" // since the last step
	add := func(s step) {
		if n := len(ways); n > 0 && continues.MatchString(words) {
			ways[n-1] = append(ways[n-1], s)
		} else {
			ways = append(ways, way{s})
		}
		words = ""
	}
	findActions := func() {
		for {
			s, from, to := firstAction(words)
			if s.take == nil {
				return
			}
			rest := words[to:]
			words = words[:from]
			add(s)
			words = rest
		}
	}
	for _, part := range r.NextStep() {
		if words += part.Words; part.Command != nil {
			if findActions(); !onlyLooks(*part.Command) {
				add(step{part.Command.Plain(), typed(fillIn(*part.Command, r))})
			}
		}
	}
	findActions()
	return only(ways, func(w way) bool { return every(w, func(s step) bool { return s.take != nil }) })
}

// firstAction returns the first of the actions in some words, and where it stands.
func firstAction(words string) (s step, from, to int) {
	for _, a := range actions {
		if at := a.words.FindStringIndex(words); at != nil && (s.take == nil || at[0] < from) {
			match := a.words.FindStringSubmatch(words)
			s, from, to = step{match[0], func(f *fleet) error { a.take(f, match[1:]); return nil }}, at[0], at[1]
		}
	}
	return s, from, to
}

// action is something that the owner does by hand, or waits for. It gets the hosts and times that the advice names.
type action struct {
	words *regexp.Regexp
	take  func(f *fleet, named []string)
}

// does returns the action that applies lines of a script. $1 and $2 stand for what the advice names.
func does(words string, lines ...string) action {
	return action{regexp.MustCompile(words), func(f *fleet, named []string) {
		for _, line := range lines {
			for i, name := range named {
				line = strings.ReplaceAll(line, fmt.Sprint("$", i+1), name)
			}
			if err := f.apply(line); err != nil {
				panic(err)
			}
		}
	}}
}

var actions = []action{
	does(`give (h\d+) a faster disk`, "wal_fsync $1 300x2ms", "backend_commit $1 300x4ms"),
	does(`turn off the cache that ignores fsync on (h\d+)`, "wal_fsync $1 300x2ms"),
	does(`give (h\d+) a faster link`, "rtt $1 * 300x1ms"),
	does(`repair (h\d+)'s link`, "rtt $1 * 300x1ms"),
	does(`(?:free some memory on|add memory to) (h\d+)`, "ram 8GiB 6GiB $1"),
	does(`keep (h\d+) running`, "stability $1 300x0"),
	does(`free some disk space on (h\d+)`, "free $1 100GiB"),
	does(`install K3s (v\S+) on (h\d+)`, "k3s-version $2 $1"),
	does(`repair K3s on (h\d+)`, "k3s-problem $1 none"),
	does(`upgrade etcd on (h\d+)`, "version $1 3.7.3"),
	does(`wait a few seconds for an election`, "leader h2"),
	{regexp.MustCompile(`wait until (h\d+) (?:has been|is) fit`), func(f *fleet, named []string) {
		f.wait(2 * f.in.Policy.Window()) // only its samples recover, and its record stays
		f.resample(func(k reading) bool { return k.host == named[0] || k.peer == named[0] }, "300")
	}},
	{regexp.MustCompile(`(?:wait until|until|resume at|tries again at) (\d+ \w+ \d\d:\d\d) UTC`), func(f *fleet, named []string) {
		until, _ := time.Parse("2 Jan 15:04", named[0]) // a zero time lifts nothing
		f.wait(until.AddDate(f.in.Now.Year(), 0, 0).Add(time.Minute).Sub(f.in.Now))
	}},
	{regexp.MustCompile(`wait: after (\S+) the operation is undone`), func(f *fleet, named []string) {
		length, _ := time.ParseDuration(named[0])
		f.wait(length + time.Second)
	}},
	{regexp.MustCompile(`remove that drain`), func(f *fleet, _ []string) { f.in.View.UpgradePlans = nil }},
	{regexp.MustCompile(`wait until they have run for`), func(f *fleet, _ []string) {
		f.resample(func(k reading) bool { return k.signal == fitness.Stability }, "300")
	}},
	{regexp.MustCompile(`wait until every signal has (\d+) samples`), func(f *fleet, named []string) {
		known := map[reading]bool{}
		for _, r := range f.inputs().Readings {
			known[reading{r.Signal, r.Host, r.Peer}] = !isUnknown(r)
		}
		f.resample(func(k reading) bool { return !known[k] }, named[0])
	}},
	{regexp.MustCompile(`(?:wait until|bring) (h\d+) (?:answers|is back|back|or Suffrage's agent)`), func(f *fleet, named []string) {
		f.revive(named[0])
	}},
	{regexp.MustCompile(`wait until another voter answers`), func(f *fleet, _ []string) {
		for i, m := range f.in.View.Members { // in a script, a voter without a host stands for a silent one
			f.in.View.Members[i].Host, f.in.View.Members[i].Responding = m.Name, true
		}
	}},
	{regexp.MustCompile(`wait until (h\d+) has caught up`), func(f *fleet, named []string) {
		m := f.member(named[0])
		m.RaftIndex, m.AppliedIndex = 90000, 90000
	}},
	{regexp.MustCompile(`wait until (h\d+) has applied the last change`), func(f *fleet, named []string) {
		f.member(named[0]).Opinion = opinionOf(f.in.View.Members)
	}},
	{regexp.MustCompile(`the firewalls between (h\d+) and (h\d+)`), func(f *fleet, named []string) {
		f.ping(named[0], named[1], "300x1ms")
	}},
	{regexp.MustCompile(`install the same version of (Suffrage|K3s) on (h\d+) and all voters`), func(f *fleet, named []string) {
		line := map[string]string{"Suffrage": "software %s v9", "K3s": "k3s-version %s v1.36.4+k3s1"}[named[0]]
		for _, host := range append(each(f.in.View.Voters(), Member.Label), named[1]) {
			f.apply(fmt.Sprintf(line, host))
		}
	}},
	{regexp.MustCompile(`upgrade the servers to K3s (v\S+)`), func(f *fleet, named []string) {
		for _, m := range f.in.View.Voters() {
			f.host(m.Host).Facts.K3s = named[0]
		}
	}},
	{regexp.MustCompile(`stop (h\d+)'s etcd`), func(f *fleet, named []string) { f.member(named[0]).Responding = false }},
	{regexp.MustCompile(`wait until (h\d+) has saved it`), func(f *fleet, named []string) {
		f.host(named[0]).Facts.ScheduledSnapshot = &fitness.ScheduledSnapshot{Next: f.in.Now.Add(12 * time.Hour).UnixMicro()}
	}},
}

// onlyLooks reports whether a command changes nothing.
func onlyLooks(c advice.Command) bool {
	looks := []string{"suffrage explain", "suffrage qualify", "suffrage status",
		"suffrage versions", "suffrage standby check", "journalctl", "systemctl status"}
	return slices.ContainsFunc(looks, func(start string) bool { return c.Is(strings.Fields(start)...) })
}

// fillIn makes the choices that a command leaves to the owner: three voters, and h4 in place of a rejected request's
// voter. Other swaps with a placeholder stay as they are, because the standby may be the problem.
func fillIn(c advice.Command, r Refusal) advice.Command {
	switch {
	case c.Is("suffrage", "target", "N"):
		return advice.Run("suffrage target 3")
	case c.Is("suffrage", "swap", r.Subject, "IN") && r.Kind == Reject:
		return advice.Run("suffrage swap %s h4", r.Subject)
	}
	return c
}

// typed returns what a command does to the fleet, or nil if the model lacks it or the owner has to fill it in.
func typed(c advice.Command) func(*fleet) error {
	if slices.Contains(c.Args, "IN") || slices.Contains(c.Args, "HOST") {
		return nil
	}
	for start, change := range commands {
		if words := strings.Fields(start); c.Is(words...) {
			return func(f *fleet) error { change(f, c.Args[len(words):], c.Host); return nil }
		}
	}
	if c.Is("suffrage") && slices.Contains([]string{"swap", "target", "regrade", "remove-dead"}, c.Args[1]) {
		return func(f *fleet) error { return f.carryOut(c.Args[1], c.Args[2:]) }
	}
	return nil
}

// commands are what the owner's commands do at once. on is where they are typed.
var commands = map[string]func(f *fleet, args []string, on string){
	"suffrage resume":                   func(f *fleet, _ []string, _ string) { f.in.Policy.Paused = nil },
	"suffrage host unpin":               func(f *fleet, args []string, _ string) { f.host(args[0]).Mark.Pinned = nil },
	"suffrage cluster accept":           func(f *fleet, args []string, _ string) { f.in.View.RecordedClusterID = args[0] },
	"suffrage cluster cancel-downgrade": func(f *fleet, _ []string, _ string) { f.in.View.Downgrade = "" },
	"suffrage authority replace":        func(f *fleet, _ []string, _ string) { f.in.ReplacingCA = false },
	"suffrage lead":                     func(f *fleet, args []string, _ string) { f.apply("leader " + args[0]) },
	"systemctl disable --now k3s":       func(f *fleet, _ []string, on string) { f.in.View.member("m-" + on).Responding = false },
	"kubectl uncordon":                  func(f *fleet, args []string, _ string) { f.host(args[0]).Node.Cordoned = false },
	"kubectl label node":                func(f *fleet, args []string, _ string) { f.host(args[0]).Node.StaleEtcdRole = false },
	"rm /var/lib/suffrage/fence.json":   func(f *fleet, _ []string, on string) { f.server(on, []string{"unfenced"}) },
	"suffrage host eligible": func(f *fleet, hosts []string, _ string) {
		for _, host := range hosts {
			f.apply("mark " + host + " eligible")
		}
	},
	"suffrage clear-quarantine": func(f *fleet, args []string, _ string) {
		h := f.host(args[0])
		h.Mark.Cleared, h.Absences = &Say{Value: true, By: "anna", At: f.in.Now}, nil
		maps.DeleteFunc(f.records, func(k reading, _ string) bool { return k.host == h.Name || k.peer == h.Name })
	},
	"suffrage host up": func(f *fleet, args []string, _ string) {
		f.revive(args[0]) // the advice says "when it runs again"
		if f.in.Downtime != nil && f.in.Downtime.Host == args[0] {
			f.in.Downtime = nil
		}
		f.in.StandbysDown = only(f.in.StandbysDown, func(d Downtime) bool { return d.Host != args[0] })
	},
	"suffrage operations stop": func(f *fleet, args []string, _ string) {
		if f.in.Open.ID == args[0] {
			f.in.Operations, f.in.Open, f.in.View.Removals = append(f.in.Operations, End(f.in, *f.in.Open, Stopped)), nil, nil
		}
	},
	"suffrage operations withdraw": func(f *fleet, args []string, _ string) {
		f.in.View.Removals = only(f.in.View.Removals, func(r Removal) bool { return r.Host != args[0] })
	},
	"suffrage rollout restart": func(f *fleet, _ []string, _ string) {
		for _, m := range f.in.View.Voters() {
			f.member(m.Host).Version = f.host(m.Host).Facts.Etcd
		}
	},
	"suffrage db repair": func(f *fleet, _ []string, _ string) {
		f.in.View.Alarms = only(f.in.View.Alarms, func(a Alarm) bool { return a.Kind != "NOSPACE" })
	},
	"suffrage db defrag": func(f *fleet, _ []string, _ string) {
		for i := range f.in.View.Members {
			f.in.View.Members[i].DBSize = f.in.View.Members[i].DBInUse
		}
	},
	"suffrage config set --local controller.maximum": func(f *fleet, args []string, _ string) { f.apply("maximum " + args[0]) },
	"suffrage config set --local agent.unit": func(f *fleet, _ []string, on string) {
		if f.server(on, nil); f.in.View.VoterOn(on) != nil {
			f.server(on, []string{"voter", "running", "datastore", "full"})
		}
	},
	"suffrage config set --local agent.zone": func(f *fleet, _ []string, _ string) { // each guest has its own machine
		for _, host := range f.in.GuestsWithoutZone() {
			f.host(host).Facts.Zone = "below-" + host
		}
	},
	"suffrage config set controller.separate_machines": func(f *fleet, _ []string, _ string) { f.in.Policy.SeparateMachines = true },
	"systemctl enable --now suffrage-controller": func(f *fleet, _ []string, _ string) {
		f.in.Controllers = each(f.in.View.Voters(), Member.Label)
	},
	"etcdctl member remove": func(f *fleet, args []string, _ string) {
		f.in.View.Members = only(f.in.View.Members, func(m Member) bool { return m.ID != args[0] })
		f.agree()
	},
	"kubectl -n": func(f *fleet, args []string, _ string) { // it patches a Lease
		f.in.View.Leases = only(f.in.View.Leases, func(l ForeignLease) bool { return l.Namespace != args[0] })
	},
	"kubectl edit node": func(f *fleet, args []string, _ string) {
		f.in.View.Foreign = only(f.in.View.Foreign, func(x Foreign) bool { return x.Host != args[0] })
	},
}

// refusedRequest is the error of a command whose request the controller does not plan.
type refusedRequest []Refusal

func (e refusedRequest) Error() string { return fmt.Sprint([]Refusal(e)) }

// isBlockedByAnother reports whether an advised request failed only for other problems, which the owner saw too.
func isBlockedByAnother(err error, r Refusal, shown []Refusal) bool {
	refusals, _ := err.(refusedRequest)
	return len(refusals) > 0 && every(refusals, func(x Refusal) bool {
		return x.Code != r.Code && slices.ContainsFunc(shown, func(o Refusal) bool { return o.Code == x.Code && o.Subject == x.Subject })
	})
}

// carryOut makes the request of a command, and completes each plan for it at once. It waits for cooldowns.
func (f *fleet) carryOut(command string, args []string) error {
	q := Request{By: "anna"}
	switch command {
	case "swap":
		q.Out, q.In = args[0], args[1]
	case "regrade":
		q.Regrade, q.To = args[0], fitness.Grade(args[1])
	case "remove-dead":
		q.Dead = args[0]
		q.Member = lists.Find(f.in.View.Members, func(m Member) bool { return f.in.HostToRemove(m) == q.Dead }).ID
	case "target":
		q.Target, _ = strconv.Atoi(args[0])
		f.in.Policy.Maximum = max(f.in.Policy.Maximum, f.in.Policy.Target+1, 4) // the settings allow no less
		f.in.Policy.Target = q.Target
	}
	defer func() { f.in.Request = nil }()
	for range 2 * fitness.MaxVoters {
		if q.Change() == Resize && len(f.in.View.Voters()) == q.Target {
			return nil
		}
		q.At, f.in.Request = f.in.Now, &q
		d := Decide(f.inputs())
		switch {
		case d.Plan != nil:
			if f.complete(*d.Plan); q.Change() != Resize {
				return nil
			}
		case len(d.Refusals) == 0 && d.Operation == nil:
			return nil
		case every(d.Refusals, func(r Refusal) bool { return r.Code == CooldownRunning }):
			f.wait(f.in.Policy.Cooldown())
		default:
			return refusedRequest(only(d.Refusals, func(r Refusal) bool { return r.Code != CooldownRunning }))
		}
	}
	return fmt.Errorf("the request %s never ends", q)
}

// complete changes the fleet as a plan's operation would.
func (f *fleet) complete(p Plan) {
	if p.Regrade != "" {
		f.server(p.Regrade, []string{string(p.To)})
		return
	}
	if p.In != "" {
		leader, version := f.in.View.Leader(), f.in.View.Members[0].Version
		m := f.addMember(p.In)
		m.Leader, m.Version = leader, version
	}
	if f.in.View.host(p.Out) == nil { // a K3s server outside the host list, or nobody
		f.in.View.Members = only(f.in.View.Members, func(m Member) bool { return m.ID != p.OutMember })
		f.agree()
	} else {
		led := f.in.View.Leader() == p.OutMember
		if f.apply("removed " + p.Out); led {
			f.apply("leader " + f.in.View.Members[0].Host)
		}
		f.host(p.Out).Facts.Server = nil
	}
}

// wait lets time pass. The samples stay as they are.
func (f *fleet) wait(d time.Duration) {
	f.in.Now = f.in.Now.Add(d)
	f.in.View.At = f.in.Now
}

// resample gives the chosen series so many samples of a healthy fleet.
func (f *fleet) resample(chosen func(reading) bool, samples string) {
	for k, runs := range newFleet(len(f.in.View.Hosts), 0).series {
		if _, value, _ := strings.Cut(runs, "x"); chosen(k) {
			f.series[k] = samples + "x" + value
		}
	}
	for k := range f.series { // a new fleet measures no stalls
		if k.signal == fitness.Stall && chosen(k) {
			f.series[k] = samples + "x0s"
		}
	}
}

// revive lets a host, its agent and its etcd answer.
func (f *fleet) revive(host string) {
	h := f.host(host)
	h.Reachable, h.Facts.ShuttingDown = true, false
	f.resample(func(k reading) bool {
		return (k.host == host || k.peer == host) && (f.series[k] == "" || strings.HasSuffix(f.series[k], "lost"))
	}, "300")
	if h.Facts.ServerError != "" {
		f.server(host, []string{"voter", "running", "datastore"})
	}
	if m := lists.Find(f.in.View.Members, func(m Member) bool { return m.Host == host }); m != nil {
		m.Responding = true
	}
}

func (f *fleet) clone() *fleet {
	c := &fleet{series: maps.Clone(f.series), errors: maps.Clone(f.errors), records: maps.Clone(f.records), followedQuota: f.followedQuota}
	data, err := json.Marshal(f.in)
	if err != nil || json.Unmarshal(data, &c.in) != nil {
		panic(fmt.Sprint("the inputs cannot be copied: ", err))
	}
	return c
}
