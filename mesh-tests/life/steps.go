package life

import (
	"fmt"
	"time"
)

// The owner's steps in a fleet that works.

func (l *life) setMode(a args) { l.command(l.desk(), "suffrage mode "+a.word+" --yes") }
func (l *life) mark(a args)    { l.command(l.desk(), "suffrage host "+a.word+" "+a.hosts[0].Name()) }
func (l *life) lead(a args)    { l.command(l.desk(), "suffrage lead "+a.hosts[0].Name()) }
func (l *life) defrag(args)    { l.command(l.desk(), "suffrage db defrag --yes") }
func (l *life) backup(args)    { l.command(l.desk(), "sudo suffrage snapshot backup") }
func (l *life) replaceCA(args) { l.command(l.desk(), "sudo suffrage authority replace --yes") }
func (l *life) takeCA(a args)  { l.command(a.hosts[0], "sudo suffrage authority take") }

func (l *life) copyCA(args) {
	if ca := l.resolve("ca"); ca != nil {
		l.command(ca, "sudo suffrage authority copies")
	} else {
		l.skip("no running host has the CA")
	}
}

func (l *life) pause(args) {
	l.command(l.desk(), "suffrage pause")
	time.Sleep(hold / 3)
	l.need(l.do(l.desk(), "suffrage resume"))
}

// inActiveMode runs what only that mode allows. Afterwards the owner goes back to the earlier mode.
func (l *life) inActiveMode(work func()) {
	mode := l.status.Mode
	if mode == "active" {
		work()
		return
	}
	l.need(l.do(l.desk(), "suffrage mode active --yes"))
	work()
	if l.awaitIdle() != nil { // another mode would stop the work half way
		l.recover(selfRepair)
	}
	l.need(l.do(l.desk(), "suffrage mode "+mode+" --yes"))
}

func (l *life) swap(a args) { l.moveVote(a.hosts[0], a.hosts[1]) }

func (l *life) moveVote(out, in *host) (r result) {
	l.do(l.desk(), "suffrage host eligible "+out.Name())
	l.do(l.desk(), "suffrage host eligible "+in.Name())
	l.inActiveMode(func() { r = l.command(l.desk(), fmt.Sprintf("suffrage swap %s %s --yes", out.Name(), in.Name())) })
	return r
}

func (l *life) grow(args)   { l.setTarget(5) }
func (l *life) shrink(args) { l.setTarget(3) }

func (l *life) setTarget(voters int) {
	if len(l.members()) < voters {
		l.skip("the fleet has too few hosts")
		return
	}
	for _, h := range l.members() {
		l.do(l.desk(), "suffrage host eligible "+h.Name())
	}
	l.inActiveMode(func() { l.command(l.desk(), fmt.Sprintf("suffrage target %d --yes", voters)) })
}

func (l *life) keepSnapshots(a args) {
	line := "suffrage config set snapshots.keep " + a.word
	if a.word == "default" {
		line = "suffrage config unset snapshots.keep"
	}
	l.do(l.desk(), line)
	l.command(l.desk(), "suffrage rollout restart --yes")
}

func (l *life) rollout(a args) {
	line := "suffrage rollout " + a.word
	for _, h := range l.members() {
		switch a.word {
		case "reboot":
			l.do(h, allowReboot)
		case "run":
			l.put(h, "/etc/suffrage-run/update", "#!/bin/sh\nsystemctl try-restart suffrage-agent suffrage-controller\n", 0o755)
			line = "suffrage rollout run update"
		}
	}
	l.command(l.desk(), line+" --yes")
}

// stopRollout begins a rollout, leaves its report, and stops it.
func (l *life) stopRollout(args) {
	l.disturbance = &Step{At: 2, Then: Action{Kind: ctrlC}}
	l.command(l.desk(), "suffrage rollout restart --yes")
	l.disturbance = nil
	l.command(l.desk(), "suffrage rollout stop")
}

const allowReboot = "sudo suffrage config set --local agent.reboot true"

func (l *life) hostReboot(a args) {
	h := a.hosts[0]
	l.do(h, allowReboot)
	l.command(l.desk(h), "suffrage host reboot "+h.Name())
}

// maintain switches a host off only if Suffrage allows it. So the outage that may follow is not the test's own.
func (l *life) maintain(a args) {
	h := a.hosts[0]
	if l.command(l.desk(h), "suffrage host down "+h.Name()).ok() {
		l.restartHosts(h)
		l.do(l.desk(h), "suffrage host up "+h.Name())
	}
}

func (l *life) joinSpare(a args) {
	h := a.hosts[0]
	if l.join(h, new([]string), "", l.complete).ok() {
		l.do(l.desk(), "suffrage host eligible "+h.Name())
	}
}

func (l *life) remove(a args) {
	h := a.hosts[0]
	l.command(l.desk(h), "sudo suffrage host remove "+h.Name())
	if l.requireStatus() && l.status.role(h.Name()) == "" {
		if h.inDocker { // no command leaves a container
			l.reinstall(h)
			return
		}
		l.left(h, l.do(h, "sudo suffrage leave"))
	}
}

func (l *life) leave(a args) {
	if r := l.complete(a.hosts[0], "sudo suffrage leave"); r.ok() {
		l.left(a.hosts[0], r)
	}
}

// left notes that a host is out of the fleet.
func (l *life) left(h *host, leave result) {
	h.member.Store(false)
	h.equipped, h.image = false, ""
	l.need(leave)
	if h.hasK3s || l.runsKubeAPIServer(h) { // a spare has only the package
		l.reinstall(h)
	}
}

// upgrade installs the package under test as docs/4-operate/upgrade.md does: it restarts all but etcd, and a rollout does that.
func (l *life) upgrade(args) {
	if l.setup.has(embedded) {
		l.upgradeBesideK3s()
		return
	}
	for _, h := range l.hosts {
		h.InstallPackage(false)
	}
	l.command(l.desk(), "suffrage rollout restart --yes")
}
