package history

import (
	"fmt"
	"testing"
)

// attempts limits how often Retry runs a scenario.
const attempts = 3

// Retry runs a scenario that a busy machine can disturb, each time as a subtest. The
// scenario first judges its history, and then returns what disturbed it, or nil.
// A failed attempt is never repeated. The test also fails if every attempt is disturbed.
func Retry(t *testing.T, scenario func(*testing.T) (disturbed error)) {
	t.Helper()
	err := retry(func(n int) (passed bool, disturbed error) {
		passed = t.Run(fmt.Sprint(n), func(t *testing.T) { disturbed = scenario(t) })
		if disturbed != nil {
			t.Logf("DISTURBED: attempt %d of %d: %v", n, attempts, disturbed)
		}
		return passed, disturbed
	})
	if err != nil {
		t.Error(err)
	}
}

func retry(attempt func(n int) (passed bool, disturbed error)) error {
	for n := 1; ; n++ {
		passed, disturbed := attempt(n)
		if !passed || disturbed == nil {
			return nil
		}
		if n == attempts {
			return fmt.Errorf("all %d attempts were disturbed, the last one by: %w", attempts, disturbed)
		}
	}
}

// JudgeAttempt is Judge for a scenario of Retry. failures are the errors of calls that were
// tried once. A lost write always fails the test. So does a failed call, unless etcd had
// unplanned elections: then the attempt was disturbed.
func JudgeAttempt(t testing.TB, h History, seen Writes, failures []string, elections uint64) (disturbed error) {
	t.Helper()
	if elections > 0 && (seen.Failed > 0 || len(failures) > 0) {
		disturbed = fmt.Errorf("%d unplanned elections, %d failed writes, errors %q", elections, seen.Failed, failures)
		seen.Failed, failures = 0, nil
	}
	Judge(t, h, seen, "")
	for _, failure := range failures {
		t.Error(failure)
	}
	return disturbed
}
