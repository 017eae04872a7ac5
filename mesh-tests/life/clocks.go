package life

import (
	"strconv"
	"time"

	"suffrage/internal/base/identity"
)

const week, clockJump = 7 * 24 * time.Hour, time.Hour

const noClock = "the clock of this program cannot be moved"

// now is the time on the hosts.
func (l *life) now() time.Time { return time.Now().Add(time.Duration(l.ahead.Load())) }

// setClock moves a host's clock, and notes that for the next count of what grows.
func (l *life) setClock(h *host, ahead time.Duration) {
	h.SetClock(ahead)
	l.clockMoved.Store(true)
}

// jumpClock makes the clock of one host wrong by an hour, until its time service corrects it.
func (l *life) jumpClock(a args) {
	if !l.lab.MovesClocks {
		l.skip(noClock)
		return
	}
	h, right, jump := a.hosts[0], time.Duration(l.ahead.Load()), clockJump
	if a.word == "back" {
		jump = -jump
	}
	l.setClock(h, right+jump)
	defer l.setClock(h, right)
	time.Sleep(hold)
	if !l.isBeside {
		l.checkTruth(h)
	}
}

// passWeeks moves all clocks forward, in strides that no certificate can expire in once its renewal is due. Within 36
// weeks each host has to renew its certificate.
func (l *life) passWeeks(a args) {
	if !l.lab.MovesClocks {
		l.skip(noClock)
		return
	}
	const stride = 12
	for left, _ := strconv.Atoi(a.word); left > 0; left -= stride {
		ahead := l.ahead.Add(int64(min(left, stride)) * int64(week))
		for _, h := range l.hosts {
			l.setClock(h, time.Duration(ahead))
		}
		time.Sleep(hold / 4)
		for _, h := range l.members() {
			if err := within(noAdvice, func() error { return l.checkRenewed(h) }); err != nil {
				l.violate(quorumKept, "%v", err)
			}
		}
	}
}

func (l *life) checkRenewed(h *host) error {
	cert, err := identity.ParseCertificate(h.read("/etc/suffrage/host.crt"))
	if err != nil {
		return err
	}
	return failIf(l.now().After(identity.RenewAt(cert)), "%s does not renew its certificate, which ends at %s", h.Name(), cert.NotAfter)
}
