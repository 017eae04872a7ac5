package membership

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"suffrage/fitness"
)

// fleet is a made-up cluster for tests. Its readings are real: fitness.Read makes them from
// series of samples.
type fleet struct {
	in      Inputs
	series  map[reading]string // what was sampled, as runs such as "297x20ms 3xlost"
	errors  map[reading]string // the error of a probe that fails
	records map[reading]string // past windows as runs, each window with equal samples
	// followedQuota replaces the policy's in the limits of the readings, as package control does it.
	followedQuota int64
}

type reading struct {
	signal     fitness.Signal
	host, peer string
}

var testNow = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

const testPeriod = 3 * time.Second

// newFleet has the voters h1 to hN, and standbys after them. All are eligible, wired and
// healthy.
func newFleet(voters, standbys int) *fleet {
	f := &fleet{series: map[reading]string{}, errors: map[reading]string{}, records: map[reading]string{}}
	f.in = Inputs{Version: InputsVersion, Now: testNow,
		Policy: Policy{Mode: "dry-run", Target: voters, Maximum: voters + 2, Period: fitness.Duration(testPeriod),
			StallTime: fitness.Duration(5 * time.Minute), Limits: fitness.DefaultLimits()},
		View: View{At: testNow, ClusterID: "c1", RecordedClusterID: "c1", MembershipSince: testNow.Add(-time.Hour)}}
	for i := range voters + standbys {
		name := "h" + strconv.Itoa(i+1)
		f.in.View.Hosts = append(f.in.View.Hosts, Host{Name: name, Address: fmt.Sprintf("10.0.%d.%d", (i+1)/256, (i+1)%256),
			Reachable: true, Since: testNow.Add(-time.Hour), Software: "v1",
			Mark: Mark{Eligible: &Say{Value: true, By: "owner", At: testNow.Add(-time.Hour)}},
			Facts: fitness.Facts{Link: fitness.Link{Class: fitness.Wired},
				MemoryTotal: 8 << 30, DiskFree: 100 << 30, Disk: "ext4 on /dev/vda"}})
		if i < voters {
			f.addMember(name)
		}
		f.series[reading{fitness.WALFsync, name, ""}] = "300x2ms"
		f.series[reading{fitness.BackendCommit, name, ""}] = "300x4ms"
		f.series[reading{fitness.Memory, name, ""}] = "300x6GiB"
		f.series[reading{fitness.Stability, name, ""}] = "300x0"
	}
	for i, v := range f.in.View.Hosts[:voters+min(standbys, 16)] {
		for j, h := range f.in.View.Hosts {
			if i != j && (i < voters || j < voters+16) {
				f.ping(v.Name, h.Name, "300x20ms")
			}
		}
	}
	return f
}

func (f *fleet) addMember(host string) *Member {
	v := &f.in.View
	v.Members = append(v.Members, Member{ID: "m-" + host, Name: host, Host: host, PeerURLs: []string{"https://" + host + ":2380"},
		ClientURLs: []string{"https://" + host + ":2379"}, Responding: true, Since: testNow.Add(-time.Hour), Leader: "m-h1",
		RaftTerm: 7, RaftIndex: 90000, AppliedIndex: 90000, Version: "3.7.3", DBSize: 100 << 20})
	f.agree()
	return &v.Members[len(v.Members)-1]
}

// agree makes every member report the same member list.
func (f *fleet) agree() {
	for i := range f.in.View.Members {
		f.in.View.Members[i].Opinion = opinionOf(f.in.View.Members)
	}
}

func (f *fleet) ping(a, b, runs string) {
	f.series[reading{fitness.RTT, a, b}] = runs
	f.series[reading{fitness.RTT, b, a}] = runs
}

func (f *fleet) host(name string) *Host {
	i := slices.IndexFunc(f.in.View.Hosts, func(h Host) bool { return h.Name == name })
	if i < 0 {
		panic("no host " + name)
	}
	return &f.in.View.Hosts[i]
}

func (f *fleet) member(host string) *Member {
	i := slices.IndexFunc(f.in.View.Members, func(m Member) bool { return m.Host == host })
	if i < 0 {
		panic("no member on " + host)
	}
	return &f.in.View.Members[i]
}

// inputs evaluates the series.
func (f *fleet) inputs() Inputs {
	in := f.in
	in.Readings = nil
	limits := in.Policy.Limits
	limits.StorageQuota = cmp.Or(f.followedQuota, limits.StorageQuota)
	read := map[string]fitness.Reading{} // hosts with the same samples have the same readings
	for k, runs := range f.series {
		memory := int64(0)
		if k.signal == fitness.Memory {
			h, _ := in.View.HostNamed(k.host)
			memory = h.Facts.MemoryTotal
		}
		same := fmt.Sprint(k.signal, runs, memory, f.errors[k])
		r, done := read[same]
		if !done {
			r = fitness.Read(fitness.Series{Signal: k.signal, Samples: samples(k.signal, runs, in.Now), Error: f.errors[k]},
				fitness.Context{Now: in.Now, Period: testPeriod, Limit: limits.For(k.signal, memory)})
			read[same] = r
		}
		r.Host, r.Peer, r.Record = k.host, k.peer, f.record(k, r.Limit)
		in.Readings = append(in.Readings, r)
	}
	slices.SortFunc(in.Readings, func(a, b fitness.Reading) int {
		return strings.Compare(a.Host+" "+string(a.Signal)+" "+a.Peer, b.Host+" "+string(b.Signal)+" "+b.Peer)
	})
	return in
}

