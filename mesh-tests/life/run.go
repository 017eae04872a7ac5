package life

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// life is a plan that runs. Only one goroutine changes it: a step that runs beside another one does so while the
// other one's command goes on in its own process.
type life struct {
	t          *testing.T
	lab        Lab
	plan       Plan
	setup      *setup
	transcript *os.File

	hosts   []*host
	away    *host // it is switched off for several steps
	clients *clients
	inbox   inbox
	status  status // the last one that was read
	// surveyed has what status printed in the last survey, so that checkTruth need not run it again.
	surveyed map[*host]result
	intent   intent
	growth   growth

	restraints restraints
	judged     map[string]bool // the IDs of the operations that property 9 has judged
	lastJudged time.Time

	privateKey, publicKey string       // for backups
	ahead                 atomic.Int64 // how far the weeks have moved all clocks, in nanoseconds
	clockMoved            atomic.Bool  // since the last count of what grows
	adopted               atomic.Bool  // K3s has moved to Suffrage's etcd
	podsChecked           time.Time    // the writes of pods are judged up to then
	lastJoin              time.Time
	regrows               bool // it was restored, so its target follows the hosts that join
	findings              []string
	tried                 *Plan // the steps that have run

	checkpoints []checkpoint
	// These are what the owner has last chosen for K3s.
	k3sPassword     string
	snapshotCount   int
	encryptsSecrets bool

	// These are of the present step.
	number      int
	began       time.Time
	disturbance *Step  // set until it has happened
	refusal     string // the words of the refusal that the plan expects, until it has come
	hints       []hint // of errors, the newest first
	isBeside    bool   // the step that runs now is the second of its line
	ownOutage   bool   // the test itself may have cost the quorum
	keepsRoles  bool   // no vote may move in it
	missed      bool   // it did not go as its line says, so it does not count as tried
	showedLogs  bool
}

// Run runs a plan. It fails the test for each property that does not hold, and for each step that goes wrong
// (outcome.go). A life goes on after a finding as long as the fleet recovers. tried gets the steps that were carried
// out and passed, also if the test ends early.
func Run(t *testing.T, lab Lab, p Plan, tried *Plan) {
	l := &life{t: t, lab: lab, plan: p, setup: findSetup(p.Fleet.Setup), intent: intent{"mode": {"dry-run"}}, growth: growth{}, tried: tried, began: time.Now()}
	l.surveyed, l.judged, l.lastJudged = map[*host]result{}, map[string]bool{}, l.began
	l.k3sPassword, l.snapshotCount = "secret", defaultSnapshotCount
	l.encryptsSecrets = l.setup.has(custom)
	if l.setup.quickStart {
		l.snapshotCount++
	}
	*tried = Plan{Fleet: p.Fleet}
	if l.setup.has(realK3s) && !lab.RealK3s {
		t.Fatalf("the set-up %s needs a real K3s: set K3S_BIN", l.setup.name)
	}
	if l.setup.has(installer) && lab.Installer == "" {
		t.Fatalf("the set-up %s needs K3s's install.sh: set K3S_INSTALLER", l.setup.name)
	}
	t.Logf("the plan, in %s:\n%s", lab.Dir, p)
	l.must(os.WriteFile(filepath.Join(lab.Dir, "plan.life"), []byte(p.String()), 0o644))
	var err error
	l.transcript, err = os.Create(filepath.Join(lab.Dir, "transcript.txt"))
	l.must(err)
	t.Cleanup(func() { l.transcript.Close() })
	defer l.report()

	l.found()
	l.judge()
	l.checkDNS()
	for _, s := range p.Steps {
		l.step(s)
	}
	if l.away != nil {
		l.step(Step{Action: Action{Kind: "switch-on"}})
	}
	l.checkDNS()
}

func (l *life) step(s Step) {
	defer l.catchAbandonedStep()
	l.takeImages()
	l.number++
	l.checkpoints = append(l.checkpoints, checkpoint{l.now(), l.clients.acknowledged.Load()})
	earlierFindings := len(l.findings)
	l.began, l.disturbance, l.refusal, l.hints, l.missed, l.showedLogs = time.Now(), nil, s.Refusal, nil, false, false
	l.keepsRoles = findKind(s.Kind).is(keepsRoles)
	l.inbox.clear()
	l.note("STEP %d: %s", l.number, s)
	if s.At > 0 {
		l.disturbance = &s
	}
	if !l.act(s.Action) {
		return
	}
	if l.refusal != "" {
		l.fail("the plan expects a refusal with %q, and none came", l.refusal)
	}
	done, counts := s, !l.missed && s.Refusal == ""
	if l.disturbance != nil {
		l.miss("the command ended before report %d, so it was not disturbed", s.At)
		done, l.disturbance = Step{Action: s.Action}, nil
	}
	l.judge()
	if counts && len(l.findings) == earlierFindings {
		l.tried.Steps = append(l.tried.Steps, done)
	}
}

// args are the arguments of a step: its hosts in their order, and the word that it has chosen.
type args struct {
	hosts []*host
	word  string
}

// act runs an action, unless the fleet has no host for one of its roles.
func (l *life) act(action Action) bool {
	k := findKind(action.Kind)
	if l.away != nil && !k.is(whileAway) {
		l.skip("%s is switched off", l.away.Name())
		return false
	}
	if !l.setup.has(k.only) {
		l.skip("the set-up %s has no such step", l.setup.name)
		return false
	}
	var a args
	for i, slot := range k.slots() {
		if !isHostSlot(slot) {
			a.word = action.Args[i]
			continue
		}
		h := l.resolve(action.Args[i])
		if h == nil {
			l.skip("no host is %s", action.Args[i])
			return false
		}
		l.note("%s is %s", action.Args[i], h.Name())
		a.hosts = append(a.hosts, h)
	}
	l.ownOutage = l.ownOutage || k.is(outage) || k.is(fault) && l.isBeside
	k.run(l, a)
	return true
}

