package install

import (
	"context"
	"fmt"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/nextstart"
	"suffrage/internal/owner/action"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
)

// planDeparture finds out what becomes of K3s. previewK3s asks the owner about it, so the later steps take it as confirmed.
func (l *uninstaller) planDeparture(ctx context.Context) (err error) {
	defer l.progress.IfSlow("Asking the other hosts about this host's cluster")()
	l.h.KeepsK3sRole, l.h.Confirmed = true, &l.k3s
	l.InOtherCluster = l.InOtherCluster || l.h.IsInOtherCluster() // leave removes what shows that
	if l.k3s, err = l.h.PlanDeparture(ctx); err != nil {
		return err
	}

	l.HoldsK3s = l.k3s.MustStayOff() || l.HoldsK3s && !l.k3s.IsInUse()
	l.holds, err = l.h.Hold(ctx, l.k3s, true)
	return err
}

func (l *uninstaller) holdK3s(ctx context.Context) ([]string, error) {
	return l.h.Hold(ctx, l.k3s, false)
}

// previewK3s returns what the owner has to confirm before this host leaves a fleet with K3s's embedded etcd.
// The preview is empty if leaving costs nothing.
func (l *uninstaller) previewK3s(ctx context.Context) (p action.Preview) {
	var costs []string
	if len(l.Remaining) > 0 && l.list != nil {
		costs = append(costs, l.describeLostCA()...)
	}
	if l.listErr != nil {
		costs = append(costs, fmt.Sprintf("%s cannot read its host list: %v. So it cannot leave that list, or ask whether a restore "+
			"has replaced its cluster.", l.s.Host, l.listErr))
	}
	costs = append(costs, l.describeDeparture(ctx)...)

	for _, line := range costs {
		indent := ""
		if strings.HasPrefix(line, "→") {
			indent = "  "
		}
		p.Report += view.Wrap(line, indent) + "\n"
	}
	if p.Phrase = l.choosePhrase(); p.Phrase == "" && len(costs) > 0 {
		p.Question = "Take " + l.s.Host + " out of the fleet?"
	}
	return p
}

// choosePhrase returns what the owner has to type before a cluster can start, a datastore moves or settings go.
func (l *uninstaller) choosePhrase() string {
	switch d := l.k3s; {
	case d.Outcome == nextstart.Founds:
		return "start a new cluster on " + l.s.Host
	case d.MovesDatastore():
		return "set the datastore of " + l.s.Host + " aside"
	case d.Sign != nextstart.NoSign && d.IsInUse():
		return "keep the old cluster on " + l.s.Host
	case d.LacksDisk:
		return "leave without the disk of " + l.s.Host
	}
	return ""
}

// describeDeparture says what K3s would do without Suffrage, what leave does about that, and what else the owner can do.
func (l *uninstaller) describeDeparture(ctx context.Context) (lines []string) {
	d := l.k3s
	if danger := l.h.DescribeDanger(ctx, d); danger != "" {
		lines = append(lines, danger)
	}
	if d.LacksDisk {
		lines = append(lines, "Suffrage takes it for a new K3s, and removes the settings and the unit that it added for this host's role.",
			"→ If K3s's disk is not mounted, stop here, and mount it")
	}

	switch {
	case d.MovesDatastore():
		return append(lines, "So leave disables K3s's server, and moves that datastore aside. It deletes nothing.")
	case d.Sign != nextstart.NoSign && d.IsInUse():
		return append(lines, "That etcd runs, or its cluster takes writes. So leave neither stops nor moves it.",
			advice.Textf("→ To end the old cluster, stop here. Run %s; then leave again",
				advice.Sudo("systemctl stop %s", l.h.ServerUnitName()).On("each of its servers")).String())
	case d.IsSuspect():
		return append(lines, "So leave stops and disables K3s's server, and moves nothing.")
	case d.IsInOperation:
		return append(lines, l.describeOpenOperation()...)
	case d.ChangesRole, d.Outcome == nextstart.Founds:
		return append(lines, l.describeWayBack(ctx)...)
	}
	return lines
}

