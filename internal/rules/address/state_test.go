package address

import (
	"testing"
	"time"
)

// What a process of h1 does next. The record was seen at 100 s; Wait is 7 s, Keep is 5 s.
func TestNext(t *testing.T) {
	seen := func(host, process string, gone bool) Seen {
		return Seen{Record: Record{Host: host, Process: process, Gone: gone}, Revision: 5}
	}
	slow := seen("h2", "b", false)
	slow.Record.Wait = 20e9
	quiet := seen("h2", "b", false)
	quiet.Record.Wait, quiet.Record.QuietWait = forever, 7e9
	silent := quiet
	silent.Silent = true
	for _, tt := range []struct {
		why    string
		seen   Seen
		after  time.Duration
		unable bool
		want   Step
	}{
		{"another host holds it", seen("h2", "b", false), 6 * time.Second, false, Look},
		{"its lifetime there is over", seen("h2", "b", false), 7 * time.Second, false, Take},
		{"this host may not", seen("h2", "b", false), 7 * time.Second, true, Look},
		{"the holder asked for more time", slow, 7 * time.Second, false, Look},
		{"a quiet record is never taken", quiet, 24 * time.Hour, false, Look},
		{"its heartbeat is missing", silent, 24 * time.Hour, false, Challenge},
		{"it is gone there", seen("h2", "b", true), 0, false, Take},
		{"this host gave it away, so others come first", seen("h1", "a", true), 4 * time.Second, false, Look},
		{"nobody else took it", seen("h1", "a", true), 5 * time.Second, false, Take},
		{"an earlier process of this host may still have it", seen("h1", "before", false), 6 * time.Second, false, Look},
		{"no record: a holder's may have been deleted", Seen{}, time.Hour, false, Claim},
		{"this process holds it", seen("h1", "a", false), time.Hour, false, Renew},
		{"this process holds it, and may not", seen("h1", "a", false), 0, true, GiveAway},
	} {
		s := New("h1", "a", nil, TimingFor(time.Second))
		if got, _ := s.Next(0, true, time.Time{}); got != Look {
			t.Errorf("%s: before it saw anything: %d", tt.why, got)
		}
		s.Saw(100*time.Second, tt.seen)
		if got, _ := s.Next(100*time.Second+tt.after, !tt.unable, time.Time{}); got != tt.want {
			t.Errorf("%s: step %d, want %d", tt.why, got, tt.want)
		}
		if s.Until() != 0 {
			t.Errorf("%s: it may have the address without a confirmed write", tt.why)
		}
	}
}

// Only confirmed renewals let a host keep the address, each from when it was sent.
func TestUntil(t *testing.T) {
	s := New("h1", "a", nil, TimingFor(time.Second))
	s.Saw(10*time.Second, Seen{Record: Record{Host: "h2", Gone: true}, Revision: 5})
	_, own := s.Next(10*time.Second, true, time.Time{})
	s.Wrote(12*time.Second, 11*time.Second, Seen{Record: own, Revision: 6})
	if got := s.Until(); got != 16*time.Second {
		t.Errorf("until %v, want 5s after it was sent", got)
	}
	s.Saw(13*time.Second, Seen{Record: own, Revision: 7}) // a write without an answer was done
	if got := s.Until(); got != 16*time.Second {
		t.Errorf("until %v: nobody knows when that write was sent", got)
	}
	if s.Read(14*time.Second, 14*time.Second, Seen{Record: own, Revision: 7}) {
		t.Error("a read renews a record that others may take")
	}
	if !s.Read(15*time.Second, 14*time.Second, Seen{}) || s.Until() != 19*time.Second {
		t.Errorf("until %v: without a record, others must claim one and wait", s.Until())
	}
	if s.Read(19*time.Second, 18*time.Second, Seen{}) || s.Until() != 0 {
		t.Errorf("until %v: after Keep, the missing record may be that of another holder", s.Until())
	}
}

// The write that gives the address away may arrive late. Until the revision changes, no read renews.
func TestReleaseThatIsPending(t *testing.T) {
	s := New("h1", "a", nil, TimingFor(time.Second))
	s.AllowQuiet(true)
	s.Saw(0, Seen{Record: Record{Host: "h1", Process: "a"}, Revision: 5})
	_, own := s.Next(0, true, time.Time{})
	quiet := Seen{Record: own, Revision: 6}
	s.Wrote(0, 0, quiet)
	if next, _ := s.Next(0, true, time.Time{}); next != Confirm || !s.Read(time.Second, time.Second, quiet) {
		t.Fatalf("step %d with a quiet record", next)
	}
	s.Released()
	if s.Read(2*time.Second, 2*time.Second, quiet) || s.Until() != 0 {
		t.Errorf("until %v", s.Until())
	}
	if next, _ := s.Next(2*time.Second, true, time.Time{}); next != Renew {
		t.Errorf("step %d, want a write", next)
	}
}

// The database fills again between a claim and the holder's next write.
func TestClaimWhileFull(t *testing.T) {
	s := New("h1", "a", nil, TimingFor(time.Second))
	s.Wrote(0, 0, Seen{Record: Record{Host: "h1", Process: "a"}, Revision: 5})
	s.Saw(time.Second, Seen{Revision: 7})
	s.Refused()
	if next, _ := s.Next(time.Second, true, time.Time{}); next != Delete {
		t.Errorf("step %d, want a delete", next)
	}
}
