package life

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// K3s's own procedures, typed as its documentation gives them. The owner edits only files of their own.

// typeK3s types a line of a procedure in root's shell, which has none of the variables of K3s's unit.
func (l *life) typeK3s(h *host, line string) string {
	r := l.tryK3s(h, line)
	if !r.ok() {
		l.giveUp(k3sWorks, "on %s: %s: exit code %d: %s\n%s", h.Name(), line, r.code, lastLines(r.printed, 3), h.k3sLog())
	}
	return r.printed
}

// tryK3s is typeK3s for a line that may fail.
func (l *life) tryK3s(h *host, line string) result {
	clear(l.surveyed)
	l.note("on %s: %s", h.Name(), line)
	return l.inBackground(h, "env HOME=/root PATH=/usr/local/sbin:/usr/local/bin:$PATH "+line)()
}

func (h *host) k3sLog() string {
	log, _ := h.sh("journalctl -q -o cat -u k3s -u k3s-agent -n 12 | cut -c1-240") // it only explains a failure
	return log
}

// awaitK3sServer waits until a server's etcd takes a write, and its API server is ready.
func (l *life) awaitK3sServer(h *host) {
	err := within(kubernetesStart, func() error {
		if !h.Listens(etcdPort) || !l.probe(h, h).writes {
			return errors.New("its etcd takes no write")
		}
		_, err := h.sh("kubectl get --raw /readyz --request-timeout 10s")
		return err
	})
	if err != nil {
		l.giveUp(k3sWorks, "K3s's server does not start on %s: %v\n%s", h.Name(), err, h.k3sLog())
	}
}

// restartK3sServers restarts one after the other.
func (l *life) restartK3sServers(servers ...*host) {
	for _, h := range servers {
		l.typeK3s(h, "systemctl restart k3s")
		l.awaitK3sServer(h)
	}
}

func (l *life) restartK3sAgents() {
	const isUp = "journalctl -q -g 'agent is up and running' _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID k3s-agent)"
	for _, h := range l.withRole("standby") {
		l.typeK3s(h, "systemctl stop k3s-agent")
		l.typeK3s(h, "systemctl start --no-block k3s-agent") // an agent that is refused keeps trying
		err := within(kubernetesStart, func() error {
			_, err := h.sh(isUp)
			if err != nil && h.k3sToken == "" { // K3s's steps leave such a host out, so status has to ask for its token
				if s, _ := ask[status](l.desk(), "status"); s.hasWrongToken(h) {
					l.printStatus(l.desk())
					l.setK3sToken(h, l.desk().serverToken())
					l.typeK3s(h, "systemctl restart --no-block k3s-agent")
				}
			}
			return err
		})
		if err != nil {
			l.giveUp(k3sWorks, "K3s's agent does not start on %s:\n%s", h.Name(), h.k3sLog())
		}
	}
}

func (l *life) otherVoters(h *host) []*host {
	return slices.DeleteFunc(l.withRole("voter"), func(other *host) bool { return other == h })
}

// rotateToken rotates the token on one server. Status has to name the others until they have the new one.
func (l *life) rotateToken(a args) {
	first, others, began := a.hosts[0], l.otherVoters(a.hosts[0]), time.Now()
	l.k3sPassword = rand.Text()
	l.typeK3s(first, "k3s token rotate --token "+first.serverToken()+" --new-token "+l.k3sPassword)
	token := l.tokenFrom(first)
	l.setK3sToken(first, token)
	l.awaitWrongTokens(first, others)
	for _, h := range l.members() {
		l.setK3sToken(h, token)
	}
	l.restartK3sServers(append([]*host{first}, others...)...)
	l.restartK3sAgents()
	l.awaitWrongTokens(first, nil)
	if _, err := l.awaitBackupAfter(began); err != nil {
		l.violate(k3sWorks, "the new token brings no new backup: %v", err)
	}
}

func (s status) hasWrongToken(h *host) bool {
	return slices.Contains(s.Decision.K3sProblems, k3sProblem{h.Name(), "token-wrong"})
}

// awaitWrongTokens waits until status says of just these servers that their token would not start them.
func (l *life) awaitWrongTokens(desk *host, want []*host) {
	for began := time.Now(); ; pauseSince(began) {
		s, err := ask[status](desk, "status")
		named := slices.DeleteFunc(l.withRole("voter"), func(h *host) bool { return !s.hasWrongToken(h) })
		if err == nil && slices.Equal(named, want) {
			l.printStatus(desk)
			return
		}
		if time.Since(began) > patience {
			l.violate(statusTrue, "the token is wrong on [%s], and status names [%s] (error: %v)", names(want), names(named), err)
			return
		}
	}
}