// samples are runs of equal samples. The last one is taken now.
func samples(signal fitness.Signal, runs string, now time.Time) []fitness.Sample {
	var out []fitness.Sample
	for _, run := range strings.Fields(runs) {
		count, value, _ := strings.Cut(run, "x")
		n, err := strconv.Atoi(count)
		if err != nil {
			panic(runs)
		}
		m := fitness.Sample{}
		switch value {
		case "lost":
			m.State = fitness.Lost
		case "fail":
			m.State = fitness.Failed
		default:
			m.Value = sampled(signal, value)
		}
		for range n {
			out = append(out, m)
		}
	}
	for i := range out {
		out[i].Seq = uint64(i + 1)
		out[i].At = now.Add(-time.Duration(len(out)-1-i) * testPeriod).UnixMicro()
	}
	return out
}

// sampled reads 20ms, 6GiB, 70% or a bare count.
func sampled(signal fitness.Signal, s string) float64 {
	if signal.Unit() == "s" {
		d, err := time.ParseDuration(s)
		if err != nil {
			panic(err)
		}
		return d.Seconds()
	}
	if share, ok := strings.CutSuffix(s, "%"); ok {
		return float64(size(share)) / 100
	}
	return float64(size(s))
}

func size(s string) int64 {
	factor := int64(1)
	for unit, f := range map[string]int64{"GiB": 1 << 30, "MiB": 1 << 20} {
		if strings.HasSuffix(s, unit) {
			s, factor = strings.TrimSuffix(s, unit), f
		}
	}
	v, err := strconv.ParseFloat(s, 64)
	if err != nil {
		panic(err)
	}
	return int64(v * float64(factor))
}

