package life

import (
	"slices"
	"strings"
	"time"

	"suffrage/membership/rollout"
)

// The steps in which a worried owner stops Suffrage.

// undo has a swap undone once its new member runs. With the word dry-run the owner first leaves mode active, and
// pauses.
func (l *life) undo(a args) {
	out, in, desk := a.hosts[0], a.hosts[1], l.desk()
	l.do(desk, "suffrage host eligible "+out.Name())
	l.do(desk, "suffrage host eligible "+in.Name())
	l.inActiveMode(func() {
		if !l.beginSwap(out.Name(), in.Name()) {
			l.skip("no swap is open, so there is nothing to undo")
			return
		}
		const line = "suffrage operations undo"
		warning := line
		if a.word == "dry-run" {
			warning = l.need(l.do(desk, "suffrage mode dry-run")).printed
			l.need(l.do(desk, "suffrage pause"))
			defer func() {
				l.need(l.do(desk, "suffrage resume"))
				l.need(l.do(desk, "suffrage mode active --yes"))
			}()
		}
		// One try: the advice of a refusal is for an owner who wants something else.
		switch r := l.enter(desk, line, nil); {
		case r.isRefusalWith("it has to finish") || r.isRefusalWith("no operation is open") || strings.Contains(r.printed, "before it could be undone"):
			l.skip("the swap was too quick: %s", errorOf(r.printed))
		case !r.ok():
			l.judgeFailure(desk, line, r)
		case !strings.Contains(warning, line):
			l.fail("mode dry-run does not name the undo during a swap: %s", warning)
		default:
			l.require(nothingUnasked, func() error {
				return failIf(!l.votes(out) || l.votes(in), "after the undo the voters are %s", names(*l.clients.voters.Load()))
			})
		}
	})
	l.do(desk, "suffrage clear-quarantine "+in.Name())
}

// pauseRollout pauses while a rollout works on a host. That host has to come back, and no other may begin until the
// owner resumes. A rollout that the owner begins during a pause has to run, and to mention the pause.
func (l *life) pauseRollout(args) {
	desk := l.desk()
	order := func(command string) result { return l.need(l.do(desk, "suffrage "+command)) }
	disturbance := l.disturbance
	l.disturbance = &Step{At: 2, Then: Action{Kind: ctrlC}}
	begun := l.command(desk, "suffrage rollout restart --yes")
	if l.disturbance = disturbance; !begun.interrupted {
		l.skip("no rollout is running")
		return
	}
	_, _ = awaitRollout(desk, func(r rollout.Rollout) bool { return r.Current() != nil }) // the next wait judges it
	order("pause")
	held, err := awaitRollout(desk, func(r rollout.Rollout) bool { return strings.HasPrefix(r.Why, "paused by") })
	if err != nil {
		l.violate(mission, "a pause does not hold the rollout: %v", err)
	}
	l.note("the rollout has to wait: %s", held.Progress())
	time.Sleep(hold)
	later, err := ask[rollout.Rollout](desk, "rollout status")
	if err != nil || later.Current() != nil || !slices.Equal(later.Left(), held.Left()) {
		l.violate(mission, "the rollout has gone on during a pause: %+v, %v", later, err)
	}
	order("resume")
	if _, err := awaitRollout(desk, func(r rollout.Rollout) bool { return r.State == rollout.Done }); err != nil {
		l.violate(adviceWorks, "the rollout does not end after the pause: %v", err)
		return
	}
	order("pause")
	if r := order("rollout restart --yes " + desk.Name()); !strings.Contains(r.printed, "Suffrage is paused by") {
		l.fail("a rollout does not mention the pause: %s", r.printed)
	}
	order("resume")
}

// awaitRollout reads the rollout until done accepts it, or it has ended.
func awaitRollout(h *host, done func(rollout.Rollout) bool) (rollout.Rollout, error) {
	for began := time.Now(); ; time.Sleep(time.Second) {
		r, err := ask[rollout.Rollout](h, "rollout status")
		ended := err == nil && r.State != rollout.Running
		if err == nil {
			err = failIf(!done(r), "it is %s, with %s: %s", r.State, r.Progress(), r.Why)
		}
		if err == nil || ended || time.Since(began) > missionTimeout {
			return r, err
		}
	}
}
