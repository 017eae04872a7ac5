package install

import (
	"context"
	"fmt"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/action"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
)

// previewK3s returns what the owner has to confirm before this host leaves a fleet with K3s's embedded etcd.
// The preview is empty if leaving costs nothing.
func (l *uninstaller) previewK3s(ctx context.Context) (p action.Preview) {
	var costs []string
	if len(l.Remaining) > 0 && l.list != nil {
		costs = append(costs, l.describeLostCA()...)
	}
	if l.k3s.MayLackDisk {
		costs = append(costs, l.describeMissingDisk()...)
	}
	switch {
	case l.k3s.IsLosingVote:
		costs = append(costs, l.describeOpenOperation()...)
	case l.k3s.ChangesRole, l.k3s.FoundsCluster:
		costs = append(costs, l.describeNextStart(ctx)...)
	}
	for _, line := range costs {
		indent := ""
		if strings.HasPrefix(line, "→") {
			indent = "  "
		}
		p.Report += view.Wrap(line, indent) + "\n"
	}

	switch {
	case l.k3s.FoundsCluster:
		p.Phrase = "start a new cluster on " + l.s.Host
	case len(costs) > 0:
		p.Question = "Take " + l.s.Host + " out of the fleet?"
	}
	return p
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

// describeMissingDisk says what a host loses if its K3s only seems to be new.
func (l *uninstaller) describeMissingDisk() []string {
	return []string{
		fmt.Sprintf("K3s on %s has no data in %s, but it still has its settings. Suffrage takes it for a new K3s, "+
			"and removes the settings and the unit that it added for this host's role.", l.s.Host, l.h.K3s.DataDir),
		"→ If K3s's disk is not mounted, stop here, and mount it",
	}
}

// describeOpenOperation says what becomes of a server that is between K3s's two roles.
func (l *uninstaller) describeOpenOperation() []string {
	afterwards := "it joins again as a further voter"
	if l.k3s.FoundsCluster {
		afterwards = "it makes a new, empty cluster, because it lacks a server or a token to join with"
	}
	return []string{
		fmt.Sprintf("An operation is taking the vote of %s. If the host leaves now, K3s stays a server there. "+
			"Once its etcd member is removed, %s.", l.s.Host, afterwards),
		fmt.Sprintf("→ If the fleet goes on, wait until the operation has ended: %s", advice.Run("suffrage operations list")),
	}
}

// describeNextStart says how K3s starts without its data and without Suffrage's guards. It asks the listed hosts,
// because the owner may want the old cluster.
func (l *uninstaller) describeNextStart(ctx context.Context) []string {
	role := "an agent"
	if l.k3s.IsServer {
		role = "a server"
	}
	start := fmt.Sprintf("Without Suffrage, K3s on %s starts as %s, as you have installed it. The fleet has it in the other role.",
		l.s.Host, role)
	if l.k3s.FoundsCluster {
		start = fmt.Sprintf("K3s on %s has no datastore, and lacks a server or a token to join with. "+
			"Without Suffrage its next start makes a new, empty cluster.", l.s.Host)
	}

	defer l.progress.IfSlow("Asking the other hosts whether they serve this fleet's cluster")()
	server := l.h.FindClusterServer(ctx)
	switch {
	case server.Host == "":
		return []string{start, "→ " + standby.NoClusterServer}
	case l.k3s.ChangesRole:
		return []string{start, fmt.Sprintf("→ %s serves this fleet's cluster. To stay in it, run this instead: %s",
			server.Host, advice.Sudo("suffrage standby prepare"))}
	}
	return []string{start, "→ " + l.h.DescribeJoin(server)}
}

// noteStoppedK3s says how to start a K3s whose start Suffrage has refused. leave starts nothing by itself.
func (l *uninstaller) noteStoppedK3s() {
	if l.k3s.Unit == "" || l.k3s.Runs {
		return
	}
	start := advice.From(advice.Sudo("systemctl start %s", l.k3s.Unit))
	if l.k3s.Stop != "" {
		start = advice.Textf("%s && %s", advice.Sudo("systemctl stop %s", l.k3s.Stop), start)
	}
	l.warnings = append(l.warnings, fmt.Sprintf("K3s does not run on %s. To start it, run: %s", l.s.Host, start))
}

// isLastK3sHost reports whether nobody needs Suffrage's objects in Kubernetes after this host. A K3s that was installed
// anew never had them, and may have those of another fleet.
func (l *uninstaller) isLastK3sHost() bool {
	isLast := l.h.K3s != nil && l.HasAuthority && len(l.Remaining) == 0
	return isLast && !l.k3s.IsNew && !l.InOtherCluster
}
