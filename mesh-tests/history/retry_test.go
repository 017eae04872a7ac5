package history

import (
	"errors"
	"testing"
)

func TestRetry(t *testing.T) {
	for _, tt := range []struct {
		disturbed, runs int
		passes, givesUp bool
	}{
		{0, 1, true, false},
		{2, 3, true, false},
		{9, 3, true, true},
		{9, 1, false, false}, // the subtest has failed the test already
	} {
		runs := 0
		err := retry(func(n int) (bool, error) {
			if runs++; n <= tt.disturbed {
				return tt.passes, errors.New("an election")
			}
			return tt.passes, nil
		})
		if runs != tt.runs || (err != nil) != tt.givesUp {
			t.Errorf("%+v: %d runs, %v", tt, runs, err)
		}
	}
}

// failureSpy records a failure instead of failing the test.
type failureSpy struct {
	testing.TB
	failed bool
}

func (s *failureSpy) Error(...any)          { s.failed = true }
func (s *failureSpy) Errorf(string, ...any) { s.failed = true }

func TestElectionsExcuseNoLostWrite(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir()) // a bad history is kept there
	for _, tt := range []struct {
		read             string
		failures         []string
		elections        uint64
		fails, disturbed bool
	}{
		{"a", nil, 1, false, false},
		{"a", []string{"timeout"}, 0, true, false},
		{"a", []string{"timeout"}, 1, false, true},
		{"", []string{"timeout"}, 1, true, true},
	} {
		h := History{{Key: "k", Put: "a", Call: 1, Return: 2}, {Key: "k", Got: tt.read, Call: 3, Return: 4}}
		spy := &failureSpy{TB: t}
		err := JudgeAttempt(spy, h, Writes{Acknowledged: 1, Failed: len(tt.failures)}, tt.failures, tt.elections)
		if spy.failed != tt.fails || (err != nil) != tt.disturbed {
			t.Errorf("%+v: failed: %t, disturbed by: %v", tt, spy.failed, err)
		}
	}
}
