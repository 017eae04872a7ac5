package incident

import (
	"cmp"
	"time"
)

// LongStart is more than K3s needs to become ready, also on a small board.
const LongStart = 5 * time.Minute

// noteStart takes each of the lines with which systemd, K3s and etcd begin.
func (t *timeline) noteStart(s sign) {
	t.recordExit()
	t.endLeaderless(time.Time{})

	t.startedAt, t.unreadySince = s.at, cmp.Or(t.unreadySince, s.at)
	t.isStarting, t.isStopping, t.hasExited, t.isDown = true, false, false, false
	clear(t.lostPeers)
	t.excuseRestart()
}

// endStart records a start that has taken long. It ends when K3s is ready or stopped, or with the log of its boot.
func (t *timeline) endStart(end sign) {
	began := t.unreadySince
	t.unreadySince = time.Time{}
	if began.IsZero() || end.at.Sub(began) < LongStart {
		return
	}

	i := Incident{Kind: SlowStart, Time: began, Until: end.at, Count: 1, Seconds: end.at.Sub(began).Seconds(), Quote: end.quote.orNil()}
	if t.lastError.kind == blocked && end.at.Sub(t.lastError.at) <= justBefore {
		i.After = t.lastError.shows
	}
	t.record(i)
}

// endBoot records a boot whose log just ends. A shutdown would have stopped K3s first.
func (t *timeline) endBoot(b *boot) {
	if b.hasRun && !t.isDown && !t.isStopping {
		t.record(Incident{Kind: HostDown, Time: b.end.at, Until: b.end.at, Count: 1})
	}

	t.isStarting, t.isStopping, t.isDown, t.troubles = false, false, false, nil
}

// findPowerCut returns the zero time unless the host has gone down exactly once.
func (t *timeline) findPowerCut() time.Time {
	for _, i := range t.incidents {
		if i.Kind == HostDown && i.Count == 1 {
			return i.Time
		}
	}
	return time.Time{}
}
