package view

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
)

func hostOf(l *fleet.State, name string) *membership.Host {
	return &l.Inputs.View.Hosts[name[1]-'1']
}

func starveCPU(l *fleet.State) {
	for _, h := range l.Inputs.View.Hosts {
		if h.Reachable {
			l.Inputs.Readings = append(l.Inputs.Readings, fitness.Reading{Host: h.Name, Signal: fitness.CPUPressure,
				Band: fitness.Over, Held: fitness.Whole, Count: fitness.WindowSize, Figure: 0.9, P50: 0.9})
		}
	}
}

func slowDownDisk(l *fleet.State, host string, took fitness.Figure, held int) {
	changeReadings(l, host, fitness.WALFsync, func(r *fitness.Reading) {
		r.Band, r.Held, r.Count, r.Since = fitness.Over, held, fitness.WindowSize, answerTime.Add(-time.Duration(held)*pagetest.Period)
		r.Figure, r.P50, r.Lately = took, took/2, [2]fitness.Figure{took / 2, took / 2}
	})
}

// crashOnSlowDisk empties h3's windows, as a restart does. Only the time over the limit carries over.
func crashOnSlowDisk(held int) func(*fleet.State) {
	return func(l *fleet.State) {
		l.Inputs.Policy.Mode = membership.Active
		restart(l, "h3")
		changeReadings(l, "h3", fitness.RTT, func(r *fitness.Reading) {
			r.Band, r.Count, r.Held = fitness.Under, fitness.WindowSize, fitness.Whole
		})
		slowDownDisk(l, "h3", 0.12, held)
	}
}

// warmUpOnSlowDisk is the time right after such a crash. No sample of h3 counts, and only its record knows of the disk.
func warmUpOnSlowDisk(l *fleet.State) {
	l.Inputs.Policy.Mode = membership.Active
	hostOf(l, "h3").Absences = []fitness.Absence{{From: answerTime.Add(-time.Minute), To: answerTime, Cause: fitness.Restarted}}
	for i, r := range l.Inputs.Readings {
		if (r.Host == "h3" || r.Peer == "h3") && r.Signal != fitness.Stability {
			l.Inputs.Readings[i] = fitness.Reading{Host: r.Host, Peer: r.Peer, Signal: r.Signal, Limit: r.Limit}
		}
	}
	changeReadings(l, "h3", fitness.WALFsync, func(r *fitness.Reading) {
		r.Record = &fitness.Record{Windows: 3, Over: 2, Spells: 1, Longest: 2, Streak: 2, Typical: 0.03, Tail: 0.09, Recent: 0.09}
	})
}

// silenceEtcd leaves no etcd that could list the members. The survivor's agent remembers the others.
func silenceEtcd(l *fleet.State, survivor string, others ...string) {
	v := &l.Inputs.View
	v.Members, v.Unanswered, v.Error, l.Controller = nil, true, "no etcd answers", nil
	for i := range v.Hosts {
		v.Hosts[i].Datastore, v.Hosts[i].EtcdRuns = new(false), new(false)
	}
	h := hostOf(l, survivor)
	h.Datastore, h.EtcdRuns, h.OtherVoters = new(true), new(true), others
}

func silenceAgent(l *fleet.State, host, why string) {
	h := hostOf(l, host)
	h.Reachable, h.Error, h.Since, h.Datastore, h.EtcdRuns = false, why, answerTime, nil, nil
	if a := l.Authority; a.Host == host {
		a.Alive, a.Answers = false, false
	} else if a.Missing == nil {
		a.Missing = map[string]string{host: "its agent does not answer"}
	} else {
		a.Missing[host] = "its agent does not answer"
	}
}

// cutPower switches h2 and h3 off, so many pings ago.
func cutPower(lostPings int) func(*fleet.State) {
	return func(l *fleet.State) {
		silenceEtcd(l, "h1", "h2", "h3")
		silenceAgent(l, "h2", "timeout at 100.64.0.2:7400")
		silenceAgent(l, "h3", "no route to host at 100.64.0.3:7400")
		hostOf(l, "h1").Facts.K3sProblems = []fitness.K3sProblem{{Code: distro.K3sCrashing, FailsStart: true, Text: "K3s keeps crashing on h1"}}
		for i, r := range l.Inputs.Readings {
			if r.Signal == fitness.RTT && (r.Peer == "h2" || r.Peer == "h3") {
				l.Inputs.Readings[i].LostNow = lostPings
			}
		}
	}
}

