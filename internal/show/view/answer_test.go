package view

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

var answerTime = time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)

// changeReadings changes those of one host. Without a signal it changes all of them.
func changeReadings(l *fleet.State, host string, signal fitness.Signal, change func(*fitness.Reading)) {
	for i := range l.Inputs.Readings {
		if r := &l.Inputs.Readings[i]; r.Host == host && (signal == "" || r.Signal == signal) {
			change(r)
		}
	}
}

func fillDisk(l *fleet.State) {
	l.Inputs.View.Hosts[0].Facts.DiskFree, l.Inputs.View.Hosts[0].Facts.DiskProblem = 0, "the probes need 16 MiB"
	for _, signal := range []fitness.Signal{fitness.WALFsync, fitness.BackendCommit} {
		changeReadings(l, "h1", signal, func(r *fitness.Reading) {
			r.Band, r.Count, r.Note = fitness.Unknown, 0, fitness.ProbeFails+"no space left on device"
		})
	}
}

func restart(l *fleet.State, host string) {
	changeReadings(l, host, "", func(r *fitness.Reading) { r.Band, r.Count, r.Held = fitness.Unknown, 10, 0 })
	changeReadings(l, host, fitness.Stability, func(r *fitness.Reading) {
		r.Band, r.Count, r.Held, r.Figure = fitness.Over, fitness.WindowSize, 10, 1
	})
}

func rollOut(l *fleet.State) {
	restart(l, "h1")
	l.Rollout = &rollout.Rollout{Work: rollout.RestartEtcd, State: rollout.Running, Hosts: []rollout.Host{
		{Host: "h1", State: rollout.HostDone}, {Host: "h3", State: rollout.HostWorks}, {Host: "h2", State: rollout.HostWaits},
	}}
}

// startNewVoter lets h4 vote in the open swap, although its etcd does not answer yet.
func startNewVoter(l *fleet.State) {
	v, op := &l.Inputs.View, l.Inputs.Open
	op.InMember, op.Snapshot = "4", &membership.SnapshotRef{Host: "h1"}
	op.Figures = []membership.Datum{{Name: "rtt", Value: 0.9},
		{Name: "goal_write_before", Value: 0.137}, {Name: "goal_write_promised", Value: 0.005}}
	v.Members = append(v.Members, membership.Member{ID: "4", Name: "h4", Host: "h4", PeerURLs: []string{op.InPeer},
		ClientURLs: []string{"https://100.64.0.4:2379"}, Since: answerTime, Error: "connection refused"})
	for i := range 3 {
		v.Members[i].Opinion = append([]string{"4"}, v.Members[i].Opinion...)
	}
	v.Hosts[3].Facts.Server = &fitness.ServerFacts{Role: "voter", Running: true}
}

func pressMemory(l *fleet.State) {
	for _, i := range []int{0, 2} {
		l.Inputs.View.Hosts[i].Facts.Symptoms = &fitness.Symptoms{Load: fitness.Load{Memory: 0.6, SwapIns: 3000}}
	}
}

func failBackups(l *fleet.State) {
	b := l.Inputs.View.Hosts[0].Facts.Backup
	b.Sent, b.Failed = answerTime.Add(-75*time.Hour).UnixMicro(), "not sent to https://s3.example.net/backups: 403 InvalidAccessKeyId"
}

func switchK3sOff(l *fleet.State) {
	for i, host := range []string{"h2", "h3"} {
		l.Inputs.View.Hosts[i+1].Facts.K3sProblems = []fitness.K3sProblem{
			{Code: distro.K3sOff, Text: "K3s is off on " + host + ": k3s.service is stopped",
				Next: "on " + host + ": sudo systemctl start k3s.service"},
		}
	}
}

