package membership

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// Downtime is a host that is in maintenance, for a reboot or a new disk. It holds the fleet's
// maintenance lock, so that two people cannot take down two hosts at once. A host without a vote
// passes the lock on after 15 minutes.
type Downtime struct {
	Host string `json:"host"`
	// Member is the ID of its member; absent if it has none. Datastore endpoints lead no clients to
	// it.
	Member string `json:"member,omitempty"`
	By     string `json:"by"`
	Reason string `json:"reason,omitempty"`
	// Task is what the host may be ordered to do meanwhile: "reboot" or "run NAME". Its agent compares
	// this with the order.
	Task string `json:"task,omitempty"`
	// Boot is the ID of the host's boot when the downtime began; absent if nobody knew it.
	Boot string `json:"boot,omitempty"`
	// Since is when it began. Until is when the host should be back. Nothing ends by itself then,
	// but the owner is told.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
}

// Begin returns the downtime as it starts now and lasts for the given time. It notes the host's member and boot
// ID.
func (d Downtime) Begin(in Inputs, length time.Duration) Downtime {
	d.Since, d.Until = in.Now, in.Now.Add(length)
	if m := in.View.VoterOn(d.Host); m != nil {
		d.Member = m.ID
	}
	if h := in.View.host(d.Host); h != nil && h.Reachable {
		d.Boot = h.Facts.System.BootID
	}
	return d
}

// Rebooted reports whether the host has rebooted since the downtime began. It is always true if the task is not
// a reboot.
func (d Downtime) Rebooted(v View) bool {
	h := v.host(d.Host)
	return d.Task != string(Reboot) || h != nil && h.Facts.System.BootID != "" && h.Facts.System.BootID != d.Boot
}

// Validate returns an error if a required field is missing, or a text is too long or not printable.
func (d Downtime) Validate() error {
	for _, s := range []string{d.Host, d.Member, d.By, d.Reason, d.Task, d.Boot} {
		if len(s) > 500 || strings.ContainsFunc(s, func(c rune) bool { return !unicode.IsPrint(c) }) {
			return fmt.Errorf("%.40q: at most 500 bytes of printable text", s)
		}
	}
	if d.Host == "" || d.By == "" || d.Since.IsZero() || !d.Until.After(d.Since) {
		return errors.New("host, by, since and a later until are needed")
	}
	return nil
}

// String is "in maintenance until 2026-03-01T14:00:00Z, by anna: new SSD".
func (d Downtime) String() string {
	text := "in maintenance until " + text.ShortUTC(d.Until) + ", by " + d.By
	if d.Reason != "" {
		text += ": " + d.Reason
	}
	return text
}

// ID names this downtime of the host, so that an order for an earlier one does nothing.
func (d Downtime) ID() string {
	return "down-" + strings.ToLower(d.Since.UTC().Format("20060102t150405"))
}

// Overdue reports whether the host should be back.
func (d Downtime) Overdue(now time.Time) bool { return !now.Before(d.Until) }

// UpCommand returns the command that ends the maintenance.
func (d Downtime) UpCommand() advice.Command { return advice.Run("suffrage host up %s", d.Host) }

// standbyLockTime is how long a host without a vote keeps the maintenance lock. A reboot ends sooner,
// so scripts still reboot one host after the other.
const standbyLockTime = 15 * time.Minute

// Yields reports whether another host may take the lock, while this one stays in maintenance. A host
// that is overdue keeps it, and so does one with a task: its update may have broken it.
func (d Downtime) Yields(now time.Time) bool {
	return d.Member == "" && d.Task == "" && now.Sub(d.Since) >= standbyLockTime && !d.Overdue(now)
}

// Downtimes are those of all hosts in maintenance.
func (in Inputs) Downtimes() []Downtime {
	if in.Downtime == nil {
		return in.StandbysDown
	}
	return append([]Downtime{*in.Downtime}, in.StandbysDown...)
}

// DowntimeOf returns a host's downtime, or nil.
func (in Inputs) DowntimeOf(host string) *Downtime {
	return lists.Find(in.Downtimes(), func(d Downtime) bool { return d.Host == host })
}

// isInMaintenance reports whether a host is in maintenance, or about to be.
func (in Inputs) isInMaintenance(host string) bool { return in.DowntimeOf(host) != nil }

// canTakeOverLock reports whether the host with the maintenance lock would pass it on.
func (in Inputs) canTakeOverLock() bool {
	return in.Downtime != nil && in.Downtime.Yields(in.Now) && in.View.VoterOn(in.Downtime.Host) == nil
}

