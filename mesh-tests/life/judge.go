package life

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"suffrage/membership/etcd"
)

// property is something that holds throughout a life.
type property string

const (
	noWriteLost    property = "1 (no acknowledged write is lost)"
	quorumKept     property = "2 (no command and no automatic step costs the quorum)"
	oneCluster     property = "3 (at most one cluster takes writes)"
	statusTrue     property = "4 (status is true)"
	adviceWorks    property = "5 (advice works)"
	nothingUnasked property = "6 (nothing changes unasked)"
	restartWorks   property = "7 (it survives a restart)"
	nothingGrows   property = "8 (nothing grows without a bound)"
	mission        property = "9 (the mission)"
	k3sWorks       property = "10 (K3s's own procedures work)"
	oneRole        property = "11 (each host runs K3s in one role)"
)

// judge checks the properties after a step. The step "restart" checks the seventh, and "slow-voter" the first half
// of the ninth.
func (l *life) judge() {
	defer clear(l.surveyed)
	if len(l.members()) == 0 {
		l.judgeWithoutFleet()
		return
	}
	if l.away == nil {
		l.recover(selfRepair)
	} else if err := l.awaitIdle(); err != nil {
		l.note("%v", err) // the work may need the host that is off
		l.requireStatus()
	}
	l.awaitKubeAPIServers()
	l.checkK3sRoles()
	l.checkPodWrites()
	l.checkWrites()
	l.ownOutage = false
	l.clients.record()
	l.checkTruth(l.desk())
	if standbys := l.withRole("standby"); len(standbys) > 0 {
		l.checkTruth(standbys[l.number%len(standbys)])
	}
	l.checkIntent()
	l.checkK3sSetting()
	l.checkSecrets()
	l.checkOperations(l.desk())
	l.checkEquipment(l.desk())
	l.checkGrowth()
}

// judgeWithoutFleet checks what holds for a K3s cluster whose hosts have all left.
func (l *life) judgeWithoutFleet() {
	l.checkK3sRoles()
	l.checkPodWrites()
	l.checkWrites()
	l.ownOutage = false
	l.clients.record()
	l.observe(l.hosts[0])
}

func (l *life) checkWrites() {
	lost, outage := l.clients.judge()
	if outage != nil && !l.ownOutage {
		l.violate(quorumKept, "%v", outage)
	}
	if lost != nil {
		l.violate(noWriteLost, "%v", lost)
	}
}

// observe probes every etcd that runs, also on hosts that the fleet has given up.
func (l *life) observe(from *host) (o observation) {
	voters := *l.clients.voters.Load()
	clusters := map[uint64][]*host{}
	var serving []*host
	probes, clientErrors := make([]probe, len(l.hosts)), make([]error, len(l.hosts))
	var all sync.WaitGroup
	for i, h := range l.hosts {
		if h.Listens(peerPort) && !h.impaired.Load() {
			all.Go(func() { probes[i] = l.probe(h, h) })
		}
		if h.usable() {
			o.controller = o.controller || h.Listens(controllerPort)
			all.Go(func() { clientErrors[i] = cmp.Or(l.writeAsAPIServer(h), l.writeToKubeAPIServer(h)) })
		}
	}
	all.Wait()
	for i, h := range l.hosts {
		if probes[i].writes {
			clusters[probes[i].cluster] = append(clusters[probes[i].cluster], h)
		}
		if probes[i].reads && slices.Contains(voters, h) {
			serving = append(serving, h)
		}
	}
	servesAPI := func(h *host) bool { return h.Listens(apiServerPort) }
	if l.setup.has(embedded) && !slices.ContainsFunc(l.hosts, servesAPI) {
		o.clientError = "no API server runs"
	}
	if err := cmp.Or(clientErrors...); err != nil {
		o.clientError = err.Error()
	}
	if len(clusters) > 1 {
		var each []string
		for id, hosts := range clusters {
			each = append(each, fmt.Sprintf("cluster %x on %s", id, names(hosts)))
		}
		slices.Sort(each)
		l.violate(oneCluster, "writes succeed in %s", strings.Join(each, " and in "))
	}
	o.voters, o.serving, o.clusters, o.reaches = len(voters), len(serving), len(clusters), l.probe(from, serving...).reads
	return o
}

