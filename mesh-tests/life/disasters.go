package life

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// The steps of docs/5-trouble/recovery.md: a loss, and the owner's way back.

// removeDead gives up a voter's member while its host stays in the fleet, as for a damaged datastore.
func (l *life) removeDead(a args) {
	h, voters := a.hosts[0], l.status.Voters
	l.do(h, "sudo systemctl stop "+l.etcdUnit())
	l.checkTruth(l.desk(h))
	l.inActiveMode(func() {
		if r := l.command(l.desk(h), "suffrage remove-dead "+h.Name()); !r.ok() && !r.interrupted {
			l.need(r)
		}
		_ = l.awaitIdle()
	})
	if !l.requireStatus() || l.status.role(h.Name()) == "voter" { // it was interrupted before it had asked for anything
		l.do(h, "sudo systemctl start "+l.etcdUnit())
		return
	}
	l.setTarget(voters)
}

// replace gives up a voter's host. Afterwards that returns with its old disk, or is reinstalled.
func (l *life) replace(a args) {
	h := a.hosts[0]
	l.lose(h)
	l.replaceLost(h, a.word == "returns" && !h.hasK3s) // TestPodsRemovedServersReturn brings a K3s server back
}

func (l *life) replaceLost(h *host, returns bool) {
	desk, line := l.desk(), "sudo suffrage host replace "+h.Name()
	l.checkTruth(desk)
	lines := findJoinLines(l.need(l.complete(desk, line)).printed)
	waitsForHost := len(lines) > 0
	if returns {
		h.SwitchOn()
		time.Sleep(hold / 3)
		l.observe(h)
		l.left(h, l.do(h, "sudo suffrage leave"))
	} else {
		l.reinstall(h)
	}
	l.need(l.join(h, &lines, "", l.do))
	if waitsForHost {
		l.need(l.do(desk, line))
	}
}

// backupReturns is the time in which a host notices that its copy is gone, and sends another.
const backupReturns = 3 * time.Minute

// replaceHolder leaves the backup key on one voter, and reinstalls the host that has its only backup. Without a
// command there has to be a backup again.
func (l *life) replaceHolder(args) {
	sender := l.desk()
	for _, h := range l.members() {
		if h != sender {
			l.need(l.do(h, "sudo suffrage snapshot key --remove "+l.publicKey))
			h.equipped = false
		}
	}
	printed := l.need(l.do(sender, "sudo suffrage snapshot backup")).printed
	_, sentTo, _ := strings.Cut(printed, "sent it to")
	switch holder := l.host(hostPattern.FindString(sentTo)); {
	case holder == nil:
		l.giveUp(adviceWorks, "snapshot backup names no holder: %s", lastLines(printed, 3))
	case l.status.role(holder.Name()) == "voter":
		l.replace(args{hosts: []*host{holder}, word: "reinstalled"})
	default:
		l.reinstallStandby(args{hosts: []*host{holder}})
	}
	if err := within(backupReturns, func() error { return l.checkBackup(sender) }); err != nil {
		l.violate(nothingUnasked, "the only backup is gone: %v", err)
	}
	for _, h := range l.members() {
		l.equip(h)
	}
}

// checkBackup checks that the owner's key opens a bundle of the sender, on the host that status names.
func (l *life) checkBackup(sender *host) error {
	s, err1 := ask[status](sender, "status")
	files, err2 := ask[[]struct{ Host, Place, Path string }](sender, "snapshot list")
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	for _, b := range s.Backups {
		for _, f := range files {
			if b.Host == sender.Name() && f.Host == b.Host && slices.Contains(b.Places, f.Place) {
				r := l.terminal(sender, "sudo suffrage snapshot verify "+f.Path+" --key - <<<"+l.privateKey, nil)
				return failIf(!r.ok(), "%s cannot be read: %s", f.Path, lastLines(r.printed, 3))
			}
		}
	}
	return fmt.Errorf("status has the backups %+v, and the hosts have the files %+v", s.Backups, files)
}

var resetCALine = regexp.MustCompile(`sudo suffrage authority reset [0-9.:]+ \S+`)

// resetCA loses the only host with the CA. The others get a new CA, and then the host is replaced.
func (l *life) resetCA(args) {
	lost := l.resolve("ca")
	if lost == nil || l.status.role(lost.Name()) != "voter" {
		l.skip("no voter has the CA")
		return
	}
	l.need(l.do(lost, "sudo suffrage authority copies --none"))
	l.lose(lost)
	first := l.desk()
	printed := l.need(l.complete(first, "sudo suffrage authority reset")).printed
	line := resetCALine.FindString(withoutDocker(printed))
	if line == "" {
		l.giveUp(adviceWorks, "authority reset prints no line for the other hosts: %s", lastLines(printed, 6))
	}
	for _, h := range l.members() {
		if h != first {
			l.need(l.do(h, line))
			h.image = "" // nothing leads from its CA to the new one
		}
	}
	l.replaceLost(lost, false)
	l.need(l.do(first, "sudo suffrage authority copies"))
}

// reset loses all voters but one, and makes a new fleet there. Then the old hosts return, or only two reinstalled ones.
// With return-unseen the old voters boot while the survivor is cut off.
func (l *life) reset(a args) {
	survivor := a.hosts[0]
	others, voters, lines := l.resetTo(survivor)
	if a.word == "reinstalled" {
		l.joinReinstalled(others, lines)
		return
	}
	unseen := a.word == "return-unseen"
	if unseen {
		l.bootUnseen(voters, survivor)
	} else {
		for _, h := range voters {
			h.SwitchOn()
		}
		time.Sleep(hold)
	}
	l.observe(survivor)
	if started := withEtcd(voters); len(started) > 0 {
		l.violate(oneCluster, "the old voters %s can reach %s, and their etcd runs", names(started), survivor.Name())
		for _, h := range started {
			l.do(h, "sudo systemctl stop "+l.etcdUnit())
		}
	}
	l.inbox.clear()
	for _, h := range others {
		l.need(l.join(h, &lines, " --aside", l.do))
	}
	if !unseen && strings.Contains(l.inbox.text(), "there are two clusters") {
		l.violate(statusTrue, "a notification reports two clusters while the old hosts join the new one")
	}
}

