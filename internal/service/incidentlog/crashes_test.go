package incidentlog

import (
	"errors"
	"slices"
	"testing"
	"time"

	"suffrage/fitness"
)

// expectCrashes compares the crashes, in whole minutes since the start.
func (s *server) expectCrashes(want ...int) {
	s.t.Helper()
	crashes := s.recorder.Crashes()
	var got []int
	for _, at := range crashes {
		got = append(got, int(at.Sub(s.began)/time.Minute))
	}
	if crashes == nil || !slices.Equal(got, want) {
		s.t.Fatalf("crashes %v, want the minutes %v", crashes, want)
	}
}

func (s *server) restartAgent(change func()) {
	s.stop()
	s.set(0, change)
	s.start()
	time.Sleep(time.Minute)
}

func TestCrashesOutlastTheAgent(t *testing.T) {
	onServer(t, func(s *server) {
		s.expectCrashes()
		for range 3 {
			s.crash(lostLease)
			s.set(4*time.Minute-10*time.Second, func() { s.etcd.Started = time.Now().Add(-4 * time.Second) })
		}
		s.expectCrashes(1, 5, 9)

		s.restartAgent(func() {})
		s.expectCrashes(1, 5, 9)

		time.Sleep(49 * time.Hour)
		s.expectCrashes()
	})
}

func TestRequestedRestartAndSleepAreNoCrashes(t *testing.T) {
	onServer(t, func(s *server) {
		s.set(6*time.Second, func() { s.etcd.Listens = false })
		s.set(time.Minute, func() { s.etcd.Listens, s.etcd.Started = true, time.Now() })
		s.expectCrashes()

		s.crash(lostLease.AfterSleep())
		s.set(5*time.Minute, func() { s.etcd.Started = time.Now() })
		s.expect("sleep 2-2 1")
		s.expectCrashes()

		s.restartAgent(func() {})
		s.expectCrashes()
	})
}

func TestCrashThatEndedTheAgentCounts(t *testing.T) {
	onServer(t, func(s *server) {
		s.restartAgent(func() { s.restarts = 1 })
		s.expectCrashes()

		s.set(time.Minute, func() { s.etcd.Started = s.began.Add(time.Minute) })
		s.expectCrashes(1)
	})
}

func TestCrashesAreUnknownWithoutTheUnit(t *testing.T) {
	onServer(t, func(s *server) {
		s.restartAgent(func() { s.unitErr = errors.New("no systemd") })
		if crashes := s.recorder.Crashes(); crashes != nil {
			t.Errorf("crashes %v, want nil", crashes)
		}
	})
}

func TestCrashesFitAReport(t *testing.T) {
	onServer(t, func(s *server) {
		s.set(time.Minute, func() { s.restarts = 1000 })
		if got := len(s.recorder.Crashes()); got != fitness.MaxCrashes {
			t.Errorf("%d crashes, want %d", got, fitness.MaxCrashes)
		}
	})
}
