package life

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// What happens to a fleet without the owner's doing.

// hold is how long a fault lasts: longer than an election, and than the scripted samples need to fill a window.
const hold = 12 * time.Second

func (l *life) reboot(a args) { l.restartHosts(a.hosts[0]) }

// restartHosts reboots hosts at the same time, and waits until they run again.
func (l *life) restartHosts(hosts ...*host) {
	boots := map[*host]int{}
	for _, h := range hosts {
		l.awaitBoot(h)
		boots[h] = h.Boots()
		_, _ = h.sh("systemctl --no-block reboot") // the reboot may end this command too
	}
	for _, h := range hosts {
		err := within(3*time.Minute, func() error { return failIf(h.Boots() == boots[h], "%s does not reboot", h.Name()) })
		if err != nil && l.setup.has(installer) {
			l.giveUp(oneRole, "%v: its boot waits for each enabled unit of K3s, so one of them may keep crashing", err)
			continue
		}
		l.must(err)
	}
}

func (l *life) powerCut(a args) {
	a.hosts[0].SwitchOff()
	a.hosts[0].SwitchOn()
}

func (l *life) blackout(args) {
	for _, h := range l.hosts {
		h.SwitchOff()
	}
	var booting sync.WaitGroup
	for _, h := range l.hosts {
		booting.Go(h.SwitchOn)
	}
	booting.Wait()
}

func (l *life) crash(a args) {
	script := "systemctl kill --signal KILL 'suffrage-*.service' 'k3s*.service'"
	if a.hosts[0].inDocker {
		script = "kill -KILL $(cat /sys/fs/cgroup/lab-docker/*/cgroup.procs)"
	}
	if _, err := a.hosts[0].sh(script); err != nil {
		l.miss("not all processes were killed: %v", err)
	}
}

func (l *life) freeze(a args) { l.impair(a.hosts[0], a.hosts[0].Freeze, l.desk(a.hosts[0])) }

func (l *life) cutLink(a args) {
	l.impair(a.hosts[0], a.hosts[0].CutLink, a.hosts[0], l.desk(a.hosts[0]))
}

// impair takes a host away for a while, and meanwhile checks the status on some hosts.
func (l *life) impair(h *host, begin func() (end func()), asked ...*host) {
	h.impaired.Store(true)
	defer h.impaired.Store(false)
	defer begin()()
	time.Sleep(hold)
	for _, at := range asked {
		if !l.isBeside { // the other step keeps changing the fleet
			l.checkTruth(at)
		}
	}
}

// slowLink makes round trips longer than a tenth of the election timeout, so that the host becomes unfit.
func (l *life) slowLink(a args) {
	defer a.hosts[0].Delay(200 * time.Millisecond)()
	time.Sleep(2 * hold)
	if !l.isBeside {
		l.checkTruth(a.hosts[0])
	}
}

// fillDisk leaves no room on a host for a while. A large write makes its etcd ask for some.
func (l *life) fillDisk(a args) {
	defer a.hosts[0].FillDisk()()
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	_, _ = l.clients.etcd.Put(ctx, "/life/blob", strings.Repeat("x", 1<<20)) // the voter that takes it may fail
	time.Sleep(hold)
	if !l.isBeside {
		l.checkTruth(l.desk(a.hosts[0]))
	}
}

func (l *life) switchOff(a args) {
	l.away = a.hosts[0]
	l.away.SwitchOff()
}

func (l *life) switchOn(args) {
	if l.away == nil {
		l.skip("no host is switched off")
		return
	}
	l.away.SwitchOn()
	l.away = nil
}

// reinstallStandby has the owner join a host again that the fleet still lists.
func (l *life) reinstallStandby(a args) {
	h := a.hosts[0]
	l.reinstall(h)
	try := func(h *host, line string) result { return l.insist(h, line, false) }
	if !l.join(h, new([]string), "", try).ok() { // a new CA, which the advice may lead to, ends the invitation
		l.need(l.join(h, new([]string), "", l.do))
	}
}

// oldImage takes a standby back to its first day as a standby.
func (l *life) oldImage(a args) {
	h := a.hosts[0]
	if h.image == "" {
		l.skip("there is no image of %s as a standby", h.Name())
		return
	}
	h.SwitchOff()
	unpack := exec.Command("sh", "-ec", "rm -rf "+imaged+"; tar --numeric-owner -xpf ."+h.image)
	unpack.Dir = h.Path("/")
	out, err := unpack.CombinedOutput()
	l.must(failIf(err != nil, "unpack the image of %s: %v: %s", h.Name(), err, out))
	h.SwitchOn()
	time.Sleep(hold / 3)
	l.checkTruth(h)
}

// fillDatabase overwrites one key until the old revisions fill the quota.
func (l *life) fillDatabase(args) {
	value := strings.Repeat("x", 512<<10)
	l.must(within(2*time.Minute, func() error {
		for {
			ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
			_, err := l.clients.etcd.Put(ctx, "/life/blob", value)
			if cancel(); errors.Is(err, rpctypes.ErrNoSpace) {
				return nil
			} else if err != nil {
				return err
			}
		}
	}))
	desk := l.desk()
	l.checkTruth(desk)
	if l.setup.has(embedded) && l.away == nil {
		l.restartFullServers(desk)
	}
	l.command(desk, "sudo suffrage db repair --yes")
}

// restart restarts all services or all hosts. The fleet has to come back by itself, and its features have to work.
func (l *life) restart(a args) {
	if a.word == "hosts" {
		l.restartAgents()
		l.restartHosts(l.members()...)
	} else {
		for _, h := range l.members() {
			if h.inDocker {
				_, err := h.sh("systemctl restart lab-docker")
				l.must(err)
				continue
			}
			l.do(h, "sudo systemctl try-restart suffrage-agent suffrage-authority suffrage-controller "+l.etcdUnit())
		}
	}
	if typed := l.recover(whileBusy); len(typed) > 0 {
		l.violate(restartWorks, "the fleet needed the owner: %q", typed)
	}
	l.checkPodWrites()
	l.checkWrites()
	l.ownOutage = false
	l.clients.record()

	desk := l.desk()
	if r := l.do(desk, "sudo suffrage snapshot backup"); !r.ok() {
		l.violate(restartWorks, "%s makes no backup: %s", desk.Name(), lastLines(r.printed, 3))
	}
	if err := l.sendTestMessage(desk); err != nil {
		l.violate(restartWorks, "on %s %v", desk.Name(), err)
	}
	standbys := l.withRole("standby")
	if len(standbys) == 0 {
		l.note("there is no standby, so no swap is tried")
		return
	}
	l.do(desk, "suffrage host unpin "+desk.Name())
	if r := l.moveVote(desk, standbys[0]); !r.ok() {
		l.violate(restartWorks, "no swap works: %s", lastLines(r.printed, 6))
	}
}

// restartAgents makes the clients of the datastore endpoints connect again with what they read at their own start. A
// boot restarts them too, and so it hides what has become stale.
func (l *life) restartAgents() {
	for _, h := range l.members() {
		if h.apiServer != nil {
			l.do(h, "sudo systemctl try-restart suffrage-agent")
		}
	}
	l.checkTruth(l.desk())
}