func (l *life) runBeside(action Action) {
	l.isBeside = true
	defer func() { l.isBeside = false }()
	l.act(action)
}

// resolve returns the running host that has a role, or nil.
func (l *life) resolve(role string) (h *host) {
	switch parts := rolePattern.FindStringSubmatch(role); {
	case role == "leader":
		h = l.host(l.status.Leader)
	case role == "ca":
		h = l.host(l.status.Authority.Host)
	case role == "controller" && l.status.Controller != nil:
		h = l.host(l.status.Controller.Host)
	case parts[1] == "h":
		h = l.host(role)
	case parts[1] != "":
		n, _ := strconv.Atoi(parts[2])
		if hosts := l.withRole(parts[1]); n <= len(hosts) {
			h = hosts[n-1]
		}
	}
	if h == nil || !h.Running() {
		return nil
	}
	return h
}

// withRole returns the running voters, standbys or spares, by name.
func (l *life) withRole(role string) []*host {
	return slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool {
		if role == "spare" {
			return h.member.Load() || !h.Running()
		}
		return !h.usable() || l.status.role(h.Name()) != role
	})
}

func (l *life) members() []*host {
	return slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool { return !h.member.Load() })
}

func (l *life) host(name string) *host {
	if i := slices.IndexFunc(l.hosts, func(h *host) bool { return h.Name() == name }); i >= 0 {
		return l.hosts[i]
	}
	return nil
}

// transcribe writes to the transcript, and note to the test's log too.
func (l *life) transcribe(format string, args ...any) {
	fmt.Fprintf(l.transcript, "%s %s\n", time.Now().Format("15:04:05.0"), fmt.Sprintf(format, args...))
}

func (l *life) note(format string, args ...any) {
	l.transcribe("# "+format, args...)
	fmt.Fprintf(l.t.Output(), "%s %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

func (l *life) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatalf("the lab has failed, which says nothing about Suffrage: %v", err)
	}
}

// violate fails the test for a property that does not hold.
func (l *life) violate(p property, format string, args ...any) {
	l.fail("property %s: %s", p, fmt.Sprintf(format, args...))
}

// require retries what a property has to read. If that keeps failing, the property fails too.
func (l *life) require(p property, read func() error) (ok bool) {
	err := within(maxGap, read)
	if err != nil {
		l.violate(p, "it cannot be judged: %v", err)
	}
	return err == nil
}

// fail reports a finding. One that repeats counts once.
func (l *life) fail(format string, args ...any) {
	text := strings.TrimSpace(fmt.Sprintf(format, args...))
	if slices.ContainsFunc(l.findings, func(f string) bool { return strings.HasSuffix(f, text) }) {
		return
	}
	l.findings = append(l.findings, fmt.Sprintf("step %d, %s", l.number, text))
	l.note("FAILED: %s", text)
	l.t.Fail()
	if l.showedLogs {
		return
	}
	l.showedLogs = true
	for _, h := range l.hosts {
		if !h.impaired.Load() {
			if out, _ := h.sh(fmt.Sprintf(warningsScript, l.began.Unix())); out != "" {
				fmt.Fprintf(l.t.Output(), "the last warnings on %s in this step:\n%s", h.Name(), out)
			}
		}
	}
}

// warningsScript leaves out etcd's warnings, because it repeats them many times a second.
const warningsScript = `log() { journalctl -q -o cat --since @%d "$@" | cut -c1-240 | tail -4; }
log -u suffrage-agent -u suffrage-controller -u suffrage-authority -g 'level=(WARN|ERROR)|^suffrage:|Failed with'
log -u suffrage-member -g 'level=ERROR|^suffrage:|^panic|Failed with'`

// giveUp is violate for a fleet that cannot go on.
func (l *life) giveUp(p property, format string, args ...any) {
	l.violate(p, format, args...)
	if l.clients != nil {
		fmt.Fprint(l.t.Output(), l.printStatus(l.desk()).printed)
	}
	if !l.lab.Holds {
		l.t.FailNow()
	}
	l.holdHosts()
}

// report ends a life. For one that has failed it saves the journals.
func (l *life) report() {
	for _, h := range l.hosts {
		h.stopAPIServer()
	}
	if l.t.Failed() {
		l.saveJournals()
		ran := Plan{l.plan.Drawn, l.plan.Fleet, l.plan.Steps[:min(l.number, len(l.plan.Steps))]}
		l.t.Logf("this life has failed:\n%s\n\n%s\nThe transcript and the journals are in %s. To run it again: make life PLAN=%[3]s/plan.life",
			strings.Join(l.findings, "\n"), ran, l.lab.Dir)
	}
}

func (l *life) saveJournals() {
	for _, h := range l.hosts {
		script := "journalctl -q -o short-precise" + when(h.inDocker, "; cat /srv/docker/containers/*/*.log")
		journal, _ := h.sh(script) // a host that is off has none
		if err := os.WriteFile(filepath.Join(l.lab.Dir, h.Name()+".log"), []byte(journal), 0o644); err != nil {
			l.note("the journal of %s is not saved: %v", h.Name(), err)
		}
	}
}