// rotateK3sCA gives K3s new CAs, which the old ones have signed. Each token with the hash of the CA changes too.
func (l *life) rotateK3sCA(a args) {
	if !l.lab.RealK3s {
		l.skip("the stand-in cannot rotate its CAs")
		return
	}
	const staged, ca = k3sServerDir + "rotate-ca", "tls/server-ca.crt"
	first := a.hosts[0]
	l.stageK3sCAs(first, staged)
	l.typeK3s(first, "k3s certificate rotate-ca --path="+staged)
	l.restartK3sServers(first)
	for _, h := range l.members() {
		if strings.HasPrefix(h.k3sToken, "K10") {
			l.setK3sToken(h, first.serverToken())
		}
		h.image = "" // it has the old CA
	}
	l.restartK3sServers(l.otherVoters(first)...)
	l.restartK3sAgents()
	for _, h := range l.withRole("voter") {
		if !slices.Equal(h.read(k3sServerDir+ca), first.read(staged+"/"+ca)) {
			l.violate(k3sWorks, "%s keeps the old CA", h.Name())
		}
	}
}

// rotateK3sCertificates renews the certificates of one server. Suffrage reaches etcd with one of them.
func (l *life) rotateK3sCertificates(a args) {
	if !l.lab.RealK3s {
		l.skip("the stand-in renews its certificates at each start")
		return
	}
	h := a.hosts[0]
	l.typeK3s(h, "systemctl stop k3s")
	l.typeK3s(h, "k3s certificate rotate")
	l.typeK3s(h, "systemctl start k3s")
	l.awaitK3sServer(h)
}

var savedSnapshot = regexp.MustCompile(`on-demand-h\d-\d+`)

// saveK3sSnapshot returns the file, and how many numbered keys it has at least.
func (l *life) saveK3sSnapshot(h *host) (file string, kept int64) {
	kept = l.clients.acknowledged.Load()
	l.awaitK3sServer(h) // now it has those writes
	return k3sServerDir + "db/snapshots/" + savedSnapshot.FindString(l.typeK3s(h, "k3s etcd-snapshot save")), kept
}

// resetK3s restores a snapshot on one server, and lets the others join it. With "new-url" the owner names that server
// in their K3S_URL, and with "same-url" changes no setting.
func (l *life) resetK3s(a args) {
	first, others := a.hosts[0], l.otherVoters(a.hosts[0])
	snapshot, kept := l.saveK3sSnapshot(first)
	l.checkWrites()
	for _, h := range l.withRole("voter") {
		l.typeK3s(h, "systemctl stop k3s")
	}
	l.clients.allowLoss(kept)
	l.typeK3s(first, "k3s server --cluster-reset --cluster-reset-restore-path="+snapshot)
	l.clients.record()
	l.typeK3s(first, "systemctl start k3s")
	l.awaitK3sServer(first)
	for _, h := range others {
		if a.word == "new-url" {
			l.setK3sVariable(h, "K3S_URL", k3sURL(first))
		}
		l.rejoinK3s(h)
	}
	l.acceptCluster(first)
}

// resetK3sMembers makes one server the only member, without a snapshot. The others join it again.
func (l *life) resetK3sMembers(a args) {
	first, others := a.hosts[0], l.otherVoters(a.hosts[0])
	defer l.pauseIf(a.word == "paused")()
	l.resetK3sTo(first, others)

	for _, h := range others {
		l.rejoinK3s(h)
	}
	l.acceptCluster(first)
}

// resetK3sTo stops all servers, and starts the first one as the only member.
func (l *life) resetK3sTo(first *host, others []*host) {
	l.checkWrites()
	kept := l.clients.acknowledged.Load()
	l.awaitK3sServer(first) // now it has those writes
	for _, h := range append(slices.Clone(others), first) {
		l.typeK3s(h, "systemctl stop k3s")
	}
	l.clients.allowLoss(kept)

	l.typeK3s(first, "cp -a /var/lib/rancher/k3s/server/db /root/db-before-reset")
	l.typeK3s(first, "k3s server --cluster-reset")
	l.clients.record()
	l.typeK3s(first, "systemctl start k3s")
	l.awaitK3sServer(first)
	l.letControllerAct(first)
	for _, h := range others {
		l.awaitK3sProblem(first, h, "member-missing")
	}
	l.checkTruth(first)
}

// pauseIf pauses Suffrage for a procedure, as the manual advises. Many owners do not.
func (l *life) pauseIf(pauses bool) (resume func()) {
	if !pauses {
		return func() {}
	}
	l.need(l.do(l.desk(), "sudo suffrage pause"))
	return func() { l.need(l.do(l.desk(), "sudo suffrage resume")) }
}

// letControllerAct waits until a controller has had some rounds. Owners are slower than this test, so in mode active
// a controller sees each stage of a procedure.
func (l *life) letControllerAct(desk *host) {
	if l.status.Mode != "active" {
		return
	}
	l.require(k3sWorks, func() error {
		return within(patience, func() error {
			s, err := ask[status](desk, "status")
			return cmp.Or(err, failIf(s.Controller == nil, "no controller leads"))
		})
	})
	time.Sleep(2 * hold)
}