// maintenanceRefusal returns the refusal for a host that is in maintenance. Once the host is overdue, the owner
// must act.
func (in Inputs) maintenanceRefusal(host string) Refusal {
	d := in.DowntimeOf(host)
	if d.Overdue(in.Now) {
		return owner(DownOnPurpose, d.Host, d.Host+" is overdue: it was "+d.String(),
			advice.Textf("when it runs again: %s; if it needs more time: %s",
				d.UpCommand(), advice.Run("suffrage host down %s --for 1h --by %s", d.Host, d.By)))
	}
	return hold(DownOnPurpose, d.Host, d.Host+" is "+d.String(), advice.Textf("when it runs again: %s", d.UpCommand()))
}

// guardDowntime requires that no voter is in maintenance, although it may still answer. A host without a vote
// is only reported while nothing else is to be done. But while it has the maintenance lock, no other host may
// go down. Nor may a second person take down the same host: the first one would end the maintenance of both.
func guardDowntime(a *assessment, c change) (refusals []Refusal) {
	for _, d := range a.in.Downtimes() {
		locks := a.in.Downtime != nil && a.in.Downtime.Host == d.Host
		if a.in.View.VoterOn(d.Host) != nil || c.kind == NoChange || c.kind == GoDown && locks {
			refusals = append(refusals, a.in.maintenanceRefusal(d.Host))
		}
	}
	return refusals
}

// needNoMaintenance keeps a host that is in maintenance from getting a vote.
func needNoMaintenance(a *assessment, h *Host, _ vacancy) *Refusal {
	if !a.in.isInMaintenance(h.Name) {
		return nil
	}
	return new(a.in.maintenanceRefusal(h.Name))
}

// guardRemainingQuorum requires that the voters that stay are a quorum.
func guardRemainingQuorum(a *assessment, c change) []Refusal {
	n := len(a.in.View.Voters())
	if c.leaves == nil || !c.leaves.Responding || n-1 >= Quorum(n) {
		return nil
	}
	return []Refusal{owner(NoTolerance, c.leaves.Label(),
		fmt.Sprintf("without %s nothing can be written: the cluster has %s, and %d must answer",
			c.leaves.Label(), formatVoters(n), Quorum(n)),
		a.in.threeVotersAdvice()).withFigure("voters", int64(n-1), int64(Quorum(n)), "1")}
}

// guardOtherAPIServer keeps the last working API server on. A voter of unknown grade counts as one,
// unless its Node says otherwise.
func guardOtherAPIServer(a *assessment, c change) []Refusal {
	if c.leaves == nil || !c.leaves.Responding || a.hosts[c.leaves.Host] == nil || a.hosts[c.leaves.Host].Grade() != fitness.Full {
		return nil
	}
	host, next := c.leaves.Host, secondAPIServer
	var refusals []Refusal
	for _, other := range lists.Without(a.names, []string{host}) {
		switch h := a.hosts[other]; {
		case !a.isVoter(other) && (h.Node == nil || !h.Node.ControlPlane || a.in.isInMaintenance(other)): // a server may run without etcd
		case h.Grade() == fitness.EtcdOnly && h.server().Stepped:
			next = advice.From(advice.Run("suffrage regrade %s full", other))
		case h.Grade() == fitness.EtcdOnly, h.Grade() == "" && h.Node != nil && !h.Node.ControlPlane && h.Reachable:
		case h.checkNodeReady() == nil:
			return nil
		default:
			r := *h.checkNodeReady()
			r = r.withPrefix("another API server must serve while " + host + " is down, but ")
			refusals = append(refusals, r)
		}
	}
	if len(refusals) > 0 || len(a.voters) < 3 { // guardRemainingQuorum refuses with fewer
		return refusals
	}
	return []Refusal{owner(NoTolerance, host, host+" runs the only API server", next)}
}

// guardUpgrades requires that no voter is about to be restarted by system-upgrade-controller, which
// does not take the maintenance lock.
func guardUpgrades(in Inputs) (refusals []Refusal) {
	for _, m := range in.View.Voters() {
		if h := in.View.host(m.Host); h != nil && h.Node != nil && h.Node.Upgrade != "" {
			refusals = append(refusals, hold(VoterNotResponding, h.Name,
				"system-upgrade-controller is upgrading "+h.Name+", with the pod "+h.Node.Upgrade, "wait until that pod has finished"))
		}
	}
	return refusals
}