// apply changes the fleet by one line of a script. Its cases are the list of such lines.
func (f *fleet) apply(line string) error {
	w := strings.Fields(line)
	arg := func(i int) string {
		if i < len(w) {
			return w[i]
		}
		return ""
	}
	rest := func(i int) string { return strings.Join(w[min(i, len(w)):], " ") }
	ago := func(s string) time.Time {
		if s == "" {
			return f.in.Now
		}
		d, err := time.ParseDuration(s)
		if err != nil {
			panic(err)
		}
		return f.in.Now.Add(-d)
	}
	number := func(s string) int {
		n, err := strconv.Atoi(s)
		if err != nil {
			panic(err)
		}
		return n
	}
	v := &f.in.View
	switch w[0] {
	case "rtt": // rtt A B|* RUNS, both directions
		for _, h := range v.Hosts {
			if _, measured := f.series[reading{fitness.RTT, arg(1), h.Name}]; measured && (arg(2) == "*" || arg(2) == h.Name) {
				f.ping(arg(1), h.Name, rest(3))
			}
		}
	case "ping": // ping FROM TO RUNS, one direction
		f.series[reading{fitness.RTT, arg(1), arg(2)}] = rest(3)
	case "wal_fsync", "backend_commit", "memory", "stability", "stall", "cpu_pressure": // SIGNAL HOST RUNS
		f.series[reading{fitness.Signal(w[0]), arg(1), ""}] = rest(2)
	case "failing": // failing SIGNAL HOST TEXT
		k := reading{fitness.Signal(arg(1)), arg(2), ""}
		f.series[k], f.errors[k] = "300xfail", rest(3)
	case "clock":
		f.series[reading{fitness.Clock, arg(1), arg(2)}] = rest(3)
	case "unmeasured": // unmeasured SIGNAL HOST [PEER]
		delete(f.series, reading{fitness.Signal(arg(1)), arg(2), arg(3)})
	case "reads": // reads HOST|* RUNS: the quorum reads that its agent has timed while the present leader led
		for _, m := range v.Voters() {
			if arg(1) != "*" && arg(1) != m.Host {
				continue
			}
			var log fitness.ReadLog
			for _, s := range samples(fitness.RTT, rest(2), f.in.Now) {
				f.host(m.Host).Facts.QuorumReads = log.Add(time.Duration(s.Value*1e9), m.ID == m.Leader)
			}
		}
	case "controllers": // controllers HOST...
		f.in.Controllers = w[1:]
	case "moved": // moved AGO FROM TO [BY]: the leader
		f.in.LeaderMoves = append(f.in.LeaderMoves,
			LeaderMove{From: arg(2), To: arg(3), Member: "m-" + arg(3), By: cmp.Or(arg(4), ByController), At: ago(arg(1))})
	case "move-failed": // move-failed AGO FROM TO
		f.in.LeaderMoves = append(f.in.LeaderMoves,
			LeaderMove{From: arg(2), To: arg(3), Member: "m-" + arg(3), By: ByController, At: ago(arg(1)), Error: "no answer in time"})
	case "mark": // mark HOST pinned|witness|eligible|ineligible|none [REASON]
		h := f.host(arg(1))
		say := func(b bool) *Say { return &Say{Value: b, By: "owner", At: f.in.Now, Reason: rest(3)} }
		switch arg(2) {
		case "pinned":
			h.Mark.Pinned = say(true)
		case "witness":
			h.Mark.Witness = say(true)
		case "none":
			h.Mark = Mark{}
		default:
			h.Mark.Eligible = say(arg(2) == "eligible")
		}
	case "silent": // silent HOST [FOR]: its member does not answer
		m := f.member(arg(1))
		m.Responding, m.Error, m.Since = false, "no answer in time", ago(arg(2))
	case "down": // down HOST: it is about to shut down
		f.host(arg(1)).Facts.ShuttingDown = true
	case "downtime": // downtime HOST AGO [IN]: since when it is in maintenance, and when it should be back
		f.in.Downtime = &Downtime{Host: arg(1), By: "anna", Reason: "new SSD",
			Since: ago(arg(2)), Until: f.in.Now.Add(f.in.Now.Sub(ago(cmp.Or(arg(3), "1h"))))}
	case "boots": // boots HOST BEFORE NOW NODE: the boot IDs of its downtime, its agent and its Node
		f.in.Downtime.Boot, f.host(arg(1)).Facts.System.BootID, f.host(arg(1)).Node.BootID = arg(2), arg(3), arg(4)
	case "upgrading": // upgrading HOST: system-upgrade-controller has a pod there
		f.host(arg(1)).Node = &Node{Upgrade: "system-upgrade/apply"}
	case "k3s-command": // k3s-command HOST server|agent True|False: what its Node says, and whether that is Ready
		f.host(arg(1)).Node = &Node{K3sCommand: arg(2), Ready: &Condition{Status: arg(3)}}
	case "cordoned": // cordoned HOST: by its owner
		f.host(arg(1)).Node = &Node{Cordoned: true}
	case "lease-namespace": // lease-namespace HOST [NAMESPACE]: as its settings have it
		f.host(arg(1)).Facts.Settings = &fitness.SettingsFacts{Granted: map[string]string{"kubernetes.namespace": arg(2)}}
	case "passed-on": // the host in maintenance has passed the lock on
		f.in.Downtime, f.in.StandbysDown = nil, f.in.Downtimes()
	case "task": // task TASK: what the host in maintenance is down for
		f.in.Downtime.Task = arg(1)
	case "by-ben": // it is ben who took the host down
		f.in.Downtime.By = "ben"
	case "reboot": // reboot HOST PACKAGE: an update needs one
		f.host(arg(1)).Facts.System.NeedsReboot = arg(2)
	case "reboots": // reboots HOST PROGRAM: by itself
		f.host(arg(1)).Facts.System.RebootsBy = rest(2)
	case "crashed": // crashed HOST [AGO...]: its agent counts crashes, and has seen these
		h := f.host(arg(1))
		h.Crashes = []time.Time{}
		for _, s := range w[2:] {
			h.Crashes = append(h.Crashes, ago(s))
		}
	case "booted": // booted HOST AGO
		f.host(arg(1)).Facts.System.Booted = ago(arg(2)).UnixMicro()
	case "answers": // answers HOST
		f.member(arg(1)).Responding = true
	case "agent": // agent HOST [FOR]: its agent does not answer
		h := f.host(arg(1))
		h.Reachable, h.Error, h.Since = false, "no answer in time", ago(arg(2))
	case "answering": // answering HOST: its agent does
		f.host(arg(1)).Reachable = true
	case "unstarted":
		m := f.member(arg(1))
		m.Name, m.ClientURLs, m.Responding = "", nil, false
	case "learner": // learner HOST
		f.addMember(arg(1)).Learner = true
		f.agree()
	case "on": // on HOST OTHER: the member of HOST is on OTHER ("-" is nowhere)
		f.member(arg(1)).Host = strings.Trim(arg(2), "-")
	case "agentless": // agentless FOR: no host runs an agent; etcd's round trips were watched for so long
		watched, err := time.ParseDuration(arg(1))
		if err != nil {
			return err
		}
		clear(f.series)
		f.in.Policy.Flavour = External
		v.Trips = &Trips{Watched: fitness.Duration(watched)}
		for _, x := range v.Members {
			for _, y := range v.Members {
				if x.ID != y.ID {
					v.Trips.Pairs = append(v.Trips.Pairs, Trip{From: x.ID, To: y.ID, Least: 0.0008, Most: 0.0016})
				}
			}
		}
		for i := range v.Hosts {
			v.Hosts[i].Reachable, v.Hosts[i].Facts = false, fitness.Facts{}
		}
	case "trip": // trip HOST LEAST MOST: from and to the other voters
		least, _ := time.ParseDuration(arg(2))
		most, err := time.ParseDuration(arg(3))
		if err != nil {
			return err
		}
		for i := range v.Trips.Pairs {
			if p := &v.Trips.Pairs[i]; p.From == "m-"+arg(1) || p.To == "m-"+arg(1) {
				p.Least, p.Most = fitness.Figure(least.Seconds()), fitness.Figure(most.Seconds())
			}
		}
	case "leader": // leader HOST|nobody [SAYS]
		for i := range v.Members {
			if m := &v.Members[i]; arg(2) == "" || m.Host == arg(2) {
				m.Leader = "m-" + arg(1)
				if arg(1) == "nobody" {
					m.Leader = ""
				}
			}
		}
	case "version":
		f.member(arg(1)).Version = arg(2)
	case "lag":
		m, n := f.member(arg(1)), uint64(number(arg(2)))
		m.RaftIndex, m.AppliedIndex = m.RaftIndex-n, m.AppliedIndex-n
	case "opinion":
		f.member(arg(1)).Opinion = w[2:]
	case "reports":
		f.member(arg(1)).StatusErrors = []string{rest(2)}
	case "alarm": // alarm KIND HOST
		v.Alarms = append(v.Alarms, Alarm{Member: "m-" + arg(2), Kind: arg(1)})
	case "stores": // stores HOST HASH: the other voters store a1b2c3d4
		if v.Data == nil {
			v.Data = &Data{At: f.in.Now, Revision: 4711}
			for _, m := range v.Voters() {
				v.Data.Hashes = append(v.Data.Hashes, MemberHash{m.ID, "a1b2c3d4"})
			}
		}
		i := slices.IndexFunc(v.Data.Hashes, func(h MemberHash) bool { return h.Member == f.member(arg(1)).ID })
		v.Data.Hashes[i].Hash = arg(2)
	case "uncompared": // uncompared AGO: since when no comparison could be made
		v.Data = &Data{At: ago(arg(1))}
	case "back": // back HOST AGO: it answers only since then, after the comparison
		v.Data.Back = map[string]time.Time{f.member(arg(1)).ID: ago(arg(2))}
	case "used": // used AGO SIZE: of the biggest database
		v.Data = &Data{At: f.in.Now, Sizes: []DataSize{{ago(arg(1)), size(arg(2))}}}
	case "downgrade":
		v.Downgrade = arg(1)
	case "recorded":
		v.RecordedClusterID = arg(1)
	case "clusters": // clusters HOST,HOST HOST: these answer for clusters of their own
		for _, hosts := range w[1:] {
			v.Clusters = append(v.Clusters, Cluster{ID: v.ClusterID, Hosts: strings.Split(hosts, ",")})
		}
		v.ClusterID, v.Members, v.Error = "", nil, "2 clusters answer: one on "+strings.Join(w[1:], "; one on ")
	case "error":
		v.Error = rest(1)
	case "changed": // changed AGO: the membership
		v.MembershipChanged = ago(arg(1))
	case "left": // left HOST: the learner of an operation that was stopped
		f.in.Operations = append(f.in.Operations,
			Operation{ID: "op-left", Ended: f.in.Now, In: arg(1), InMember: "m-" + arg(1), Outcome: Stopped})
	case "ended": // ended AGO OUT|- IN|- OUTCOME|untouched [BEFORE AFTER [SIGNAL]]: the worst round trips, and what it was for
		op := Operation{ID: fmt.Sprintf("op-%d", len(f.in.Operations)+1), Ended: ago(arg(1)),
			Out: strings.Trim(arg(2), "-"), In: strings.Trim(arg(3), "-"),
			Outcome: Outcome(arg(4))}
		if op.Failed() {
			op.Called = op.Ended
		} else if arg(4) == "untouched" { // it was undone before anything was ordered
			op.Outcome, op.TurnedBack = Undone, "nothing could be changed within 5m0s: no space left on device"
		}
		if arg(6) != "" {
			before, after := fitness.Figure(sampled(fitness.RTT, arg(5))), fitness.Figure(sampled(fitness.RTT, arg(6)))
			op.WorstBefore, op.WorstAfter = &before, &after
			op.By, op.Figures = ByController, []Datum{{Name: cmp.Or(arg(7), string(fitness.RTT))}}
		}
		f.in.Operations = append(f.in.Operations, op)
	case "mode":
		f.in.Policy.Mode = arg(1)
	case "older": // an older controller has begun the open operation
		f.in.Open.updateFacts(func(op *facts) { op.ranActive = false })
	case "paused":
		f.in.Policy.Paused = &Say{Value: true, By: "owner", At: f.in.Now}
	case "request": // request OUT IN AGO [REASON]
		f.in.Request = &Request{Out: arg(1), In: arg(2), By: "anna", At: ago(arg(3)), Reason: rest(4)}
	case "grow", "shrink": // grow to N [AGO] [REASON]: the target, and the owner's request for it
		f.in.Policy.Target, f.in.Policy.Maximum = number(arg(2)), max(f.in.Policy.Maximum, number(arg(2))+1)
		f.in.Request = &Request{Target: number(arg(2)), By: "anna", At: ago(arg(3)), Reason: rest(4)}
	case "dead": // dead HOST MEMBER AGO [REASON]
		f.in.Request = &Request{Dead: arg(1), Member: arg(2), By: "anna", At: ago(arg(3)), Reason: rest(4)}
	case "stop": // stop ID: the owner takes the operation over
		f.in.Policy.Stop = &Stop{Operation: arg(1), By: "owner", At: f.in.Now}
	case "open": // open OUT IN: a swap under way, begun a minute ago, its snapshot saved
		f.open(arg(1), arg(2))
	case "growing": // growing IN TARGET: the same, and nobody leaves
		f.in.Policy.Target, f.in.Policy.Maximum = number(arg(2)), number(arg(2))+1
		f.open("", arg(1))
	case "shrinking": // shrinking OUT TARGET: the same, and nobody joins
		f.in.Policy.Target = number(arg(2))
		f.open(arg(1), "")
	case "burying": // burying OUT: the same, and it is dead
		f.open(arg(1), "")
		f.in.Open.Dead = true
		f.apply("silent " + arg(1) + " 1h")
		f.apply("agent " + arg(1) + " 1h")
	case "clearing": // clearing HOST: a clean-up of a host that lost its member while it was away
		f.in.Policy.Flavour = K3s
		f.open("", "")
		f.in.Open.Out, f.in.Open.Dead, f.in.Open.By = arg(1), true, ByController
	case "k3s":
		f.in.Policy.Flavour = K3s
	case "grades": // grades [HEADROOM]: K3s, all voters full; with HEADROOM regrades are automatic
		f.in.Policy.Flavour, f.in.Policy.RegradeHeadroom = K3s, size(cmp.Or(arg(1), "0"))
		for _, m := range v.Members {
			f.server(m.Host, []string{"voter", "running", "datastore", "full"})
		}
	case "regrade": // regrade HOST TO AGO [REASON]
		f.in.Request = &Request{Regrade: arg(1), To: fitness.Grade(arg(2)), By: "anna", At: ago(arg(3)), Reason: rest(4)}
	case "regraded": // regraded AGO HOST TO BY OUTCOME [untouched]
		op := Operation{ID: fmt.Sprintf("op-%d", len(f.in.Operations)+1), Ended: ago(arg(1)),
			Regrade: arg(2), To: fitness.Grade(arg(3)), By: arg(4), Outcome: Outcome(arg(5))}
		if arg(6) == "" {
			op.Called = op.Ended
		}
		f.in.Operations = append(f.in.Operations, op)
	case "regrading": // regrading HOST TO: a regrade by the controller, begun a minute ago
		f.open("", "")
		f.in.Open.Regrade, f.in.Open.To, f.in.Open.Member, f.in.Open.By = arg(1), fitness.Grade(arg(2)), f.member(arg(1)).ID, ByController
		f.in.Open.Steps, f.in.Open.Snapshot = nil, nil
		f.apply("grades 1GiB")
		if arg(2) == "full" {
			f.server(arg(1), []string{"etcd-only"})
		}
	case "unsaved":
		f.in.Open.Snapshot = nil
	case "failed": // failed VERB HOST ERROR: the newest act failed
		f.in.Failed = &Failure{Operation: f.in.Open.ID, Verb: Verb(arg(1)), Host: arg(2), Error: rest(3)}
	case "swap-stored": // the journal says that the outgoing host has stored the swap
		f.in.Open.updateFacts(func(op *facts) { op.storedBy = f.in.Open.Out })
	case "unanswered": // unanswered VERB HOST: the newest act ended without an answer
		f.in.Failed = &Failure{Operation: f.in.Open.ID, Verb: Verb(arg(1)), Host: arg(2), Error: "no answer", Unknown: true}
	case "drains": // drains HOST: drains are on, and the host runs a kubelet
		f.in.Policy.Drain, f.in.Policy.DrainTimeout = true, fitness.Duration(10*time.Minute)
		f.host(arg(1)).Node = &Node{Kubelet: "v1.36.4+k3s1", ControlPlane: true, ControlPlanePods: rest(2)}
	case "draining": // draining AGO: the open operation began its drain then, and has no other step
		f.in.Open.Begun, f.in.Open.Steps, f.in.Open.Snapshot = ago(arg(1)), []StepRecord{{Name: drainStep, Begun: ago(arg(1))}}, nil
	case "delayed": // delayed NOTE: what delayed the present step in the last round
		f.in.Open.noteDelay(rest(1))
	case "drained": // this controller has finished the drain
		f.in.Drained = f.in.Open.ID
	case "undrained": // undrained AGO HOST: a swap was undone then, because its drain failed
		f.in.Operations = append(f.in.Operations,
			Operation{ID: fmt.Sprintf("op-%d", len(f.in.Operations)+1), Ended: ago(arg(1)), Out: arg(2), In: "h4",
				Outcome: Undone, TurnedBack: "the drain did not finish within 10m0s: 1 pod with app=ci still running: ci/job-7"})
	case "goes-on": // goes-on VERB HOST: the newest act had no answer
		f.in.Failed = &Failure{Operation: f.in.Open.ID, Verb: Verb(arg(1)), Host: arg(2), Error: "no answer", Unknown: true}
	case "unable": // unable HOST: it could not carry out an order
		f.in.Open.Unable = []string{arg(1)}
	case "tried": // tried HOST...: they could not save the snapshot
		f.in.Open.Unsaved = w[1:]
	case "begun": // begun AGO
		f.in.Open.Begun = ago(arg(1))
	case "step": // step NAME [AGO]
		f.in.Open.enterStep(arg(1), ago(arg(2)))
	case "joined": // joined HOST learner|voter [AGO]: what AddLearner and Promote make
		f.joined(arg(1), arg(2) == "learner", ago(arg(3)))
	case "forgotten": // the add had no answer
		f.in.Open.InMember = ""
	case "cluster":
		v.ClusterID, v.RecordedClusterID = arg(1), arg(1)
	case "removed": // removed HOST
		v.Members = slices.DeleteFunc(v.Members, func(m Member) bool { return m.Host == arg(1) })
		f.agree()
	case "server": // server HOST [fenced|unproven|unfenced|running|stopped|datastore|aside|voter|standby|saved|ordered|none|mute]...
		f.server(arg(1), w[2:])
	case "holds": // holds HOST OTHER: HOST has the datastore of OTHER's member
		f.server(arg(1), []string{"datastore"})
		f.host(arg(1)).Facts.Server.Member = "m-" + arg(2)
	case "returned": // returned HOST: it was away while its member was removed, and K3s runs there
		f.apply("server " + arg(1) + " voter running datastore")
		f.apply("holds " + arg(1) + " old")
		f.in.Operations = append(f.in.Operations,
			Operation{ID: "op-dead", Ended: ago("10m"), Out: arg(1), Dead: true, OutMember: "m-old", Outcome: Completed,
				ClusterID: v.ClusterID, MembersBefore: []string{"m-h1", "m-h2", "m-old"}})
	case "rejoined": // rejoined HOST listed|unlisted|unknown: its K3s has joined by itself, after Suffrage removed it unless it is unknown
		m := f.addMember(arg(1))
		m.Name += "-0a1b2c3d"
		if arg(2) != "unknown" {
			f.in.Operations = append(f.in.Operations, Operation{ID: "op-dead", Ended: ago("48h"), Out: arg(1), Dead: true,
				OutMember: "m-old", Outcome: Completed, ClusterID: v.ClusterID, MembersAfter: []string{"m-h1", "m-h2"}})
		}
		if arg(2) != "listed" {
			m.Host = ""
		}
	case "stopped": // stopped MEMBER: it does not answer
		m := v.member(arg(1))
		m.Responding, m.Error, m.Since = false, "connection refused", f.in.Now
	case "dropped": // dropped HOST...: K3s or the owner has removed their members after an operation, and their servers are stopped
		f.in.Operations = append(f.in.Operations, Operation{ID: "op-earlier", Ended: ago("48h"), Out: "h0", OutMember: "m-h0",
			Outcome: Completed, ClusterID: v.ClusterID, MembersBefore: v.memberIDs(), MembersAfter: v.memberIDs()})
		var errs []error
		for _, h := range v.Hosts {
			if h.Facts.Server == nil && !slices.ContainsFunc(v.Members, func(m Member) bool { return m.Host == h.Name }) {
				errs = append(errs, f.apply("server "+h.Name+" standby fenced"))
			}
		}
		for _, m := range v.Members {
			errs = append(errs, f.apply("server "+m.Host+" voter running datastore"))
		}
		for _, host := range w[1:] {
			errs = append(errs, f.apply("removed "+host), f.apply("server "+host+" stopped"), f.apply("holds "+host+" "+host))
		}
		return errors.Join(errs...)
	case "datastore-dir": // datastore-dir HOST DIR
		f.host(arg(1)).Facts.Server.DatastoreDir = arg(2)
	case "joins-at": // joins-at HOST ADDRESS: its --server
		f.host(arg(1)).Facts.K3sJoinsAt = arg(2)
	case "closed": // closed AGO OUTCOME: the open operation ended, with the members that are listed now
		op := *f.in.Open
		op.Outcome, op.Ended, op.MembersAfter = Outcome(arg(2)), ago(arg(1)), v.memberIDs()
		f.in.Operations, f.in.Open = append(f.in.Operations, op), nil
	case "clients": // clients HOST OTHER: the client address of HOST's member is that of OTHER
		f.member(arg(1)).ClientHost = arg(2)
	case "asked": // asked AGO: when the removal was requested
		f.in.Open.Asked, f.in.Open.Called = ago(arg(1)), ago(arg(1))
	case "lifted": // lifted AGO: when the host was ordered to lift its fence
		f.in.Open.Called, f.in.Open.Unfenced = ago(arg(1)), ago(arg(1))
	case "called": // called AGO: when the last order was given
		f.in.Open.Called = ago(arg(1))
	case "soaked":
		f.in.Open.SoakedSince = ago(arg(1))
	case "resumed": // resumed AGO: when a second controller took over
		f.in.Open.Resumed = ago(arg(1))
		f.in.Term, f.in.Open.Term = 2, 2
	case "term": // term N: the Lease's term; the operation began under 1
		f.in.Term = uint64(number(arg(1)))
	case "turned": // turned WHY: the operation is being undone
		f.in.Open.TurnedBack = rest(1)
	case "by":
		f.in.Open.By = arg(1)
	case "removal": // removal HOST OPERATION [REFUSED]: requested by the previous controller
		v.Removals = append(v.Removals,
			Removal{Host: arg(1), Member: "m-" + arg(1), Operation: arg(2), At: f.in.Now, Term: f.in.Term, Refused: rest(3)})
	case "foreign": // foreign HOST WHO SIGN
		v.Foreign = append(v.Foreign, Foreign{Host: arg(1), Who: arg(2), Sign: rest(3)})
	case "lease": // lease NAMESPACE HOLDER|- [IN]: another program's, and when it expires
		l := ForeignLease{Namespace: arg(1), Elsewhere: arg(1) != "suffrage", Holder: strings.Trim(arg(2), "-")}
		if arg(3) != "" {
			l.Until = f.in.Now.Add(f.in.Now.Sub(ago(arg(3))))
		}
		v.Leases = append(v.Leases, l)
	case "node": // node HOST True|False|Unknown|untold [REASON]: the Ready condition of its Node
		f.host(arg(1)).Node = &Node{}
		if arg(2) != "untold" {
			f.host(arg(1)).Node.Ready = &Condition{Status: arg(2), Reason: rest(3), Since: ago("2m")}
		}
	case "zone":
		f.host(arg(1)).Facts.Zone = arg(2)
	case "link":
		f.host(arg(1)).Facts.Link.Class = fitness.LinkClass(arg(2))
	case "relayed": // relayed HOST PEER
		h := f.host(arg(1))
		h.Facts.Paths = append(h.Facts.Paths, fitness.Path{Peer: arg(2), Kind: "relayed"})
	case "expires": // expires HOST IN: its key for the overlay network
		f.host(arg(1)).Facts.OverlayExpires = f.in.Now.Add(f.in.Now.Sub(ago(arg(2)))).UnixMicro()
	case "certificate": // certificate HOST IN: when it expires
		f.host(arg(1)).Facts.CertificateExpires = f.in.Now.Add(f.in.Now.Sub(ago(arg(2)))).UnixMicro()
	case "renews": // renews HOST [WHY NOT]: it renews its certificate itself
		f.host(arg(1)).Facts.Renewal = &fitness.Renewal{Failed: rest(2)}
	case "unknown-ca": // unknown-ca HOST: it cannot verify the host list of the others
		f.host(arg(1)).Facts.Renewal = &fitness.Renewal{UnknownCA: true}
	case "replacing-ca":
		f.in.ReplacingCA = true
	case "saves": // saves HOST IN [now]: its next scheduled snapshot
		next := f.in.Now.Add(f.in.Now.Sub(ago(arg(2))))
		f.host(arg(1)).Facts.ScheduledSnapshot = &fitness.ScheduledSnapshot{Next: next.UnixMicro(), Running: arg(3) == "now"}
	case "endpoint": // endpoint HOST MEMBERS-HOST...: the members to which its clients are connected
		e := &fitness.EndpointFacts{Clients: 1}
		for _, to := range w[2:] {
			e.On = append(e.On, "m-"+to)
		}
		f.host(arg(1)).Facts.Endpoint = e
	case "announced": // announced HOST AGO
		v.Removals = append(v.Removals, Removal{Host: arg(1), Member: "m-" + arg(1), Operation: f.in.Open.ID, At: f.in.Now, Held: true})
		f.in.Open.Asked, f.in.Open.Called = ago(arg(2)), ago(arg(2))
	case "software":
		f.host(arg(1)).Software = arg(2)
	case "contains-etcd": // contains-etcd VERSION, on all hosts
		for i := range f.in.View.Hosts {
			f.in.View.Hosts[i].Facts.Etcd = arg(1)
		}
	case "free":
		f.host(arg(1)).Facts.DiskFree = size(arg(2))
	case "in-memory": // in-memory HOST...
		for _, name := range w[1:] {
			facts := &f.host(name).Facts
			facts.DiskInMemory, facts.DiskProblem = true, "/etcd is in memory"
		}
	case "database":
		for i := range v.Members {
			v.Members[i].DBSize = size(arg(1))
		}
	case "quota": // quota HOST QUOTA SIZE IN-USE: of its database
		m := f.member(arg(1))
		m.Quota, m.DBSize, m.DBInUse = size(arg(2)), size(arg(3)), size(arg(4))
	case "unqualified":
		f.host(arg(1)).Facts = fitness.Facts{}
	case "k3s-version": // k3s-version HOST VERSION|untold
		f.host(arg(1)).Facts.K3s = strings.TrimPrefix(arg(2), "untold")
	case "kubelet": // kubelet HOST VERSION [server]: as its Node has it
		f.host(arg(1)).Node = &Node{Kubelet: arg(2), ControlPlane: arg(3) != ""}
	case "stale-etcd-role": // stale-etcd-role HOST: its Node has K3s's role etcd, but no member
		f.host(arg(1)).Node = &Node{StaleEtcdRole: true}
	case "runs-kubelet": // runs-kubelet HOST: as its agent reports it
		f.host(arg(1)).Facts.Server.Kubelet = true
	case "checks": // checks HOST|* [api|kubelet|misrouted]...: what its agent finds wrong; * is every voter
		c := fitness.ServerChecks{Misrouted: slices.Contains(w, "misrouted")}
		if slices.Contains(w, "api") {
			c.APIServer = "it answers with 503 Service Unavailable"
		}
		if slices.Contains(w, "kubelet") || c.Misrouted {
			c.Kubelet = "it has not renewed its Node's Lease"
		}
		for _, m := range v.Members {
			if arg(1) == "*" || arg(1) == m.Host {
				f.host(m.Host).Facts.Server.Checks = new(c)
			}
		}
	case "soaked-swap": // soaked-swap OUT IN: with K3s, IN votes and serves, and the soak is over
		for _, line := range []string{"open " + rest(1), "joined " + arg(2) + " voter 50s",
			"grades", "checks *", "called 50s", "step soak 40s", "soaked 35s"} {
			f.apply(line)
		}
	case "left-down": // left-down HOST: a swap was stopped after its step down
		f.in.Operations = append(f.in.Operations, Operation{ID: "op-left", Ended: ago("1h"), Out: arg(1), In: "h4", Outcome: Stopped,
			Steps: []StepRecord{{Name: regradeStep, Begun: ago("1h")}}})
	case "stepped": // stepped AGO: the outgoing server was ordered to step down, and did
		for _, line := range []string{"step regrade " + arg(1), "called " + arg(1),
			"server " + f.in.Open.Out + " etcd-only ordered", "checks " + f.in.Open.Out + " api"} {
			f.apply(line)
		}
	case "k3s-settings": // k3s-settings HOST KEY=HASH...
		settings := map[string]string{}
		for _, pair := range w[2:] {
			key, hash, _ := strings.Cut(pair, "=")
			settings[key] = hash
		}
		f.host(arg(1)).Facts.K3sSettings = settings
	case "k3s-carry": // k3s-carry HOST KEY:DIGEST...; a key with "!" in front is fixed, and one without a digest is the host's own
		carry := &fitness.K3sCarry{Digests: map[string]string{}}
		for _, pair := range w[2:] {
			key, digest, travels := strings.Cut(pair, ":")
			if flag, isUnknown := strings.CutPrefix(key, "?"); isUnknown { // a flag that Suffrage does not know
				carry.Unknown, key = append(carry.Unknown, flag), flag
			}
			if !travels {
				carry.Own = append(carry.Own, key)
				continue
			}
			key, fixed := strings.CutPrefix(key, "!")
			if carry.Digests[key] = digest; fixed {
				carry.Fixed = append(carry.Fixed, key)
			}
		}
		f.host(arg(1)).Facts.K3sCarry = carry
	case "lacks": // lacks HOST THING...; without a thing it is prepared
		f.host(arg(1)).Facts.Prepared = &fitness.Preparation{Ready: len(w) == 2, Lacks: w[2:]}
	case "election":
		f.in.Policy.Limits.ElectionTimeout = fitness.Duration(f.in.Now.Sub(ago(arg(1))))
	case "target":
		f.in.Policy.Target = number(arg(1))
	case "maximum":
		f.in.Policy.Maximum = number(arg(1))
	case "viewed": // viewed AGO
		v.At = ago(arg(1))
	case "roster": // roster without HOST | twice HOST | empty
		switch arg(1) {
		case "without":
			v.Hosts = slices.DeleteFunc(v.Hosts, func(h Host) bool { return h.Name == arg(2) })
		case "twice":
			v.Hosts = append(v.Hosts, *f.host(arg(2)))
		default:
			v.Hosts = nil
		}
	default:
		return f.applySilence(w)
	}
	return nil
}

