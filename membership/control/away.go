package control

import (
	"errors"
	"slices"
	"time"

	"suffrage/membership"
)

// maxAPIServerOutage is how long a leading controller's API server may be silent before the controller
// resigns. A server that restarts is back by then.
const maxAPIServerOutage = time.Minute

// ErrAway ends a leader whose API server does not answer, as on a host whose K3s is etcd-only.
// The leader cannot read the owner's marks then, so it decides nothing. But its election is in
// etcd, which still works. So it would keep out a controller that can do better.
var ErrAway = errors.New("control: the API server has not served this controller for a minute; another controller has to lead")

// checkAPIServerOutage returns ErrAway if this controller's API server has been silent for too long and
// another controller waits to lead. The caller of Run makes sure that this one does not lead again at
// once, and that two controllers without an API server do not take turns for ever
// (internal/daemon/leader.go).
func (l *Loop) checkAPIServerOutage(in membership.Inputs) error {
	if l.Acting == nil || l.Acting.Away == nil || !l.Acting.Away(l.Gatherer.bookErr) {
		l.outageSince = time.Time{}
		return nil
	}
	if l.outageSince.IsZero() {
		l.outageSince = time.Now()
	}
	anotherWaits := slices.ContainsFunc(in.Controllers, func(host string) bool { return host != l.Acting.Host })
	if !anotherWaits || time.Since(l.outageSince) < maxAPIServerOutage {
		return nil
	}
	return ErrAway
}