func mountDisksLate(l *fleet.State) {
	silenceEtcd(l, "h3", "h1", "h2")
	for _, host := range []string{"h1", "h2", "h4"} {
		h := hostOf(l, host)
		h.Facts.Server = nil
		h.Facts.K3sProblems = []fitness.K3sProblem{{Code: distro.DiskMissing, FailsStart: true,
			Text: "K3s on " + host + " waits for its disk: /var/lib/rancher is a link to /srv/ssd, which is missing",
			Next: "on " + host + ", mount that disk; K3s then starts by itself"}}
	}
}

func timeOutInSwap(l *fleet.State) {
	l.Authority.Host, l.Authority.Holders = "h3", []string{"h1", "h2"}
	silenceAgent(l, "h3", "timeout at 100.64.0.3:7400")
	silenceAgent(l, "h4", "timeout at 100.64.0.4:7400")
	starveCPU(l)
}

func replaceCluster(l *fleet.State) {
	keepOnlyVoter(l)
	silenceAgent(l, "h1", "identity: it showed another key")
	keep := advice.LosesData.Stepf("to keep the old one, withdraw the proof: run %s", advice.Sudo("rm -f /proof").On("h1"))
	next := advice.Textf("to join the new cluster, run %s; then type its line here, with --aside; %s",
		advice.Sudo("suffrage host invite").On("h1"), keep)
	l.Authority.Replaced = true
	l.OtherCluster = &fleet.OtherCluster{Newer: true, Hosts: []string{"h1"}, Text: "h1 replaced this cluster",
		Next: next.Plain(), Advice: next}
}

// keepOnlyVoter makes h1 a cluster of its own, as K3s's reset does. h2 still has its old datastore.
func keepOnlyVoter(l *fleet.State) {
	v := &l.Inputs.View
	hostOf(l, "h2").Facts.Server.Member, hostOf(l, "h3").Facts.Server = v.Members[1].ID, &fitness.ServerFacts{Role: "standby", Fenced: true}
	v.Members, v.ClusterID, v.RecordedClusterID = v.Members[:1], "7d1f0c5e9b3a2468", ""
	v.Members[0].Leader, v.Members[0].Opinion = v.Members[0].ID, []string{v.Members[0].ID}
}

func restoreMidSwap(l *fleet.State) {
	keepOnlyVoter(l)
	l.Inputs.Open.Figures = []membership.Datum{{Name: "goal_write_before", Value: 0.067}, {Name: "goal_write_promised", Value: 0.002}}
	l.Inputs.Policy.Mode = membership.DryRun
	hostOf(l, "h2").Facts.K3sJoinsAt = "100.64.0.3:6443"
	l.Authority.Retiring, l.Authority.Exposed = true, []string{"h6"}
}

func loseZone(change func(h4 *membership.Host)) func(*fleet.State) {
	return func(l *fleet.State) {
		l.Inputs.Policy.Mode = membership.Active
		for i, zone := range []string{"cellar", "attic", "shed", "shed", "cellar"} {
			l.Inputs.View.Hosts[i].Facts.Zone = zone
		}
		slowDownDisk(l, "h3", 0.4, fitness.Whole) // only a failing voter costs a zone
		change(hostOf(l, "h4"))
	}
}

func makeGuests(l *fleet.State) {
	for i := range l.Inputs.View.Hosts {
		facts := &l.Inputs.View.Hosts[i].Facts
		facts.Zone, facts.System.Guest = "", "kvm"
	}
}

func reverseOwnersSwap(l *fleet.State) {
	l.Inputs.Policy.Mode = membership.Active
	l.Inputs.Operations = []membership.Operation{{ID: "op", By: "ben", Out: "h4", In: "h3", Outcome: membership.Completed,
		Begun: answerTime.Add(-5 * time.Hour), Ended: answerTime.Add(-4 * time.Hour)}}
}

func upgradeStandby(l *fleet.State) {
	for i := range l.Inputs.View.Hosts {
		l.Inputs.View.Hosts[i].Facts.K3s = "v1.35.2+k3s1"
	}
	hostOf(l, "h4").Facts.K3s = "v1.35.6+k3s1"
}

func raiseQuota(l *fleet.State) {
	changeReadings(l, "h2", fitness.Memory, func(r *fitness.Reading) {
		r.Band, r.Limit = fitness.Over, fitness.Limit{Voter: 6 << 30, Candidate: 6 << 30}
	})
}

