package incidentlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/incident"
	"suffrage/membership"
)

// server is a K3s server h1 with its agent's recorder.
type server struct {
	t        *testing.T
	file     string
	began    time.Time
	recorder *Recorder
	stop     func()

	mu        sync.Mutex
	facts     fitness.Facts
	readings  []fitness.Reading
	etcd      Etcd
	hasLeader bool
	peers     Peers
	// restarts is the count of its unit, and logged what its journal says.
	restarts int
	unitErr  error
	logged   incident.Incident
	// starting is since when K3s has not been ready, and past is its journal. wholeReads counts the reads of two days.
	starting   time.Time
	past       incident.Past
	wholeReads int
	// questions counts those to etcd and the peers.
	questions int
}

func newServer(t *testing.T) *server {
	s := &server{t: t, file: filepath.Join(t.TempDir(), "incidents.json"), began: time.Now(), hasLeader: true, etcd: Etcd{Listens: true}}
	s.facts = fitness.Facts{Disk: "ext4 on /dev/sda2", DiskFree: 10 << 30}
	s.start()
	t.Cleanup(func() { s.stop() })

	time.Sleep(time.Minute + time.Millisecond) // no look falls on a change
	return s
}

func (s *server) start() {
	policy := membership.Policy{Period: fitness.Duration(3 * time.Second), Limits: fitness.DefaultLimits()}
	s.recorder = New(Options{Name: "h1", File: s.file, Host: s, Policy: policy, Log: slog.New(slog.DiscardHandler),
		Units: []Unit{{Program: "K3s", RunsEtcd: true, Restarts: s.countRestarts, Explain: s.explain,
			Starting: s.readStart, ReadLog: s.readLog}}})

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.recorder.Run(ctx) })
	s.stop = func() { cancel(); running.Wait() }
}

func locked[T any](s *server, read func() T) T {
	s.mu.Lock()
	defer s.mu.Unlock()
	return read()
}

func (s *server) Facts() fitness.Facts { return locked(s, func() fitness.Facts { return s.facts }) }

func (s *server) Etcd() Etcd { return locked(s, func() Etcd { return s.etcd }) }

func (s *server) Readings() []fitness.Reading {
	return locked(s, func() []fitness.Reading { return s.readings })
}

func (*server) Limits() fitness.Limits { return fitness.DefaultLimits() }

func (s *server) HasLeader(context.Context) (bool, error) {
	return locked(s, func() bool { s.questions++; return s.hasLeader }), nil
}

func (s *server) AskPeers(context.Context) Peers {
	return locked(s, func() Peers { s.questions++; return s.peers })
}

func (s *server) countRestarts(context.Context) (int, bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.restarts, true, s.unitErr
}

func (s *server) explain(context.Context, time.Time) incident.Incident {
	return locked(s, func() incident.Incident { return s.logged })
}

func (s *server) readStart(context.Context) (time.Duration, error) {
	if since := locked(s, func() time.Time { return s.starting }); !since.IsZero() {
		return time.Since(since), nil
	}
	return 0, nil
}

func (s *server) readLog(_ context.Context, since time.Time) incident.Past {
	return locked(s, func() incident.Past {
		if since.IsZero() {
			s.wholeReads++
		}
		return s.past
	})
}

// set changes the server, and lets time pass.
func (s *server) set(d time.Duration, change func()) {
	s.mu.Lock()
	change()
	s.mu.Unlock()
	time.Sleep(d)
}

// crash takes ten seconds. systemd starts K3s again after six.
func (s *server) crash(logged incident.Incident) {
	s.set(6*time.Second, func() { s.etcd.Listens, s.logged = false, logged })
	s.set(4*time.Second, func() { s.etcd.Listens = true; s.restarts++ })
}

// stall lets the probe hang for twelve seconds, and leaves the stall in the symptoms.
func (s *server) stall() {
	time.Sleep(6 * time.Second)
	for _, seconds := range []float64{6, 9} {
		s.set(3*time.Second, func() { s.facts.Probes = []fitness.ProbeStatus{{Name: "wal_fsync", Seconds: seconds}} })
	}

	stalls := []fitness.DiskStall{{Signal: fitness.WALFsync, Count: 1, Over: fitness.Duration(8 * time.Second)}}
	s.set(0, func() { s.facts.Probes, s.facts.Symptoms = nil, &fitness.Symptoms{Stalls: stalls} })
}

func (s *server) losePeers(d time.Duration) {
	s.set(d, func() { s.hasLeader, s.etcd.SilentPeers, s.peers = false, 2, Peers{Silent: []string{"h2", "h3"}} })
}

func (s *server) findLeader(d time.Duration) {
	s.set(d, func() { s.hasLeader, s.etcd.SilentPeers, s.etcd.WasLeaderless = true, 0, false })
}