// Each screen tells its trouble once and first, and has nothing that only follows from it.
func TestAnswers(t *testing.T) {
	slow := pagetest.Fleet{Hosts: 4, Slow: "h3", Delay: 0.6, Backups: true}
	for name, c := range map[string]struct {
		fleet    pagetest.Fleet
		change   func(*fleet.State)
		severity diagnosis.Severity
		want     []string // in this order
		absent   []string
	}{
		"unmarked-standby": {slow, func(l *fleet.State) { l.Inputs.View.Hosts[3].Mark = membership.Mark{} }, diagnosis.Warning,
			[]string{"leads h3's link is slow.", "h4 could take h3's vote.", "not allowed h4", "→ sudo suffrage host eligible h4"}, nil},
		"full-disk": {pagetest.Fleet{Hosts: 4}, fillDisk, diagnosis.Danger,
			[]string{"leads h1's disk is full.", "→ free some space on h1", "its disk lacks space"},
			[]string{"find the cause", "cannot be measured", "probes need"}},
		"rollout": {pagetest.Fleet{Hosts: 4, Down: "h3", OnPurpose: "h3", Left: 9 * time.Minute}, rollOut, diagnosis.Warning,
			[]string{"AT RISK", "leads This is planned.", "restarts K3s on one host at a time", "You need not do anything."},
			[]string{"→", "samples", "unfit"}},
		"restarted": {pagetest.Fleet{Hosts: 4}, func(l *fleet.State) { restart(l, "h3") }, diagnosis.Notice,
			[]string{"h3 has restarted", "You need not do anything."}, []string{"unfit", "→"}},
		"new-voter-starts": {pagetest.Fleet{Hosts: 4, Open: true, Young: true}, startNewVoter, diagnosis.Warning,
			[]string{"AT RISK", "This is planned.", "Before this change a write took 137 ms", "Step 5 of"},
			[]string{"remove-dead", "gone for good", "A write takes"}},
		"swap-beside-trouble": {pagetest.Fleet{Hosts: 4, Open: true, Young: true, Backups: true}, failBackups, diagnosis.Danger,
			[]string{"BACKUP FAILED", "Suffrage is moving", "This needs nothing from you."}, []string{"You need not do anything."}},
		"one-cause-twice": {pagetest.Fleet{Hosts: 3}, pressMemory, diagnosis.Warning,
			[]string{"h1 has too little memory.", "The same holds for h3.", "→ Move pods"}, []string{"h3 has too little"}},
		"failing-backups": {pagetest.Fleet{Hosts: 4, Backups: true}, failBackups, diagnosis.Danger,
			[]string{"leads BACKUP FAILED on h1", "is 3 d old", "sudo suffrage snapshot backup"}, []string{"Nothing needs doing"}},
		"k3s-is-off": {pagetest.Fleet{Hosts: 4, Error: "no quorum"}, switchK3sOff, diagnosis.Danger,
			[]string{"K3s is off on h2", "K3s is off on h3", "on h2: sudo systemctl start", "on h3: sudo systemctl start", "recovery.md"},
			[]string{"cluster reset"}},
		"several": {slow, func(l *fleet.State) { fillDisk(l); failBackups(l) }, diagnosis.Danger,
			[]string{"h1's disk is full.", "→ free some space", "BACKUP FAILED", "→ repair that", "h3's link is slow.",
				"But the trouble of h1 has to end first."}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			c.fleet.K3s = true
			l := c.fleet.Look(answerTime)
			c.change(&l)
			l.Decision = diagnosis.FinishDecision(l.Inputs, membership.Decide(l.Inputs))
			if got := NewAnswer(l).Severity; got != c.severity {
				t.Errorf("the severity is %s, want %s", got, c.severity)
			}

			var out bytes.Buffer
			NewStatus(settings.Settings{}, l).Print(&out)
			checkScreen(t, filepath.Join("testdata", "status", name+".txt"), out.String())
			if name != "several" {
				checkFits(t, out.String(), 24)
			}

			said := strings.Join(strings.Fields(out.String()), " ")
			for _, word := range c.absent {
				if strings.Contains(said, word) {
					t.Errorf("it says %q:\n%s", word, &out)
				}
			}
			for _, want := range c.want {
				var isFound bool
				if _, said, isFound = strings.Cut(said, want); !isFound {
					t.Fatalf("%q is missing, or too early:\n%s", want, &out)
				}
			}
		})
	}
}
