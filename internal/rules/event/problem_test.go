package event

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

func healthyRound() Round {
	r := roundAt(0)
	r.BackupSent, r.Inputs.View.At = new(minute(-60)), r.Inputs.Now
	for i := range r.Inputs.View.Members {
		m := &r.Inputs.View.Members[i]
		m.Name, m.Responding, m.Leader = m.Host, true, r.Inputs.View.Members[0].ID
	}
	for i := range r.Inputs.View.Hosts {
		r.Inputs.View.Hosts[i].Reachable, r.Inputs.View.Hosts[i].Facts.Server = true, &fitness.ServerFacts{}
	}
	r.Inputs.View.Hosts[3].Facts.Backup = backupAt("h2")
	return r
}

func backupAt(places ...string) *fitness.BackupFacts {
	return &fitness.BackupFacts{HasKey: true, Sent: minute(-60).UnixMicro(), Places: places}
}

func TestFindings(t *testing.T) {
	type view = membership.View
	refuse := func(r *Round, code membership.Code, kind membership.RefusalKind, subject string) {
		r.Decision.Refusals = append(r.Decision.Refusals, membership.Refusal{Code: code, Kind: kind, Subject: subject, Next: "repair " + subject})
	}
	ended := func(r *Round, op membership.Operation, at int) {
		op.ID, op.Ended = fmt.Sprint("op", len(r.Inputs.Operations)), minute(at)
		r.Inputs.Operations = append(r.Inputs.Operations, op)
	}
	for name, c := range map[string]struct {
		change func(*Round, *view)
		want   []string // of each notice: its kind, its key, and a part of its next step
	}{
		"healthy": {func(*Round, *view) {}, nil},
		"no etcd yet": {func(_ *Round, v *view) {
			v.Members, v.Unanswered, v.Error, v.Hosts[0].Datastore = nil, true, "refused", new(false)
		}, nil},
		"a lost quorum hides its symptoms": {func(r *Round, v *view) {
			v.Members = []membership.Member{{ID: "1", Host: "h1"}, {ID: "2", Host: "h2"}, {ID: "3", Host: "h3", RaftTerm: 7}}
			v.Hosts[0].EtcdRuns, v.Error = new(false), "timeout"
			refuse(r, membership.VoterDown, membership.Owner, "h1")
		}, []string{"QuorumLost||sudo suffrage cluster reset"}},
		"no voter is in reach": {func(_ *Round, v *view) { v.Members, v.Unanswered, v.Error = nil, true, "timeout" },
			[]string{"QuorumLost||if this host is cut off"}},
		"a full database": {func(r *Round, v *view) {
			v.Alarms = []membership.Alarm{{Kind: "NOSPACE"}}
			refuse(r, membership.AlarmRaised, membership.Owner, "NOSPACE")
		}, []string{"WritesFail||suffrage db repair"}},
		"a filling database": {func(r *Round, v *view) {
			v.Members[0].DBSize, v.Members[0].Quota, r.Decision.Warnings = 900<<20, 1<<30, []string{"it fills"}
		}, []string{"SpaceLow||suffrage db status"}},
		"a voter is gone": {func(r *Round, v *view) {
			v.Members[2].Responding = false
			refuse(r, membership.VoterDown, membership.Owner, "h3")
		}, []string{"VoterGone|h3|suffrage remove-dead h3"}},
		"a host is gone, in a paused fleet with a CA": {func(r *Round, v *view) {
			v.Members[2].Responding, v.Hosts[2].Reachable, r.Inputs.HasSignedList = false, false, true
			r.Inputs.Policy.Paused = &membership.Say{Value: true}
		}, []string{"VoterGone|h3|sudo suffrage resume, then: sudo suffrage host replace h3"}},
		"no controller": {func(r *Round, _ *view) { r.NoController = true },
			[]string{"ControllerGone||sudo systemctl enable --now suffrage-controller"}},
		"a full database elects no controller": {func(r *Round, v *view) {
			r.NoController, v.Alarms = true, []membership.Alarm{{Kind: "NOSPACE"}}
		}, []string{"WritesFail||suffrage db repair"}},
		"two clusters": {func(r *Round, _ *view) { r.OtherCluster = &Notice{Next: advice.From("stop h9")} }, []string{"TwoClusters||stop h9"}},
		"a stray etcd": {func(_ *Round, v *view) { v.Strays = []string{"h4"} }, []string{"TwoClusters|stray|find out which etcd"}},
		"a replaced cluster is not to be reset": {func(r *Round, v *view) {
			r.OtherCluster, v.Members, v.Unanswered, v.Error = &Notice{Next: advice.From("--aside")}, nil, true, "timeout"
		}, []string{"TwoClusters||--aside"}},
		"two clusters do not hide that the API server is away": {func(r *Round, v *view) {
			r.OtherCluster, v.Error = &Notice{Next: advice.From("stop h9")}, "refused"
		}, []string{"TwoClusters||stop h9", "StateUnreadable||suffrage status"}},
		"maintenance": {func(r *Round, v *view) {
			v.Members[2].Responding, r.Inputs.Downtime = false, &membership.Downtime{Host: "h3", Until: minute(10)}
		}, nil},
		"the API server is away": {func(_ *Round, v *view) { v.Error, v.Members[2].Responding = "refused", false },
			[]string{"StateUnreadable||suffrage status", "VoterGone|h3|the removal is not possible now"}},
		"refusals": {func(r *Round, _ *view) {
			refuse(r, membership.NotHeld, membership.Hold, "h3")
			refuse(r, membership.NotQualified, membership.Owner, "h4")
			refuse(r, membership.NotQualified, membership.Owner, "h5")
		}, []string{"OwnerNeeded|not-qualified|repair h4; then: sudo suffrage plan"}},
		"a plan in dry-run": {func(r *Round, _ *view) { r.Decision = decision("plan"); r.Decision.Mode = membership.DryRun },
			[]string{"OwnerNeeded|plan|suffrage mode active"}},
		"a plan in active mode": {func(r *Round, _ *view) { r.Decision = decision("plan"); r.Decision.Mode = membership.Active }, nil},
		"certificates": {func(_ *Round, v *view) {
			v.Hosts[0].Facts.Renewal = &fitness.Renewal{Failed: "no answer"}
			v.Hosts[1].Facts.CertificateExpires, v.Hosts[3].Facts.CertificateExpires = minute(60).UnixMicro(), minute(60).UnixMicro()
		}, []string{"RenewalFailed|h1|journalctl", "RenewalFailed|h2|suffrage status"}},
		"backups": {func(_ *Round, v *view) {
			v.Hosts[0].Facts.Backup, v.Hosts[1].Facts.Backup = &fitness.BackupFacts{Failed: "the disk is full"}, &fitness.BackupFacts{}
		}, []string{"BackupFailed|h1|on h1: sudo suffrage snapshot backup"}},
		"the only host with a key is gone": {func(r *Round, v *view) {
			r.BackupSent, v.Hosts[3].Reachable = new(minute(-3*24*60)), false
		}, []string{"BackupFailed||sudo suffrage snapshot key; then"}},
		"etcd missed the newest backup": {func(r *Round, v *view) {
			r.BackupSent, v.Hosts[0].Facts.Backup = new(minute(-3*24*60)), backupAt("h2")
		}, nil},
		"a failure explains an old backup": {func(r *Round, v *view) {
			r.BackupSent, v.Hosts[0].Facts.Backup = new(minute(-3*24*60)), &fitness.BackupFacts{Failed: "no room"}
		}, []string{"BackupFailed|h1|on h1"}},
		"no scheduled backups": {func(r *Round, v *view) {
			r.BackupSent, v.Hosts[3].Facts.Backup = new(time.Time), &fitness.BackupFacts{HasKey: true}
		}, nil},
		"the holder of the only backup has left": {func(_ *Round, v *view) { v.Hosts[3].Facts.Backup = backupAt("h9") },
			[]string{"BackupFailed||sudo suffrage snapshot backup"}},
		"the bucket has it too": {func(_ *Round, v *view) { v.Hosts[3].Facts.Backup = backupAt("h9", "https://s3.test/b") }, nil},
		"its sender has left": {func(_ *Round, v *view) { v.Hosts[3].Facts.Backup = nil },
			[]string{"BackupFailed||sudo suffrage snapshot key"}},
		"its sender sleeps": {func(_ *Round, v *view) { v.Hosts[3].Reachable = false }, nil},
		"a key, a schedule and no backup, seen from a K3s agent": {func(r *Round, v *view) {
			r.BackupSent, v.Hosts[3].Facts.Backup = nil, &fitness.BackupFacts{HasKey: true}
			v.Hosts[3].Facts.ScheduledSnapshot = &fitness.ScheduledSnapshot{}
		}, []string{"BackupFailed||sudo suffrage snapshot backup"}},
		"operations": {func(r *Round, _ *view) {
			ended(r, membership.Operation{Out: "h3", In: "h4", Outcome: membership.Completed}, -70)
			ended(r, membership.Operation{Regrade: "h1", To: fitness.EtcdOnly, Outcome: membership.Completed}, -3)
			ended(r, membership.Operation{Out: "h3", In: "h4", Outcome: membership.Undone}, -2)
			ended(r, membership.Operation{In: "h4", Outcome: membership.Completed}, -1)
		}, []string{"OperationEnded|op2end|suffrage operations show op2", "OperationEnded|op3end|show op3"}},
		"a repair": {func(r *Round, _ *view) { r.Repaired = &membership.UnattendedRepair{At: minute(-1)} },
			[]string{"DatabaseRepaired|" + keyAt("", minute(-1)) + "|sudo suffrage db status"}},
		"an old repair": {func(r *Round, _ *view) { r.Repaired = &membership.UnattendedRepair{At: minute(-70)} }, nil},
		"a stopped rollout": {func(r *Round, _ *view) {
			r.Rollout = &rollout.Rollout{State: rollout.Stopped, Ended: minute(0)}
		}, []string{"RolloutEnded|" + keyAt("", minute(0)) + "|suffrage rollout status"}},
	} {
		r := healthyRound()
		c.change(&r, &r.Inputs.View)
		f := r.Findings()
		if got := append(f.Problems, f.News...); !slices.EqualFunc(got, c.want, func(n Notice, want string) bool {
			next, is := strings.CutPrefix(want, string(n.Kind)+"|"+n.Key+"|")
			return is && strings.Contains(n.Next.String(), next) && !f.RulesOut(n.ID)
		}) {
			t.Errorf("%s:\ngot  %v\nwant %v", name, got, c.want)
		}
	}
}

func TestWhatIsNotSeenIsNotOver(t *testing.T) {
	silent, busy, lost := healthyRound(), healthyRound(), healthyRound()
	silent.Inputs.View.Hosts[3].Reachable, silent.BackupSent = false, nil
	busy.Inputs.Open = &membership.Operation{}
	lost.Inputs.View.Members = []membership.Member{{ID: "h1"}}
	for id, f := range map[ID]Findings{
		{RenewalFailed, "h4"}: silent.Findings(),
		{BackupFailed, "h4"}:  silent.Findings(),
		{BackupFailed, ""}:    silent.Findings(),
		{OwnerNeeded, "plan"}: busy.Findings(),
		{VoterGone, "h3"}:     lost.Findings(),
		{ControllerGone, ""}:  lost.Findings(),
		{QuorumLost, ""}:      Unreadable("no server answers"),
	} {
		if f.RulesOut(id) || !healthyRound().Findings().RulesOut(id) {
			t.Errorf("%v: only a healthy round may rule it out", id)
		}
	}
}