// open begins a swap under Term 1. Its snapshot is saved.
func (f *fleet) open(out, in string) {
	for i := range f.in.View.Hosts {
		h := &f.in.View.Hosts[i]
		h.Facts.Server = &fitness.ServerFacts{Role: "standby", Fenced: true}
		if slices.ContainsFunc(f.in.View.Members, func(m Member) bool { return m.Host == h.Name }) {
			h.Facts.Server = &fitness.ServerFacts{Role: "voter", Running: true, Datastore: true}
		}
	}
	for _, h := range f.in.View.Hosts {
		if h.Name != out && out != "" && in != "" {
			f.ping(out, h.Name, "300x300ms")
		}
	}
	f.in.Term = 1
	f.in.Policy.Mode, f.in.Policy.Soak = Active, fitness.Duration(30*time.Second)
	f.in.Now = f.in.Now.Add(-time.Minute)
	p, by := Plan{Out: out, In: in}, ByController
	if out != "" {
		p.OutMember = f.member(out).ID
	}
	if out == "" || in == "" {
		by = "anna"
	}
	op := Begin(f.in, p, 1, by, "https://"+in+":2380")
	f.in.Now = f.in.Now.Add(time.Minute)
	op.ID = "op"
	op.Snapshot = &SnapshotRef{Host: "h2", File: "op.db"}
	op.enterStep("snapshot", op.Begun)
	f.in.Open = &op
}

