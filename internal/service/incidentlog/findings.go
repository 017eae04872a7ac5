package incidentlog

import (
	"context"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
)

// readingsEvery is the number of looks that share one set of readings. Those cover a whole window, so they change slowly.
const readingsEvery = 10

// findingWatcher records the findings that status would show for this host.
type findingWatcher struct {
	*Recorder
	looks int
	// began and looked have Go's monotonic clock too.
	began, looked time.Time
	readings      []fitness.Reading
	before        fitness.Symptoms
}

func newFindingWatcher(r *Recorder) *findingWatcher {
	return &findingWatcher{Recorder: r, began: time.Now(), looked: time.Now()}
}

func (w *findingWatcher) look(context.Context) {
	passed := now().Sub(w.looked)
	w.keepTime(passed, time.Since(w.looked))
	w.looked = time.Now()

	facts, last := w.o.Host.Facts(), w.moments()

	var symptoms fitness.Symptoms
	if facts.Symptoms != nil {
		symptoms = *facts.Symptoms
	}
	before := w.before
	w.before = symptoms

	// Right after a sleep, a probe that was under way looks as if it hung.
	if passed >= longGap || facts.ShuttingDown {
		return
	}

	// A full disk stops pods too. The other causes matter only where etcd runs.
	in := diagnosis.Own{Host: membership.Host{Name: w.o.Name, Reachable: true, Facts: facts}, Policy: w.o.Policy, Now: now(),
		RunsEtcd: isRecent(last.listened, returnTime), HasExited: isRecent(last.exited, exitReach)}
	in.Policy.Limits = w.o.Host.Limits()
	if !in.RunsEtcd {
		w.looks = 0
	} else if w.looks++; w.looks%readingsEvery == 1 {
		w.readings = w.o.Host.Readings()
	}
	in.Readings = w.readings

	for _, f := range diagnosis.FindOwn(in) {
		if s := rate(f.Cause, facts, symptoms, before); s.isPresent {
			w.add(Incident{Cause: f.Cause, Summary: f.Summary, Evidence: f.Evidence, severity: s.severity}, s.lasted)
		}
	}
}

// keepTime updates the moments. It gets the time since the previous look by the wall clock, and by the clock that stops during a sleep.
func (w *findingWatcher) keepTime(passed, awake time.Duration) {
	listens, present := w.o.Host.Etcd().Listens, now()
	w.mu.Lock()
	defer w.mu.Unlock()

	if passed >= longGap {
		w.last.resumed = present
	}
	// A clock that is set right after a boot looks like a sleep.
	if passed-awake >= longGap && time.Since(w.began) > startWait {
		w.last.woke = present
	}
	if listens {
		w.last.listened = present
	}
	w.history.settle(present)
}

// sign is what the newest look adds to a finding.
type sign struct {
	// isPresent is false if the finding rests only on what earlier looks have seen.
	isPresent bool
	// lasted is how long the trouble had gone on before the look.
	lasted time.Duration
	// severity compares the moments of one cause.
	severity float64
}

// rate tells a trouble from its echo. Symptoms count stalls and losses for ten minutes, and keep a pause for one.
func rate(c cause.Cause, facts fitness.Facts, symptoms, before fitness.Symptoms) sign {
	switch c {
	case cause.DiskStalls:
		longest := max(longestNewStall(symptoms, before), diagnosis.ProbeHangTime(facts))
		return sign{longest > 0, longest, longest.Seconds()}
	case cause.Hangs:
		longest := max(symptoms.Hung, symptoms.LongestPause).Std()
		if symptoms.Hung > 0 {
			return sign{true, symptoms.Hung.Std(), longest.Seconds()}
		}
		return sign{symptoms.LongestPause > before.LongestPause, longest, longest.Seconds()}
	case cause.LossyLink:
		return sign{countLost(symptoms) > countLost(before), 0, float64(countLost(symptoms))}
	case cause.DiskFull:
		return sign{true, 0, -float64(facts.DiskFree)}
	case cause.Memory:
		return sign{true, 0, symptoms.Load.Memory}
	case cause.Processor:
		return sign{true, 0, symptoms.Paused}
	}
	return sign{isPresent: true}
}

func longestNewStall(symptoms, before fitness.Symptoms) (longest time.Duration) {
	for _, s := range symptoms.Stalls {
		added := s.Count
		for _, old := range before.Stalls {
			if old.Signal == s.Signal && old.Over == s.Over {
				added -= old.Count
			}
		}
		if added > 0 {
			longest = max(longest, s.Over.Std())
		}
	}
	return longest
}

func countLost(s fitness.Symptoms) (lost int) {
	for _, l := range s.Losses {
		lost += l.Lost
	}
	return lost
}