// Each screen has its root cause and its first step first, and the fact that decides.
func TestRootCauseAndDecidingFact(t *testing.T) {
	plain, swap := pagetest.Fleet{Backups: true}, pagetest.Fleet{Backups: true, Open: true, Young: true}
	slow := pagetest.Fleet{Hosts: 4, Slow: "h3", Delay: 0.6}
	for name, c := range map[string]struct {
		fleet     pagetest.Fleet
		change    func(*fleet.State)
		firstStep string // empty if there is no step
		want      []string
		absent    []string
	}{
		"crashed-slow-voter": {plain, func(l *fleet.State) { crashOnSlowDisk(fitness.Whole)(l); starveCPU(l) }, "",
			[]string{"h3's disk is slow", "about to move h3's vote", "pods on h3 are evicted"}, []string{"measuring"}},
		"crashed-voter-and-starved-leader": {plain, func(l *fleet.State) {
			crashOnSlowDisk(fitness.Whole)(l)
			hostOf(l, "h2").Facts.DiskInMemory = true
			slowDownDisk(l, "h2", 0.02, 100)
			starveCPU(l)
		}, "", []string{"h3's disk is slow", "about to move h3's vote", "h2 is so short of CPU"}, []string{"measuring"}},
		"crashed-voter-warms-up": {plain, warmUpOnSlowDisk, "",
			[]string{"h3's disk was slow until etcd restarted", "If the trouble lasts, Suffrage moves the vote"},
			[]string{"still measuring", "moves no vote"}},
		"sender-of-backup-is-silent": {swap, func(l *fleet.State) {
			for _, host := range []string{"h1", "h2"} {
				hostOf(l, host).Facts.Backup = &fitness.BackupFacts{HasKey: true}
				hostOf(l, host).Facts.ScheduledSnapshot = &fitness.ScheduledSnapshot{Next: answerTime.Add(time.Hour).UnixMicro()}
			}
			timeOutInSwap(l)
		}, "", nil, []string{"NO BACKUP"}},
		"crashing-voter-waits": {plain, crashOnSlowDisk(120), "wait until h3 is fit again, or for 4 minutes more",
			[]string{"If the trouble lasts, Suffrage moves the vote"}, []string{"measuring"}},
		"disk-in-memory": {plain, func(l *fleet.State) {
			hostOf(l, "h3").Facts.DiskInMemory = true
			slowDownDisk(l, "h3", 0.02, 50)
			starveCPU(l)
		}, "wait until h3 is fit", []string{"h3 is so short of CPU"}, []string{"slow disk", "disk is slow"}},
		"sound-swap": {swap, timeOutInSwap, "", []string{"did not answer this time", "This needs nothing from you."}, []string{"CA's"}},
		"late-disks": {plain, mountDisksLate, "wait for the missing disk on h1, h2 and h4, or mount it",
			[]string{"settings K3s on h1 waits for its disk"}, []string{"reset (", "systemctl"}},
		"two-voters-off": {plain, cutPower(20), "switch h2 and h3 on",
			[]string{"h2 and h3 do not answer", "h2 voter", "kubectl fails"}, []string{"cluster reset", "systemctl", "CA's", "crashing on"}},
		"two-voters-boot": {plain, func(l *fleet.State) {
			members := l.Inputs.View.Members
			cutPower(0)(l)
			for i := range members {
				m := &members[i]
				m.Responding, m.Leader, m.Since = false, "", answerTime
				if m.Label() != "h1" {
					m.RaftTerm, m.Connection = 0, membership.ConnectionRefused
				}
			}
			l.Inputs.View.Members, hostOf(l, "h1").Facts.K3sProblems = members, nil
		}, "if this host is cut off", []string{"so they are on", "on h2, h3: systemctl status k3s"},
			[]string{"may be off", "switch", "cluster reset"}},
		"two-voters-gone": {plain, cutPower(fitness.WindowSize), "switch h2 and h3 on", []string{"→ if a majority is gone for good"}, nil},
		"cut-off": {plain, func(l *fleet.State) {
			cutPower(20)(l)
			silenceAgent(l, "h4", "timeout at 100.64.0.4:7400")
			silenceAgent(l, "h5", "timeout at 100.64.0.5:7400")
		}, "if this host is cut off", nil, []string{"switch h", "cluster reset"}},
		"replaced": {plain, replaceCluster, "to join the new cluster",
			[]string{"--aside → to keep the old one"}, []string{"target 3", "another key"}},
		"restored-mid-swap": {swap, restoreMidSwap, "let h2 join again",
			[]string{"has ended that", "operations stop"}, []string{"needs nothing", "is moving", "you confirmed", "it should take"}},
		"restored-two-old-servers": {swap, func(l *fleet.State) {
			old := *hostOf(l, "h3").Facts.Server
			old.Member = l.Inputs.View.Members[2].ID
			restoreMidSwap(l)
			hostOf(l, "h3").Facts.Server = &old
		}, "let h2, h3 join again", []string{"h3, whose steps follow once h2 has joined"}, []string{"on h3: sudo"}},

		"cordoned-standby": {plain, loseZone(func(h *membership.Host) { h.Node.Cordoned = true }), "if h4 stays on: kubectl uncordon h4",
			[]string{"h4 would keep a vote in zone shed, but its Node is cordoned"}, nil},
		"unmarked-standby-in-zone": {plain, loseZone(func(h *membership.Host) { h.Mark = membership.Mark{} }), "sudo suffrage host eligible h4",
			[]string{"h4 would keep a vote in zone shed"}, nil},
		"lost-zone": {plain, loseZone(func(h *membership.Host) { h.Mark.Eligible = &membership.Say{} }), "",
			[]string{"Afterwards losing zone cellar"}, []string{"need not"}},
		"slow-voter-keeps-zone": {plain, func(l *fleet.State) {
			loseZone(func(h *membership.Host) { h.Facts.Zone = "attic" })(l)
			slowDownDisk(l, "h3", 0.03, fitness.Whole)
		}, "give h3 a faster disk", []string{"to swap anyway: sudo suffrage swap h3 h4"}, []string{"about to"}},
		"guests": {slow, makeGuests, "on each of them, name its machine: sudo suffrage config set --local agent.zone MACHINE",
			[]string{"may share a machine", "sudo suffrage config set controller.separate_machines true"}, []string{"one place"}},
		"owners-swap": {slow, reverseOwnersSwap, "to keep h4 without a vote: sudo suffrage host ineligible h4",
			[]string{"reverses the swap from h4 to h3, which ben asked for 4 h ago"}, nil},
		"newer-standby": {slow, upgradeStandby, "upgrade the servers to K3s v1.35.6+k3s1", []string{"Once that has changed, h4 could"}, nil},
		"raised-quota":  {pagetest.Fleet{Hosts: 3}, raiseQuota, "", []string{"etcd's raised quota"}, nil},
		"memory-runs-out": {pagetest.Fleet{Hosts: 3}, func(l *fleet.State) {
			raiseQuota(l)
			hostOf(l, "h2").Facts.Symptoms = &fitness.Symptoms{Load: fitness.Load{Memory: 0.6, SwapIns: 3000}}
		}, "Move pods", []string{"h2 has too little memory"}, []string{"safe"}},
		"relay": {pagetest.Fleet{Hosts: 3, Slow: "h3", Delay: 0.6}, func(l *fleet.State) {
			hostOf(l, "h3").Facts.Paths = []fitness.Path{{Peer: "h1", Kind: "relayed", Via: "ams"}}
		}, "give h3 a faster link", []string{"through a relay (ams)"}, nil},
		"slower-leader": {pagetest.Fleet{Hosts: 3, Slow: "h2", Delay: 0.004}, func(l *fleet.State) {
			changeReadings(l, "h2", fitness.WALFsync, func(r *fitness.Reading) { r.Lately = [2]fitness.Figure{0.06, 0.06} })
		}, "to let it move the leader", []string{"better leader than h2, because h2's disk is slower"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			c.fleet.K3s = true
			l := c.fleet.Look(answerTime)
			c.change(&l)
			l.Decision = membership.Decide(l.Inputs)
			l.FinishAdvice()

			var out bytes.Buffer
			s := NewStatus(settings.Settings{}, l)
			s.SetAuthority(l.Authority)
			s.Print(&out)
			checkScreen(t, filepath.Join("testdata", "troubles", name+".txt"), out.String())

			above, _, _ := strings.Cut(out.String(), "\nHOST ")
			if rows := strings.Count(above, "\n"); rows > 24 {
				t.Errorf("%d lines above the table:\n%s", rows, &out)
			}
			said := strings.Join(strings.Fields(out.String()), " ")
			if _, first, has := strings.Cut(said, "→ "); has != (c.firstStep != "") || !strings.HasPrefix(first, c.firstStep) {
				t.Errorf("the first step is not %q:\n%s", c.firstStep, &out)
			}
			for _, want := range c.want {
				if !strings.Contains(said, want) {
					t.Errorf("%q is missing:\n%s", want, &out)
				}
			}
			for _, word := range c.absent {
				if strings.Contains(said, word) {
					t.Errorf("it says %q:\n%s", word, &out)
				}
			}
		})
	}
}