func (f *fleet) joined(host string, learner bool, at time.Time) {
	m := f.addMember(host)
	m.ID, m.Learner, m.Since = "m-new", learner, at
	f.agree()
	f.in.Open.enterStep("join", at)
	f.in.Open.InMember = m.ID
	f.host(host).Facts.Server = &fitness.ServerFacts{Role: "voter", Running: true, Datastore: true}
}

func (f *fleet) server(host string, words []string) {
	s := f.host(host).Facts.Server
	if s == nil {
		s = &fitness.ServerFacts{Role: "standby"}
		f.host(host).Facts.Server = s
	}
	for _, w := range words {
		switch w {
		case "fenced", "unfenced":
			s.Fenced, s.Unproven = w == "fenced", false
		case "unproven":
			s.Fenced, s.Unproven = false, true
		case "running", "stopped":
			s.Running = w == "running"
		case "datastore", "aside":
			s.Datastore = w == "datastore"
		case "voter", "standby":
			s.Role = w
		case "can-store":
			s.CanStoreSwap = true
		case "stored":
			s.CanStoreSwap, s.StoredSwap = true, f.in.Open.ID
		case "gentle":
			s.LeavesGently = true
		case "checks-orders":
			s.ChecksOrders = true
		case "ordered": // its agent has seen the operation's Term
			s.Term = 1
		case "full", "etcd-only":
			s.Grade, s.Stepped = fitness.Grade(w), w == "etcd-only"
		case "own": // by K3s's own settings
			s.Stepped = false
		case "unauthorized":
			s.JoinError = "failed to validate token: not authorized"
		case "untold":
			s.Grade, s.Stepped = "", false
		case "none", "mute":
			f.host(host).Facts.Server = nil
			if w == "mute" {
				f.host(host).Facts.ServerError = "no answer from systemd"
			}
		case "saved":
			s.Snapshots = append(s.Snapshots,
				fitness.SnapshotFacts{Operation: f.in.Open.ID, File: "op.db", Revision: 9, Size: 1 << 20, Hash: "abc"})
		default:
			panic(w)
		}
	}
}
