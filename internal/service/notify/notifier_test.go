package notify

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/rules/event"
	"suffrage/membership"
)

const (
	lost     = "etcd has no quorum, and writes fail"
	unseen   = "etcd has no quorum, or the sender is cut off"
	full     = "etcd refuses writes"
	resolved = "resolved: "
)

func gone(host string) string { return "voter " + host + " does not answer" }

var noSpace = []membership.Alarm{{Kind: "NOSPACE"}}

func swap(id string, outcome membership.Outcome) membership.Operation {
	return membership.Operation{ID: id, Out: "h3", In: "h4", Outcome: outcome, Ended: time.Now()}
}

func TestOneHostLooksAndSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "a", "a", "a")
		w.set(func() { w.hosts["h1"].looks, w.hosts["h2"].looks, w.hosts["h3"].looks = 0, 0, 0 })
		w.set(func() {
			w.operations = append(w.operations, swap("1", membership.Completed), swap("2", membership.Undone))
		})
		w.expect(2*time.Hour, "swap h3 to h4 completed", "swap h3 to h4 undone")
		w.set(func() {
			if a, b, c := w.hosts["h1"].looks, w.hosts["h2"].looks, w.hosts["h3"].looks; a+b+c != max(a, b, c) || w.hosts["h4"].looks > 0 {
				t.Errorf("the hosts looked %d, %d, %d and %d times", a, b, c, w.hosts["h4"].looks)
			}
		})
		if _, err := os.Stat(filepath.Join(w.hosts["h4"].dir, "notified.json")); err == nil {
			t.Error("a host without a URL wrote a file")
		}
	})
}

func TestEachURLGetsEachMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "a", "a, b, b", "b")
		w.set(func() { w.alarms = noSpace })
		if got := w.expect(time.Hour, full, full); got[0].url == got[1].url {
			t.Errorf("got %+v", got)
		}
	})
}

// Each host is once the one that dies, so one of the runs kills the sender.
func TestLostQuorumWithAnySender(t *testing.T) {
	for i, survivor := range voters {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, "a", "a", "a")
			first, second := w.hosts[voters[(i+1)%3]], w.hosts[voters[(i+2)%3]]
			first.off()
			w.expect(10*time.Minute, gone(first.name))
			second.off()
			w.expect(3*time.Minute, unseen)
			w.hosts[survivor].off()
			w.hosts[survivor].on()
			w.expect(3 * time.Hour) // neither again, nor is the voter back
			second.on()
			w.expect(10*time.Minute, resolved+unseen)
			first.on() // with an old ledger
			w.expect(time.Hour, resolved+gone(first.name))
		})
	}
}

// The clock is synctest's. docs/4-operate/notify.md promises a minute, and the rounds add up to half of one.
func TestLostQuorumDoesNotWaitForADeadSender(t *testing.T) {
	for _, survivor := range voters {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, "a", "a", "a")
			for _, name := range voters {
				if name != survivor {
					w.hosts[name].off()
				}
			}
			w.expect(55 * time.Second)
			w.expect(30*time.Second, unseen)
		})
	}
}

func TestLostQuorumWhileAgentsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "a", "a", "a", "a")
		w.set(func() { w.hosts["h1"].etcdDown, w.hosts["h2"].etcdDown = true, true })
		if got := w.expect(3*time.Hour, lost); !strings.Contains(got[0].body, "sudo suffrage cluster reset") {
			t.Errorf("got %s", got[0].body)
		}
		w.set(func() { w.hosts["h1"].etcdDown, w.hosts["h2"].etcdDown = false, false })
		w.expect(5*time.Minute, resolved+lost)
		w.expect(time.Hour)
	})
}

func TestNextSenderWaitsForADelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, begun := newWorld(t, "a", "", "", "a"), make(chan struct{})
		w.hosts["h4"].off()
		w.set(func() {
			w.alarms, w.refuses = noSpace, func(Message) bool { return w.attempts <= maxFailures }
			w.delay = func() time.Duration {
				if w.attempts != maxFailures+1 {
					return 0
				}
				close(begun)
				return sendTimeout
			}
		})
		<-begun // h1 has yielded
		w.hosts["h4"].on()
		w.expect(time.Hour, full)
	})
}

func TestAllHostsRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "a", "a", "a")
		w.set(func() { w.alarms, w.operations = noSpace, append(w.operations, swap("1", membership.Completed)) })
		w.expect(5*time.Minute, full, "swap h3 to h4 completed")
		for _, h := range w.hosts {
			h.off()
		}
		for _, h := range w.hosts {
			h.on()
		}
		w.expect(2 * time.Hour)
		w.set(func() { w.alarms = nil })
		w.expect(5*time.Minute, resolved+full)
	})
}

func TestShortOutagesSendNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "a", "a", "a")
		for i := range 12 {
			h := w.hosts[voters[i%3]]
			w.set(func() { h.cut, h.offline = true, true })
			w.expect(4 * time.Minute) // it finds no quorum, and cannot say so
			w.set(func() { h.cut, h.offline = false, false })
			w.expect(6 * time.Minute)
		}
	})
}

func TestSleepingLaptopStaysOneProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "a", "a", "a")
		for range 6 {
			w.hosts["h1"].off()
			time.Sleep(10 * time.Minute)
			w.hosts["h1"].on()
			time.Sleep(50 * time.Minute)
		}
		got := w.expect(0, gone("h1"), resolved+gone("h1"), gone("h1"), resolved+gone("h1"), gone("h1"))
		if !strings.Contains(got[4].body, "resolved after 64 minutes") {
			t.Errorf("got %s", got[4].body)
		}
		w.expect(time.Hour, resolved+gone("h1"))
	})
}

func TestHostThatIsCutOffSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "a", "a", "a", "a")
		w.set(func() { w.hosts["h4"].cut = true })
		if got := w.expect(time.Hour, unseen); !strings.Contains(got[0].body, "h4 reaches no other host") {
			t.Errorf("got %s", got[0].body)
		}
		w.set(func() { w.hosts["h4"].cut = false })
		w.expect(time.Hour, resolved+unseen)
	})
}

func TestAnotherHostDelivers(t *testing.T) {
	for _, online := range voters {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, "a", "a", "a")
			w.set(func() {
				for name, h := range w.hosts {
					h.offline, w.alarms = name != online, noSpace
				}
			})
			w.expect(10*time.Minute, full)
			w.expect(time.Hour)
		})
	}
}

func TestFormerServerLetsAnotherHostSend(t *testing.T) {
	for _, server := range voters {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, "a", "a", "a")
			w.set(func() {
				for name, h := range w.hosts {
					h.former = name != server
				}
				w.operations = append(w.operations, swap("1", membership.Completed))
			})
			w.expect(5*time.Minute, "swap h3 to h4 completed")
		})
	}
}

func TestRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "a")
		w.set(func() { w.alarms, w.refuses = noSpace, func(Message) bool { return true } })
		w.expect(time.Hour)
		w.set(func() {
			if w.alarms = nil; w.attempts < 10 || w.attempts > 20 {
				t.Errorf("%d attempts in an hour", w.attempts)
			}
		})
		w.expect(time.Hour)
		w.hosts["h1"].off()
		w.hosts["h1"].on()
		// A message that is always refused holds up no other.
		w.set(func() {
			w.operations = append(w.operations, swap("1", membership.Undone))
			w.refuses = func(m Message) bool { return strings.Contains(m.title, full) }
		})
		w.expect(time.Hour, "swap h3 to h4 undone")
		w.set(func() { w.refuses = func(Message) bool { return false } })
		if got := w.expect(time.Hour, resolved+full); !strings.Contains(got[0].body, "NOSPACE") {
			t.Errorf("the only message does not say what happened: %s", got[0].body)
		}
	})
}

