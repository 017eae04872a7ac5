package membership

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// holdTimeout is how long a refusal may ask the owner to wait. After that, waiting does not help,
// and the owner must act.
const holdTimeout = time.Hour

// lastingAdvice is the next step if waiting does not help; HOST is the refusal's subject, FIRST its first host,
// MEMBER its member's ID, UNIT runs etcd, and OR_SWAP offers a swap. It leaves out refusals with a fixed end (a
// cooldown, a quarantine), those that the owner caused, and those of an operation, which ends by itself.
var lastingAdvice = map[Code]string{
	MembershipUnknown:   "bring the voters back; if most are gone for good: sudo suffrage cluster reset (docs/5-trouble/recovery.md)",
	SamplesMissing:      "suffrage explain HOST; then on HOST: journalctl -u suffrage-agent",
	NoCandidate:         "repair HOST, or allow another host: suffrage host eligible NAME",
	HostNotReady:        "kubectl describe node HOST",
	NoLeader:            "see the log of each voter's etcd: journalctl -u UNIT (docs/reference/refusals.md#no-leader)",
	VoterLagging:        "see the log of etcd on HOST: journalctl -u UNIT OR_SWAP",
	VoterUnhealthy:      "see the log of etcd on HOST: journalctl -u UNIT OR_SWAP",
	MembershipDisagrees: "see the log of etcd on HOST: journalctl -u UNIT; then restart it",
	PairUnreachable:     "repair the network or the firewalls between HOST; to see the pings: suffrage explain FIRST",
	VersionSkew:         "finish the upgrade: all voters must run the same version" + whatRuns,
	DowngradeOpen:       "finish the downgrade, or cancel it: suffrage cluster cancel-downgrade",
	ReplacingCA:         "finish the replacement: sudo suffrage authority replace",
	LeaseHeld:           "if the program that holds the Lease is gone, release it; to see its holder: kubectl get leases -A (docs/reference/refusals.md#lease-held)",
	LearnerPresent:      "see the log of etcd on HOST; if nobody will promote it: etcdctl member remove MEMBER",
	ManyUnfit:           "find out what they share, and repair that; to move one vote anyway: suffrage swap OUT IN",
	NoTolerance:         "repair HOST; to see its figures: suffrage explain FIRST OR_SWAP",
}

// escalateIfLasting asks the owner to act on a refusal that has lasted for more than holdTimeout, and replaces
// its advice.
func (r *Refusal) escalateIfLasting(in Inputs) {
	next, known := lastingAdvice[r.Code]
	switch {
	case !known || r.Kind != Hold || in.Now.Sub(r.Since) <= holdTimeout:
		return
	case r.Code == MembershipUnknown && in.View.Error == "":
		return // the voters answered; its own next step is right
	}
	orSwap, id := "", "ID"
	if in.Open == nil { // an open operation would refuse the swap
		orSwap = ", or take its vote: " + in.swapCommand("HOST", "IN")
	}
	if m := find(in.View.Members, func(m Member) bool { return m.Label() == r.Subject }); m != nil {
		id = m.ID
	}
	first, _, _ := strings.Cut(r.Subject, ",")
	next = strings.NewReplacer("UNIT", in.Policy.etcdUnit(), "FIRST", first, "MEMBER", id, " OR_SWAP", orSwap).Replace(next)
	r.Kind, r.Next = Owner, strings.ReplaceAll(next, "HOST", cmp.Or(strings.ReplaceAll(r.Subject, ",", " and "), "a host without a vote"))
}

// swapCommand returns the command for a swap. A swap needs as many voters as the target, so it may have to
// set the target first.
func (in Inputs) swapCommand(out, to string) string {
	swap := "suffrage swap " + out + " " + to
	if n := len(in.View.Voters()); n != in.Policy.Target && isValidTarget(n) {
		return fmt.Sprintf("suffrage target %d; then: %s", n, swap)
	}
	return swap
}