// StillDown names a host that is in maintenance, or a voter that does not answer. While there is one,
// no other voter may go down.
func StillDown(in Inputs) string {
	if in.Downtime != nil && !in.canTakeOverLock() {
		return in.Downtime.Host
	}
	for _, m := range in.View.Voters() {
		if !m.Responding {
			return m.Label()
		}
	}
	return ""
}

// CanGoDown returns the refusals against taking a host down now. Without any, it may go down. by is the person
// who asks. A host without a vote needs only the maintenance lock, an accepted cluster, and that no operation
// is open.
func CanGoDown(in Inputs, host, by string) []Refusal {
	if why := in.View.WhyUnusable(); why != "" {
		return []Refusal{in.View.unusableRefusal(why)}
	}
	switch own := in.DowntimeOf(host); {
	case own != nil && own.By != by:
		in.Downtime, in.StandbysDown = own, nil // another person's maintenance refuses, with or without the lock
	case own != nil && in.Downtime != nil && in.Downtime.Host == host:
		in.Downtime = nil // the person who has the lock for this host may take it again
	case in.canTakeOverLock():
		in.Downtime, in.StandbysDown = nil, in.Downtimes()
	}
	voter := in.View.VoterOn(host)
	refusals := assess(in).checkGuards(change{kind: GoDown, leaves: voter}, planning|stopping)
	if voter == nil {
		refusals = only(refusals, func(r Refusal) bool {
			return r.Code == DownOnPurpose || r.Code == ClusterReplaced || r.Code == LeaseHeld
		})
	}
	if in.Open != nil {
		refusals = append(refusals, hold(OperationOpen, "", "an operation is open: "+in.Open.Title(),
			advice.Textf("wait until it has ended: %s", advice.Run("suffrage operations list"))).withDetail(" ("+in.Open.ID+")"))
	}
	return finalizeRefusals(refusals, in)
}

// LeadAway is the leader move that comes before a host goes into maintenance, in every mode; nil if
// the host does not lead. If no other voter is fit to lead, it goes to one that answers, because
// etcd would hand over to any of them.
func LeadAway(in Inputs, host, by string) *LeaderMove {
	a := assess(in)
	if in.View.WhyUnusable() != "" || a.leader != host {
		return nil
	}
	m := a.planMoveToFastest(func(v string) bool { return a.checkMayLead(v, a.mayLeadNow) == nil })
	if m == nil {
		m = a.planMoveToFastest(in.View.voterAnswers)
	}
	if m != nil {
		m.By, m.Why = by, host+" goes into maintenance; "+m.Why
	}
	return m
}

// ClientsOf returns the hosts whose datastore endpoints still send clients to the host that goes down. Its own
// clients count only if it defragments: they keep running then.
func ClientsOf(in Inputs) []string {
	d := in.Downtime
	if d == nil || d.Member == "" {
		return nil
	}
	return in.View.hostsThat(func(h Host) bool {
		return (h.Name != d.Host || d.Task == DefragTask) && h.Reachable && h.sendsClientsTo(d.Member)
	})
}

// Returning returns what a host still lacks after its maintenance: the refusals about it that would keep the
// next host from going down. Without any, it is back, healthy, and has caught up.
func Returning(in Inputs, host string) []Refusal {
	if why := in.View.WhyUnusable(); why != "" {
		return []Refusal{in.View.unusableRefusal(why)}
	}
	d := in.DowntimeOf(host)
	in.Downtime, in.StandbysDown = nil, nil
	a := assess(in)
	refusals := only(a.checkGuards(change{kind: GoDown}, planning|stopping), func(r Refusal) bool {
		return r.Code == NoLeader || slices.Contains(strings.Split(r.Subject, ","), host)
	})
	if h := a.hosts[host]; h != nil {
		if r := h.checkShutdown(); r != nil {
			refusals = append(refusals, *r)
		}
		if !h.Reachable && in.View.HasAgents() {
			refusals = append(refusals, silentAgentRefusal(NoCandidate, h))
		}
		if r := cmp.Or(h.checkNodeReady(), h.checkStaleNode(d), a.checkVoterServes(h)); r != nil {
			refusals = append(refusals, *r)
		}
	}
	return finalizeRefusals(refusals, in)
}

// CheckHostIsBack says why a host is not back yet. The next host waits until the data were compared (CanGoDown),
// because that can take longer than a host may be away.
func CheckHostIsBack(in Inputs, host string) []Refusal {
	return only(Returning(in, host), func(r Refusal) bool { return r.Code != DataUncompared })
}