const controllerPort = 7402

// checkTruth compares the status on a host with what clients see. The fleet may change between the two looks, so
// only a difference that lasts counts.
func (l *life) checkTruth(h *host) {
	err := within(maxGap, func() error {
		r, isFresh := l.surveyed[h]
		if delete(l.surveyed, h); !isFresh {
			r = l.printStatus(h)
		}
		return checkStatus(r.printed, r.code, l.observe(h))
	})
	if err != nil {
		l.violate(statusTrue, "on %s %v", h.Name(), err)
	}
}

// requireStatus reads the status anew. It returns false, and fails the life, if it cannot.
func (l *life) requireStatus() bool {
	return l.require(statusTrue, func() error {
		_, err := l.look()
		return err
	})
}

// checkIntent compares the mode, marks and shared settings with what the owner last set. Its first try takes the marks
// from the last look.
func (l *life) checkIntent() {
	if h := l.desk(); l.compareIntent(h, l.status) != nil {
		l.require(nothingUnasked, func() error { return l.tryIntent(h) })
	}
}

// checkInterruptedIntent is checkIntent right after an interruption. The unfinished step may have cut one voter off, or
// left no cluster to ask. Without a cluster, the check at the end of the step has to do.
func (l *life) checkInterruptedIntent() {
	try := func() error {
		if l.tryIntent(l.desk()) == nil {
			return nil
		}
		return l.tryIntent(l.desk(l.desk()))
	}
	if !l.ownOutage {
		l.require(nothingUnasked, try)
	} else if err := try(); err != nil {
		l.note("the test may have stopped the cluster, so property 6 waits for the end of the step: %v", err)
	}
}

// tryIntent is compareIntent with a new status.
func (l *life) tryIntent(h *host) error {
	s, err := ask[status](h, "status")
	if err != nil {
		return err
	}
	return l.compareIntent(h, s)
}

// compareIntent reports what has changed unasked. It returns an error if the host cannot read the owner's choices.
func (l *life) compareIntent(h *host, s status) error {
	now, err := readChoices(h, s, l.members())
	if err != nil {
		return err
	}
	for _, change := range l.intent.check(now) {
		l.violate(nothingUnasked, "%s", change)
	}
	l.restraints.note(l.intent.restraint(), l.now())
	return nil
}

// readChoices returns the present values for an intent. It takes the marks and the target from a status.
func readChoices(h *host, s status, members []*host) (map[string]string, error) {
	if s.Leader == "" || !slices.Contains(modes, s.Mode) {
		return nil, fmt.Errorf("status on %s shows no leader or no mode", h.Name())
	}
	mode, err1 := ask[struct {
		Mode, Placement string
		Paused          bool
	}](h, "mode")
	shared, err2 := ask[struct {
		Copy     bool
		Settings []struct {
			Key, Value string
			Set        bool
		}
	}](h, "config show")
	if err := cmp.Or(err1, err2, failIf(shared.Copy, "%s shows only its own copy of the shared settings", h.Name())); err != nil {
		return nil, err
	}
	now := map[string]string{"mode": mode.Mode, "placement": mode.Placement, "paused": fmt.Sprint(mode.Paused), "target": fmt.Sprint(s.Target)}
	for _, h := range s.Hosts {
		for key, mark := range map[string]*struct{ Value bool }{"eligible": h.Mark.Eligible, "pinned": h.Mark.Pinned, "witness": h.Mark.Witness} {
			if slices.ContainsFunc(members, func(m *host) bool { return m.Name() == h.Host }) {
				now[key+" "+h.Host] = fmt.Sprint(mark != nil && mark.Value)
			}
		}
	}
	for _, setting := range shared.Settings {
		if now[setting.Key] = unset; setting.Set {
			now[setting.Key] = setting.Value
		}
	}
	return now, nil
}

