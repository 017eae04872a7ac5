package control

import (
	"errors"
	"slices"
	"time"

	"suffrage/membership"
)

// awayTime is how long the API server may fail to answer a leader before the leader gives way.
// A server that restarts is back by then.
const awayTime = time.Minute

// ErrAway ends a leader whose API server does not answer, as on a host whose K3s is etcd-only.
// The leader cannot read the owner's marks then, so it decides nothing. But its election is in
// etcd, which still works. So it would keep out a controller that can do better.
var ErrAway = errors.New("control: the API server has not served this controller for a minute; another controller has to lead")

// giveWay ends a leader if its API server does not answer and another controller waits. The
// caller makes sure that it does not lead again at once, and that two controllers without an
// API server do not take turns for ever (internal/daemon/leader.go).
func (l *Loop) giveWay(in membership.Inputs) error {
	if l.Acting == nil || l.Acting.Away == nil || !l.Acting.Away(l.Gatherer.unread) {
		l.away = time.Time{}
		return nil
	}
	if l.away.IsZero() {
		l.away = time.Now()
	}
	waits := slices.ContainsFunc(in.Controllers, func(host string) bool { return host != l.Acting.Host })
	if !waits || time.Since(l.away) < awayTime {
		return nil
	}
	return ErrAway
}