// describeLostCA says what the other hosts lose if the CA leaves before them.
func (l *uninstaller) describeLostCA() []string {
	return []string{
		fmt.Sprintf("%s has the fleet's certificate authority (CA), and the host list still has %s. Without the CA no host can join, "+
			"and Suffrage's certificates are not renewed. K3s does not need it, and those hosts can still leave.",
			l.s.Host, strings.Join(l.Remaining, ", ")),
		"→ If the fleet goes on, stop here; " + admission.HowToMove(l.list),
	}
}

// describeOpenOperation says what becomes of a host that is between K3s's two roles.
func (l *uninstaller) describeOpenOperation() []string {
	wait := fmt.Sprintf("→ If the fleet goes on, wait until the operation has ended: %s", advice.Run("suffrage operations list"))
	if !l.k3s.IsLosingVote {
		return []string{"An operation is changing the role of " + l.s.Host + ". If the host leaves now, the operation cannot finish, " +
			"and K3s keeps the role that it has at this moment.", wait}
	}

	afterwards := "it joins again as a further voter"
	if l.k3s.Outcome == nextstart.Founds {
		afterwards = "it may make a new, empty cluster, because it lacks a server or a token to join with"
	}
	return []string{
		fmt.Sprintf("An operation is taking the vote of %s. If the host leaves now, K3s stays a server there. "+
			"Once its etcd member is removed, %s.", l.s.Host, afterwards),
		wait,
	}
}

// describeWayBack is for a K3s without data. It asks the listed hosts, because the owner may want the old cluster.
func (l *uninstaller) describeWayBack(ctx context.Context) (lines []string) {
	if l.k3s.Outcome != nextstart.Founds {
		role := "an agent"
		if l.k3s.Unit == l.h.ServerUnitName() {
			role = "a server"
		}
		lines = append(lines, fmt.Sprintf("Without Suffrage, K3s on %s starts as %s, as you have installed it. "+
			"The fleet has it in the other role.", l.s.Host, role))
	}

	defer l.progress.IfSlow("Asking the other hosts whether they serve this fleet's cluster")()
	server := l.h.FindClusterServer(ctx)
	switch {
	case server.Host == "":
		return append(lines, "→ "+standby.NoClusterServer)
	case l.k3s.ChangesRole:
		return append(lines, fmt.Sprintf("→ %s serves this fleet's cluster. To stay in it, run this instead: %s",
			server.Host, advice.Sudo("suffrage standby prepare")))
	}
	return append(lines, "→ "+l.h.DescribeJoin(server))
}

// noteStoppedK3s says how a K3s that does not run goes on. leave starts nothing by itself.
func (l *uninstaller) noteStoppedK3s(ctx context.Context) {
	d := l.k3s
	if l.HoldsK3s && d.Unit == l.h.ServerUnitName() {
		for _, said := range l.h.ExplainHeldServer(ctx, d) {
			line := said.String()
			if !said.Has() { // a command stays on its line
				line = view.Wrap(line, "")
			}
			l.nextSteps = append(l.nextSteps, line)
		}
		return
	}
	isOld := d.Sign != nextstart.NoSign && d.Unit == l.h.ServerUnitName()
	if d.Unit == "" || d.UnitRuns || isOld {
		return
	}

	start := advice.From(advice.Sudo("systemctl start %s", d.Unit))
	if d.Stop != "" {
		start = advice.Textf("%s && %s", advice.Sudo("systemctl stop %s", d.Stop), start)
	}
	l.nextSteps = append(l.nextSteps, fmt.Sprintf("K3s does not run on %s. To start it, run: %s", l.s.Host, start))
}

// isLastK3sHost reports whether nobody needs Suffrage's objects in Kubernetes after this host. A K3s that was installed
// anew never had them, and may have those of another fleet.
func (l *uninstaller) isLastK3sHost() bool {
	isLast := l.h.K3s != nil && l.HasAuthority && len(l.Remaining) == 0
	return isLast && !l.k3s.Role.IsNew && !l.InOtherCluster
}