// expect compares the incidents, the oldest first. Each is "CAUSE FROM-TO EXITS", in whole minutes since the start.
func (s *server) expect(want ...string) []Incident {
	s.t.Helper()
	list := s.recorder.Record().List
	slices.Reverse(list)

	var got []string
	for _, i := range list {
		exits := 0
		if i.Exits != nil {
			exits = i.Exits.Count
		}
		got = append(got, fmt.Sprintf("%s %d-%d %d", i.Cause, i.From.Sub(s.began)/time.Minute, i.To.Sub(s.began)/time.Minute, exits))
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("got %q\nwant %q", got, want)
	}
	return list
}

func (s *server) expectWords(i Incident, want string) {
	s.t.Helper()
	if got := i.Describe(); got != want {
		s.t.Errorf("got  %s\nwant %s", got, want)
	}
}

func (s *server) countSaves() uint64 {
	f := file{path: s.file}
	if _, err := f.load(); err != nil {
		s.t.Fatal(err)
	}
	return f.number
}

func onServer(t *testing.T, test func(*server)) {
	synctest.Test(t, func(t *testing.T) { test(newServer(t)) })
}

var lostLease = incident.Incident{Kind: incident.Exit, Reason: "leaderelection lost"}

func TestHealthyHostAsksAndWritesNothing(t *testing.T) {
	onServer(t, func(s *server) {
		s.set(time.Hour, func() { s.questions = 0 })
		if questions := locked(s, func() int { return s.questions }); questions > 0 {
			t.Errorf("it asked %d questions", questions)
		}

		s.stop()
		s.start()
		time.Sleep(time.Minute)
		s.expect()
		if saves := s.countSaves(); saves != 1 {
			t.Errorf("it saved %d times", saves)
		}
	})
}

func TestStallAndExitAreOneIncident(t *testing.T) {
	onServer(t, func(s *server) {
		s.stall()
		s.crash(lostLease)
		time.Sleep(5 * time.Minute)

		// The symptoms still have the stall, but it does not explain this exit.
		s.crash(incident.Incident{Kind: incident.Exit, Reason: "code=killed, status=9/KILL"})
		list := s.expect("disk-stalls 1-1 1", "restarts 6-6 1")
		s.expectWords(list[0], `h1's disk stalls. 1 fsync took over 9 s. K3s exited at 00:01:15 UTC. The log says: "leaderelection lost".`)
		s.expectWords(list[1], `K3s exited on h1. The log says: "code=killed, status=9/KILL".`)

		s.stop()
		time.Sleep(47 * time.Hour)
		s.set(0, func() { s.facts.Symptoms, s.restarts = nil, 0 })
		s.start()
		s.expectWords(s.expect("disk-stalls 1-1 1", "restarts 6-6 1")[0], list[0].Describe())

		s.stop()
		time.Sleep(time.Hour)
		s.expect()
	})
}

func TestJournalExplainsWhatTheAgentMissed(t *testing.T) {
	onServer(t, func(s *server) {
		s.crash(incident.Incident{Kind: incident.Exit, Until: time.Now(), After: incident.SlowFsync, Cause: "disk-stalls", Seconds: 11})
		s.expectWords(s.expect("disk-stalls 1-1 1")[0], "K3s exited on h1, just after an fsync of 11 s.")
	})
}

func TestExitWithItsOwnReasonJoinsNoTrouble(t *testing.T) {
	onServer(t, func(s *server) {
		s.stall()
		s.crash(incident.Incident{Kind: incident.Exit, Reason: "the token is wrong"})
		s.expect("disk-stalls 1-1 0", "restarts 1-1 1")
	})
}

func TestExitCountsAlthoughSystemdHung(t *testing.T) {
	onServer(t, func(s *server) {
		s.set(0, func() { s.unitErr = errors.New("timeout") })
		s.crash(lostLease)
		s.set(time.Minute, func() { s.unitErr = nil })
		s.expect("restarts 1-1 1")
	})
}

func TestFullDiskWithCrashLoopIsOneIncident(t *testing.T) {
	onServer(t, func(s *server) {
		s.set(0, func() { s.facts.DiskFree = 4096 })
		for range 6 * 20 {
			s.crash(incident.Incident{Kind: incident.Exit, After: incident.DiskFull, Cause: "disk-full", Reason: "no space left on device"})
		}
		if i := s.expect("disk-full 1-21 120")[0]; !i.Ongoing || !strings.HasPrefix(i.Describe(), "h1's disk is full. ") {
			t.Errorf("got %+v", i)
		}

		s.set(5*time.Minute, func() { s.facts.DiskFree = 1 << 30 })
		if s.expect("disk-full 1-21 120")[0].Ongoing {
			t.Error("it is still ongoing")
		}
		if saves := s.countSaves(); saves > 25 {
			t.Errorf("it saved %d times in 20 minutes of trouble", saves)
		}
	})
}