// watchMode reads the stored mode until check is called. A command must not change it even for a while, because an
// interruption would leave it so.
func (l *life) watchMode() (check func()) {
	before, seen := l.intent["mode"], map[string]bool{}
	ctx, cancel := context.WithCancel(l.t.Context())
	read := func(ctx context.Context) error {
		ctx, done := context.WithTimeout(ctx, time.Second)
		defer done()
		policy, err := etcd.LoadPolicy(ctx, l.clients.etcd)
		if err == nil && policy.Mode != nil {
			seen[policy.Mode.Value] = true
		}
		return err
	}
	wasRead := false
	var reading sync.WaitGroup
	reading.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(lookPause) {
			wasRead = read(ctx) == nil || wasRead
		}
	})
	return func() {
		cancel()
		reading.Wait()
		if !wasRead && !l.ownOutage {
			l.require(nothingUnasked, func() error { return read(l.t.Context()) })
		}
		for mode := range seen {
			if before != nil && !slices.Contains(before, mode) && !slices.Contains(l.intent["mode"], mode) {
				l.violate(nothingUnasked, "the mode was %s during the command, but the owner left it at %s", mode, strings.Join(before, " or "))
			}
		}
	}
}

// checkEquipment checks that a host still has the backup key and the notification URL that the owner gave it.
func (l *life) checkEquipment(h *host) {
	if !h.equipped {
		return
	}
	l.checkBackupKey(h)
	if err := l.sendTestMessage(h); err != nil {
		l.violate(nothingUnasked, "%s sends no notifications, and nothing said so: %v", h.Name(), err)
		h.equipped = false
	}
	l.equip(h)
}

func (l *life) checkBackupKey(h *host) {
	if r := l.terminal(h, "sudo suffrage snapshot key", nil); !strings.Contains(r.printed, l.publicKey) {
		l.violate(nothingUnasked, "%s has lost its backup key, and nothing said so: %s", h.Name(), lastLines(r.printed, 3))
		h.equipped = false
	}
}

func (l *life) sendTestMessage(h *host) error {
	count := func() int { return strings.Count(l.inbox.text(), "Notifications from "+h.Name()+" arrive here") }
	before := count()
	r := l.terminal(h, "sudo suffrage notify test", nil)
	return failIf(count() == before, "no test message arrives: %s", lastLines(r.printed, 3))
}

func (l *life) checkGrowth() {
	hosts := slices.DeleteFunc(l.members(), func(h *host) bool { return !h.usable() })
	count := func(h *host) string {
		counted, _ := h.sh(countScript) // a failure leaves it incomplete, and is tried again below
		return counted
	}
	clockMoved := l.clockMoved.Swap(false)
	for i, counted := range onEach(hosts, count) {
		h := hosts[i]
		if checkCounted(counted, h.inDocker) != nil {
			l.require(nothingGrows, func() (err error) {
				if counted, err = h.sh(countScript); err == nil {
					err = checkCounted(counted, h.inDocker)
				}
				return failIf(err != nil, "on %s: %v", h.Name(), err)
			})
		}
		l.transcribe("%s has:\n%s", h.Name(), counted)
		for _, leak := range l.growth.check(h.Name(), counted, clockMoved) {
			l.violate(nothingGrows, "%s", leak)
		}
	}
}

// inbox is the owner's webhook. It has the notifications of the present step.
type inbox struct {
	url      string
	mu       sync.Mutex
	messages []string
}

func (l *life) openInbox() {
	listener, err := net.Listen("tcp", net.JoinHostPort(l.lab.Address, "0"))
	l.must(err)
	l.inbox.url = "generic+http://" + listener.Addr().String() + "/hook"
	server := &http.Server{ReadHeaderTimeout: callTimeout, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(io.LimitReader(r.Body, 64<<10))
		l.transcribe("notification:\n%s", body)
		l.inbox.mu.Lock()
		defer l.inbox.mu.Unlock()
		if !strings.Contains(string(body), "It lasted from") { // the advice of a resolved problem is void
			l.inbox.messages = append(l.inbox.messages, string(body))
		}
	})}
	go server.Serve(listener)
	l.t.Cleanup(func() { server.Close() })
}

func (in *inbox) text() string {
	in.mu.Lock()
	defer in.mu.Unlock()
	return strings.Join(in.messages, "\n\n")
}

func (in *inbox) clear() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.messages = nil
}
