package page

import (
	"cmp"
	"fmt"
	"strings"

	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// Headline is a decision as a short sentence, without ages or figures.
func Headline(d membership.Decision) string {
	switch d.Kind {
	case membership.Steady:
		return capitalize(d.SteadyText())
	case membership.Planned:
		if d.MayAct() {
			return "About to " + d.Plan.String()
		}
		return "Would " + d.Plan.String()
	case membership.StepNext:
		return capitalize(fmt.Sprintf("%s %s: step %s", d.Operation.Title(), view.OperationProgress(d), view.StepName(d.Step.Step)))
	}
	if len(d.Refusals) == 0 {
		return "No vote moves"
	}
	reasons := diagnosis.ShareRefusals(d.Refusals)
	r := reasons[0].First // the most urgent
	text := headlinePrefixes[r.Kind] + strings.ReplaceAll(cmp.Or(refusalSentences[r.Code], r.Detail), "HOST", cmp.Or(r.Subject, "a host"))
	if n := len(reasons); n > 1 {
		text += fmt.Sprintf(" (1 of %d reasons)", n)
	}
	return text
}

var headlinePrefixes = map[membership.RefusalKind]string{membership.Hold: "Waiting: ", membership.Owner: "Action needed: ", membership.Reject: "Request refused: "}

// refusalSentences have no figures, unlike a refusal's detail. A screen reader announces each change
// of the headline.
var refusalSentences = map[membership.Code]string{
	membership.SamplesMissing:        "HOST needs more samples",
	membership.ProbeFailing:          "a probe fails on HOST",
	membership.NotHeld:               "the verdict on HOST is too new",
	membership.Pinned:                "HOST is pinned",
	membership.UnmanagedVoter:        "HOST has no mark",
	membership.NoCandidate:           "no standby can take the vote",
	membership.NotQualified:          "HOST is not prepared for a vote",
	membership.ManyUnfit:             "several voters have the same trouble",
	membership.DiskSpace:             "HOST has too little disk space",
	membership.CooldownRunning:       "the last change was too recent",
	membership.ReplacingCA:           "the CA is being replaced",
	membership.SnapshotDue:           "a snapshot is due on HOST",
	membership.OnlyController:        "the only controller runs on HOST",
	membership.HostNotReady:          "HOST has not been Ready for long enough",
	membership.GradeNotFull:          "HOST runs no API server",
	membership.NoTolerance:           "the cluster cannot spare a voter",
	membership.NoRemovalActor:        "no other voter is known to run an API server",
	membership.NoGrades:              "HOST cannot change its grade",
	membership.ExternalEtcd:          "Suffrage does not run this etcd",
	membership.NotAVoter:             "HOST has no vote",
	membership.RequestOld:            "the request has expired",
	membership.NotDead:               "HOST still answers",
	membership.MembershipUnknown:     "the cluster's state cannot be read",
	membership.ClusterReplaced:       "the cluster was restored or reset",
	membership.ManyClusters:          "more than one cluster answers",
	membership.NoLeader:              "etcd has no leader",
	membership.VoterNotResponding:    "HOST does not answer",
	membership.VoterDown:             "HOST is down",
	membership.VoterUnhealthy:        "etcd reports an error on HOST",
	membership.VoterLagging:          "HOST lags behind the leader",
	membership.PairUnreachable:       "two hosts cannot reach each other",
	membership.MembershipDisagrees:   "HOST has a different member list",
	membership.UnstartedMember:       "a voter was added but never started",
	membership.LearnerPresent:        "etcd already has a learner",
	membership.ExtraVoter:            "there are more voters than the target",
	membership.EvenTarget:            "the target is an even number",
	membership.BelowTarget:           "there are fewer voters than the target",
	membership.BelowMinimum:          "too few voters remain",
	membership.AtCeiling:             "another member would exceed the maximum",
	membership.TooManyVoters:         "that many voters are not supported",
	membership.AlarmRaised:           "etcd has raised an alarm",
	membership.DatabaseFull:          "the database is full on HOST",
	membership.DataDiffers:           "the voters store different data",
	membership.DataUncompared:        "the data on HOST have not been compared",
	membership.DowngradeOpen:         "an etcd downgrade is in progress",
	membership.UnsafeVersion:         "this etcd version cannot change members safely",
	membership.VersionSkew:           "the versions do not match",
	membership.OlderVersion:          "HOST already runs a newer version",
	membership.MemberUnmapped:        "a voter does not match the host list",
	membership.IdentityMismatch:      "several hosts claim one member",
	membership.ForeignController:     "another controller manages the members",
	membership.LeaseHeld:             "another program holds the Lease",
	membership.LeaderRests:           "the leader has moved recently",
	membership.LeaderMovedBack:       "the leader went back",
	membership.DownOnPurpose:         "HOST is in maintenance",
	membership.OperationOpen:         "an operation is in progress",
	membership.Paused:                "Suffrage is paused",
	membership.Quarantine:            "HOST is in quarantine",
	membership.Futile:                "the last swaps did not help",
	membership.MembershipChanged:     "somebody else changed the members",
	membership.DrainFailed:           "pods did not leave HOST",
	membership.SnapshotFailed:        "no voter can save a snapshot",
	membership.NewVoterNotResponding: "the new voter does not answer",
	membership.NewVoterUnfit:         "the new voter is unfit",
	membership.LeaderNotMoved:        "the leader cannot move",
	membership.FenceNotProven:        "the fence on HOST is not confirmed",
	membership.OrderFailing:          "an order keeps failing on HOST",
	membership.GradeNotProven:        "the grade of HOST is not confirmed",
	membership.StartWouldFail:        "K3s on HOST would not start again",
	membership.RemovalRefused:        "HOST has not been removed",
	membership.StaleRemoval:          "an old request to remove HOST remains",
	membership.DatastorePresent:      "HOST has an old datastore",
}