func TestLostQuorum(t *testing.T) {
	onServer(t, func(s *server) {
		s.losePeers(11 * time.Second)
		s.crash(lostLease)
		time.Sleep(12 * time.Minute)

		// The peers have the new leader first.
		s.set(15*time.Second, func() { s.peers = Peers{WithLeader: []string{"h2", "h3"}} })
		s.findLeader(time.Minute)

		s.expectWords(s.expect("no-quorum 1-13 1")[0], "h1 has no quorum. Its etcd had no leader. It did not reach h2 and h3. "+
			`K3s exited at 00:01:12 UTC. The log says: "leaderelection lost".`)
	})
}

func TestCutOffVoter(t *testing.T) {
	onServer(t, func(s *server) {
		s.set(2*time.Minute, func() { s.hasLeader, s.etcd.WasLeaderless, s.peers = false, true, Peers{WithLeader: []string{"h2"}} })
		s.findLeader(time.Minute)
		s.expectWords(s.expect("cut-off 1-3 0")[0], "h1 is cut off from its peers. Its etcd had no leader, but h2 had one.")
	})
}

func TestWhatIsNoIncident(t *testing.T) {
	for name, happen := range map[string]func(*server){
		"an election": func(s *server) {
			s.losePeers(10 * time.Second)
			s.findLeader(0)
		},
		"a restart by the owner": func(s *server) {
			s.set(time.Minute, func() { s.etcd.Listens = false })
			s.set(0, func() { s.etcd.Listens, s.etcd.Restarts, s.facts.Symptoms = true, 1, &fitness.Symptoms{Restarts: 1} })
		},
		"a boot before the peers": func(s *server) {
			s.stop()
			s.losePeers(0)
			s.set(0, func() { s.restarts = 40 })
			s.start()
			time.Sleep(2 * time.Minute)
			s.findLeader(0)
		},
		"a shutdown after the peers": func(s *server) {
			s.set(0, func() { s.facts.ShuttingDown = true })
			s.losePeers(time.Minute)
		},
		"a stall on a standby": func(s *server) {
			s.set(11*time.Minute, func() { s.etcd.Listens = false })
			s.stall()
		},
		"peers that are always far": func(s *server) { s.set(0, func() { s.readings = roundTrips(0.3, 0.3, 0.3) }) },
		"one peer that is far":      func(s *server) { s.set(0, func() { s.readings = roundTrips(0.001, 0.3, 0.001) }) },
	} {
		t.Run(name, func(t *testing.T) {
			onServer(t, func(s *server) {
				happen(s)
				time.Sleep(5 * time.Minute)
				s.expect()
			})
		})
	}
}

func TestPeersThatNeverStart(t *testing.T) {
	onServer(t, func(s *server) {
		s.stop()
		s.losePeers(0)
		s.start()
		time.Sleep(10*time.Minute + 10*time.Second)
		s.expect("no-quorum 1-11 0")
	})
}

// roundTrips returns the readings of the links to h2 and h3, in seconds.
func roundTrips(usual, toH2, toH3 fitness.Figure) []fitness.Reading {
	reading := func(peer string, took fitness.Figure) fitness.Reading {
		return fitness.Reading{Host: "h1", Peer: peer, Signal: fitness.RTT, Count: fitness.WindowSize, P50: took, Figure: took,
			Record: &fitness.Record{Typical: usual}}
	}
	return []fitness.Reading{reading("h2", toH2), reading("h3", toH3)}
}

func TestCausesOfStatusAreRemembered(t *testing.T) {
	const second = fitness.Duration(time.Second)
	losses := []fitness.PacketLoss{{Peer: "h2", Sent: 100, Lost: 9}, {Peer: "h3", Sent: 100, Lost: 8}}
	slowDisk := fitness.Reading{Host: "h1", Signal: fitness.WALFsync, Band: fitness.Over, P50: 0.04, Figure: 0.05}

	for want, c := range map[string]struct {
		symptoms fitness.Symptoms
		readings []fitness.Reading
	}{
		"hangs":      {symptoms: fitness.Symptoms{Hung: 9 * second}},
		"memory":     {symptoms: fitness.Symptoms{Load: fitness.Load{Memory: 0.6, SwapIns: 3000}}},
		"processor":  {symptoms: fitness.Symptoms{Load: fitness.Load{Steal: 0.5}}},
		"lossy-link": {fitness.Symptoms{Losses: losses}, roundTrips(0.001, 0.001, 0.001)},
		"slow-link":  {readings: roundTrips(0.001, 0.2, 0.2)},
		"slow-disk":  {readings: []fitness.Reading{slowDisk}},
	} {
		onServer(t, func(s *server) {
			s.set(0, func() { s.readings = roundTrips(0.001, 0.001, 0.001) })
			s.stop()
			s.start()
			s.set(2*time.Minute+10*time.Second, func() { s.facts.Symptoms, s.readings = &c.symptoms, c.readings })
			s.set(15*time.Minute, func() { s.facts.Symptoms, s.readings = nil, nil })

			got := s.recorder.Record().List
			if len(got) != 1 || string(got[0].Cause) != want {
				t.Errorf("got %+v, want %s", got, want)
			}
		})
	}
}