// acceptCluster lets Suffrage go on after a reset by K3s's steps.
func (l *life) acceptCluster(first *host) {
	l.recover(selfRepair)
	for _, a := range findAdvice(l.printStatus(first).printed) {
		if runs(a.line, "cluster accept") { // it is the owner's choice, so a recovery does not type it
			l.need(l.do(first, a.line))
		}
	}
	err := within(maxGap, func() error {
		s, err := l.look()
		replaced := slices.Contains(s.Decision.Refusals, struct{ Code string }{"cluster-replaced"})
		return errors.Join(err, failIf(replaced, "Suffrage does not accept the restored cluster"))
	})
	if err != nil {
		l.violate(adviceWorks, "%v", err)
	}
}

// rejoinK3s deletes the datastore of a stopped server, and starts it.
func (l *life) rejoinK3s(h *host) {
	l.typeK3s(h, "rm -rf "+k3sServerDir+"db/")
	l.typeK3s(h, "systemctl start --no-block k3s") // systemd repeats a start that fails
	l.awaitK3sServer(h)
}

// deleteNode takes a server out of the cluster, and lets it join again.
func (l *life) deleteNode(a args) {
	h := a.hosts[0]
	desk := l.desk(h)
	defer l.pauseIf(a.word == "paused")()
	l.typeK3s(h, "systemctl stop k3s")
	l.removeNode(desk, h)
	l.letControllerAct(desk)
	l.checkTruth(desk)
	l.rejoinK3s(h)
}

// removeNode deletes a host's Node, and waits until K3s has removed its member, if it has one.
func (l *life) removeNode(desk, h *host) {
	l.typeK3s(desk, "kubectl delete node "+h.Name())
	l.intent.forget(h.Name()) // its marks were on the Node
	err := within(patience, func() error {
		ctx, cancel := context.WithTimeout(l.t.Context(), callTimeout)
		defer cancel()
		list, err := l.clients.etcd.MemberList(ctx)
		if err != nil {
			return err
		}
		isOwn := func(m *pb.Member) bool { return strings.HasPrefix(m.Name, h.Name()+"-") }
		return failIf(slices.ContainsFunc(list.Members, isOwn), "etcd still lists its member")
	})
	if err != nil {
		l.giveUp(k3sWorks, "the Node of %s is deleted: %v", h.Name(), err)
	}
}

// splitRoles lets a server run only etcd, judges the fleet, and gives it the other roles again.
func (l *life) splitRoles(a args) {
	const file = k3sConfig + ".d/50-roles.yaml"
	h := a.hosts[0]
	l.transcribe("%s: the owner writes %s", h.Name(), file)
	l.put(h, file, "disable-apiserver: true\ndisable-controller-manager: true\ndisable-scheduler: true\n", 0o644)
	l.typeK3s(h, "systemctl restart k3s")
	l.letControllerAct(l.desk(h))
	l.judge()
	if h.Listens(controllerManagerPort) {
		l.violate(k3sWorks, "the owner has made %s an etcd-only server, and it runs a controller manager", h.Name())
	}

	l.typeK3s(h, "rm "+file)
	l.restartK3sServers(h)
}

// changeK3sSetting changes a value in config.yaml on all servers. checkK3sSetting then looks at what K3s runs with.
func (l *life) changeK3sSetting(args) {
	l.snapshotCount++
	for _, h := range l.withRole("voter") {
		h.snapshotCount = l.snapshotCount
		l.writeK3sConfig(h, true)
	}
	l.restartK3sServers(l.withRole("voter")...)
}

var snapshotCountSetting = regexp.MustCompile(`snapshot-count"?: ?(\d+)`)

// checkK3sSetting checks that each server runs with the value that the owner last gave to the servers of that time.
func (l *life) checkK3sSetting() {
	if !l.setup.has(embedded|native) || l.adopted.Load() || l.snapshotCount == defaultSnapshotCount {
		return
	}
	for _, h := range l.withRole("voter") {
		found := snapshotCountSetting.FindStringSubmatch(string(h.read(k3sServerDir + "db/etcd/config")))
		if found == nil || found[1] != fmt.Sprint(l.snapshotCount) {
			l.violate(k3sWorks, "the owner has set snapshot-count to %d, and %s runs with %q", l.snapshotCount, h.Name(), found)
		}
	}
}

// upgradeBesideK3s installs the package under test. It must repair what the release has left, and leave K3s running.
func (l *life) upgradeBesideK3s() {
	starts := func() []string {
		return onEach(l.members(), func(h *host) string {
			ids, err := h.sh("systemctl show -P InvocationID k3s k3s-agent")
			return fmt.Sprint(h.Name(), strings.Fields(ids), err)
		})
	}
	before := starts()
	for _, h := range l.hosts {
		h.InstallPackage(false)
	}
	l.recover(selfRepair)
	for _, h := range l.withRole("voter") {
		err := within(patience, func() error {
			node, err := h.sh("kubectl get node " + h.Name() + " -o json")
			if err != nil {
				return err
			}
			return failIf(strings.Contains(node, "etcd.k3s.cattle.io/removed-node-name"), "its Node says that its member was removed")
		})
		if err != nil {
			l.violate(k3sWorks, "%s votes: %v", h.Name(), err)
		}
	}
	if after := starts(); !slices.Equal(before, after) {
		l.violate(nothingUnasked, "the upgrade has restarted K3s: its starts were %s, and are %s", before, after)
	}
}
