package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/service/agent/reportcheck"
)

// K3sCheck finds problems of this host's K3s. It has to end with the context. After an error its last result stays.
type K3sCheck = func(context.Context) ([]fitness.K3sProblem, error)

// newK3sProblemsWorker makes the worker that runs all of Options.K3s.Problems.
func (a *Agent) newK3sProblemsWorker() *worker {
	results := make([][]fitness.K3sProblem, len(a.o.K3s.Problems))
	return newWorker(a.store.addProbe("k3s_problems"), func(ctx context.Context, _ time.Duration) (failed error) {
		for i, check := range a.o.K3s.Problems {
			if found, err := check(ctx); err != nil {
				failed = errors.Join(failed, err)
			} else {
				results[i] = found
			}
		}
		all := slices.Concat(results...)
		all = all[:min(len(all), reportcheck.MaxK3sProblems)]
		for i, p := range all {
			all[i].Text, all[i].Next = clip(p.Text), clip(p.Next)
		}
		a.store.updateFacts(func(f *fitness.Facts) { f.K3sProblems = all })
		return failed
	})
}