func TestExitAfterAGap(t *testing.T) {
	for awake, want := range map[time.Duration]string{
		3 * time.Second: "K3s exited on h1, just after the host woke up.",
		time.Hour:       "K3s exited on h1.", // the agent hung, as when its host swaps
	} {
		onServer(t, func(s *server) {
			watcher := newFindingWatcher(s.recorder)
			time.Sleep(5 * time.Minute)
			watcher.keepTime(time.Hour, awake)

			s.crash(incident.Incident{})
			s.expectWords(s.recorder.Record().List[0], want)
		})
	}
}

func TestRecordWaitsInMemoryForItsDisk(t *testing.T) {
	onServer(t, func(s *server) {
		dir := filepath.Dir(s.file)
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		s.crash(lostLease)
		time.Sleep(time.Minute)
		if r := s.recorder.Record(); len(r.List) != 1 || r.Unsaved == "" {
			t.Errorf("got %+v", r)
		}

		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		if r, err := (&file{path: s.file}).load(); err != nil || len(r.List) != 1 || s.recorder.Record().Unsaved != "" {
			t.Errorf("got %+v, %v", r, err)
		}
	})
}

func TestAnExitWithoutACauseQuotesTheLog(t *testing.T) {
	onServer(t, func(s *server) {
		s.crash(incident.Incident{Kind: incident.Exit, Reason: "timed out", Quote: &incident.Quote{Repeated: "no such table", Repeats: 6}})
		time.Sleep(3 * time.Minute)
		s.stop()
		s.start()
		s.expectWords(s.expect("restarts 1-1 1")[0], `K3s exited on h1. The log says: "timed out". This error came 6 times: "no such table".`)

		// The quote belongs to its reason, also in the file.
		time.Sleep(time.Minute)
		s.crash(lostLease)
		time.Sleep(3 * time.Minute)
		s.stop()
		s.start()
		if exits := s.expect("restarts 1-5 2")[0].Exits; exits.Error != lostLease.Reason || exits.Quote != "" {
			t.Errorf("got %+v", exits)
		}
	})
}

func TestAStartThatNeverEndsIsAnIncident(t *testing.T) {
	onServer(t, func(s *server) {
		s.set(4*time.Minute, func() { s.starting = time.Now() })
		s.expect()

		s.set(16*time.Minute+10*time.Second, func() { s.past.LastQuote = &incident.Quote{LastLines: []string{"no node"}} })
		i := s.expect("not-ready 1-21 0")[0]
		s.expectWords(i, `K3s is not ready on h1. It has been starting for 20 min 8 s. The log says: "no node".`)
		if !i.Ongoing {
			t.Error("it is not ongoing")
		}

		s.set(time.Hour, func() { s.starting = time.Time{} })
		s.expect("not-ready 1-21 0")
	})
}

func TestALongStartHasTheCauseOfItsLog(t *testing.T) {
	onServer(t, func(s *server) {
		s.set(6*time.Minute+10*time.Second, func() {
			s.starting, s.past = time.Now(), incident.Past{LastError: "not a member", LastErrorAt: time.Now(), LastCause: "not-a-member"}
		})
		s.expectWords(s.expect("not-a-member 1-7 0")[0],
			"h1 is no member of its etcd cluster. It has been starting for 6 min 8 s. Its last error: not a member.")
	})
}

func TestAHostThatKeepsGoingDownIsAnIncident(t *testing.T) {
	onServer(t, func(s *server) {
		boot := func(past incident.Past) {
			s.stop()
			s.set(10*time.Minute, func() { s.past = past })
			s.start()
			time.Sleep(time.Minute)
		}
		if reads := locked(s, func() int { return s.wholeReads }); reads > 0 {
			t.Errorf("it has read two days %d times after a shutdown", reads)
		}

		first := time.Now()
		boot(incident.Past{PowerCut: first})
		s.expect()

		for count := 2; count <= 3; count++ {
			boot(incident.Past{Incidents: []incident.Incident{{Kind: incident.HostDown, Time: first, Until: time.Now(), Count: count}}})
		}
		s.expectWords(s.expect("host-down 1-23 0")[0], "h1 keeps going down. Two or more boots ended without a shutdown.")
	})
}