// resetTo switches the other voters off, and resets the cluster to the survivor. It returns the other hosts, the voters
// among them, and the printed lines that let them join.
func (l *life) resetTo(survivor *host) (others, voters []*host, lines []string) {
	others = slices.DeleteFunc(l.members(), func(h *host) bool { return h == survivor })
	voters = slices.DeleteFunc(l.withRole("voter"), func(h *host) bool { return h == survivor })
	kept := l.clients.acknowledged.Load()
	l.must(within(maxGap, func() error {
		return failIf(!l.probe(survivor, survivor).reads, "%s does not catch up", survivor.Name())
	}))
	l.loseCluster(voters, kept)
	l.checkTruth(survivor)
	for _, h := range others {
		h.member.Store(false)
	}
	return others, voters, l.restored(survivor, "sudo suffrage cluster reset")
}

// bootUnseen lets the old voters form their cluster while the survivor is cut off. Then it gives them time to stop.
func (l *life) bootUnseen(voters []*host, survivor *host) {
	all := l.clients.etcd.Endpoints()
	l.clients.etcd.SetEndpoints(clientURLs([]*host{survivor})...) // with K3s both clusters accept the clients' certificates
	defer l.clients.etcd.SetEndpoints(all...)
	reconnect := survivor.CutLink()
	for _, h := range voters {
		h.SwitchOn()
	}
	formed := within(3*time.Minute, func() error {
		return failIf(slices.ContainsFunc(voters, func(h *host) bool { return !l.probe(h, h).writes }), "the old voters form no cluster")
	})
	reconnect()
	l.must(formed)
	_ = within(2*maxGap, func() error { return failIf(len(withEtcd(voters)) > 0, "the old cluster runs") }) // the caller judges
}

func withEtcd(hosts []*host) []*host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return !h.Listens(peerPort) })
}

// restore loses all hosts, and brings a bundle to three reinstalled ones.
func (l *life) restore(args) {
	const file = "/root/saved.age"
	inDocker := slices.DeleteFunc(l.members(), func(h *host) bool { return !h.inDocker })
	desk := l.desk(inDocker...)
	kept := l.clients.acknowledged.Load()
	_, err := desk.sh("rm -f " + file)
	l.must(err)
	l.need(l.do(desk, "sudo suffrage snapshot save --bundle "+file))
	l.restoreBundle(desk.read(file), kept)
}

// restoreBundle needs a bundle that has the writes up to kept.
func (l *life) restoreBundle(bundle []byte, kept int64) {
	const file, key = "/root/fleet.age", "/root/backup.key"
	old := l.members()
	l.loseCluster(old, kept)
	first := old[l.number%len(old)]
	l.reinstallAfterRestore(first)
	if l.setup.has(embedded) {
		l.startK3sServer(first, first)
		l.need(l.do(first, "sudo systemctl stop k3s"))
		// The clients may have written to this empty cluster, which the restore replaces.
		l.clients.endRecord()
		l.clients.allowLoss(kept)
		l.clients.record()
	}
	l.put(first, file, string(bundle), 0o600)
	l.put(first, key, l.privateKey+"\n", 0o600)
	first.equipped = true // an owner expects a restore to bring all back, unless it says otherwise
	lines := l.restored(first, "sudo suffrage init --from "+file+" --key "+key)
	l.checkEquipment(first)
	l.joinReinstalled(slices.DeleteFunc(old, func(h *host) bool { return h == first }), lines)
}

// loseCluster judges the writes so far, and switches hosts off for good. The writes up to kept have to come back.
func (l *life) loseCluster(hosts []*host, kept int64) {
	l.checkWrites()
	for _, h := range hosts {
		l.lose(h)
	}
	l.clients.allowLoss(kept)
	l.clients.record()
}

// restored types a restore, and returns its lines for the other hosts.
func (l *life) restored(h *host, line string) []string {
	delete(l.intent, "target")
	return l.noteRestored(h, l.need(l.complete(h, line)).printed)
}

// noteRestored takes what a restore has printed, and returns its lines for the other hosts.
func (l *life) noteRestored(h *host, printed string) []string {
	l.regrows = true
	if !strings.Contains(printed, "snapshot key") {
		l.checkBackupKey(h)
	}
	for _, other := range l.hosts {
		other.equipped = other.equipped && !asksForEquipment(printed)
	}
	l.joined(h, printed)
	return findJoinLines(printed)
}

// joinReinstalled reinstalls the hosts. Two of them join, and the others are spares.
func (l *life) joinReinstalled(hosts []*host, lines []string) {
	for _, h := range hosts {
		l.reinstallAfterRestore(h)
	}
	for _, h := range hosts[:2] {
		if l.setup.has(embedded) {
			l.startK3sServer(h, l.desk())
		}
		l.need(l.join(h, &lines, "", l.do))
	}
}

// reinstallAfterRestore gives a lost host a new password for its Node. The restore has to make K3s accept that.
func (l *life) reinstallAfterRestore(h *host) {
	wasLost := h.lost
	if l.reinstall(h); wasLost {
		h.nodePassword = ""
	}
}