func TestStuckHostYields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n Notifier
		n.published.Store(&published{Status{"a": {Sends: true, Delivers: true}}, time.Now()})
		time.Sleep(stuckAfter)
		if share := n.Status()["a"]; share.Sends || share.Delivers || !share.Yields {
			t.Errorf("got %+v", share)
		}
	})
}

func TestQueueIsBounded(t *testing.T) {
	var l Ledger
	var f event.Findings
	tracker, now := Tracker{Step: Step(time.Minute)}, time.Now()
	for i := range 150 {
		f.Problems = append(f.Problems, event.Notice{ID: event.ID{Kind: event.VoterGone, Key: fmt.Sprint(i)}, Text: advice.From(strings.Repeat("x", 5000))})
		f.News = []event.Notice{{ID: event.ID{Kind: event.OperationEnded, Key: fmt.Sprint(i)}}}
		tracker.Take(&l, f, now.Add(time.Duration(i)*time.Minute), false)
	}
	if len(l.Queue()) != maxEntries || l.countOpen() != maxEntries/2 || l[len(l)-1].Key != "149" || len(l[0].Text) > maxText+len("…") {
		t.Errorf("%d entries, %d open, the newest is %s", len(l), l.countOpen(), l[len(l)-1].Key)
	}
}

func TestMildProblemHasToLast(t *testing.T) {
	for name, c := range map[string]struct {
		isMild func(minute int) bool
		gap    int // the minute in which the problem is absent
		want   int
	}{
		"clear":         {func(int) bool { return false }, -1, 0},
		"mild":          {func(int) bool { return true }, -1, 30},
		"interrupted":   {func(int) bool { return true }, 20, 51},
		"getting worse": {func(minute int) bool { return minute < 7 }, -1, 7},
	} {
		var l Ledger
		tracker, now, minute := Tracker{Step: Step(time.Minute)}, time.Now(), -1
		for len(l) == 0 && minute < 100 {
			minute++
			var f event.Findings
			if minute != c.gap {
				f.Problems = []event.Notice{{ID: event.ID{Kind: event.VoterUnfit, Key: "h3"}, Mild: c.isMild(minute)}}
			}
			tracker.Take(&l, f, now.Add(time.Duration(minute)*time.Minute), false)
		}
		if minute != c.want {
			t.Errorf("%s: the message comes after %d minutes, want %d", name, minute, c.want)
		}
	}
}

func TestOnlyEndedProblemsAreForgotten(t *testing.T) {
	var l Ledger
	tracker, now := Tracker{Step: Step(time.Minute)}, time.Now()
	f := event.Unreadable("no answer")
	f.News = []event.Notice{{ID: event.ID{Kind: event.OperationEnded}}}
	for hour := range 30 * 24 {
		tracker.Take(&l, f, now.Add(time.Duration(hour)*time.Hour), false)
		f.News = nil
	}
	if len(l) != 1 || !l[0].Changed.Equal(now.Add(time.Hour)) {
		t.Errorf("got %+v", l)
	}
}

func TestTwoHostsNoteOneMessage(t *testing.T) {
	var first, second Ledger
	e := Entry{Kind: event.QuorumLost, Began: time.Now()}
	first.put(e, e.Began)
	second.put(e, e.Began.Add(time.Second))
	first[0].Delivered = true
	first.merge(second)
	if second.merge(first); len(first.Queue())+len(second.Queue()) > 0 {
		t.Errorf("%+v\n%+v", first, second)
	}
}

func TestWrongClockDoesNotReviveAProblem(t *testing.T) {
	var ahead, behind Ledger
	now := time.Now()
	e := Entry{Kind: event.QuorumLost, Began: now}
	ahead.put(e, now.Add(time.Hour))
	behind.merge(ahead)
	e.Ended = now
	behind.put(e, now)
	behind.merge(ahead)
	if ahead.merge(behind); ahead.countOpen()+behind.countOpen() > 0 {
		t.Errorf("%+v\n%+v", ahead, behind)
	}
}
