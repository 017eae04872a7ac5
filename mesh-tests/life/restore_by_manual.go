package life

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A restore for which the owner has only a scheduled bundle, its key, the package and K3s's installer.

const (
	auditPolicyFile = "/etc/audit-policy.yaml"
	auditPolicy     = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: None}]\n"
	customNetwork   = "10.52."
	// customSettings are those of the set-up custom-installer. K3s does not work without them once it has had them.
	customSettings = "cluster-cidr: " + customNetwork + "0.0/16\nkube-apiserver-arg: [audit-policy-file=" + auditPolicyFile + "]\n"

	secretReader = `{"spec": {"volumes": [{"name": "old", "secret": {"secretName": "life"}}], "containers": [{"name": "reader",
		"image": "lab.invalid/pod:1", "imagePullPolicy": "Never", "args": ["secret"],
		"volumeMounts": [{"name": "old", "mountPath": "/secret"}]}]}}`
)

var (
	advisedK3sVersion = regexp.MustCompile(`INSTALL_K3S_VERSION=(\S+) INSTALL_K3S_SKIP_START=true sh - && (sudo .*)`)
	advisedCopy       = regexp.MustCompile(`(?m)^ +(/etc/rancher/\S+\*)$`)
)

// restoreByManual loses all hosts, and follows docs/5-trouble/restore.md on fresh ones. The owner sets nothing in K3s.
func (l *life) restoreByManual(args) {
	const file, key = "/root/fleet.age", "/root/backup.key"
	const line = "sudo suffrage init --from " + file + " --key " + key
	kept := l.clients.acknowledged.Load()
	bundle := l.readCopy(l.awaitScheduledBackup())

	old := l.members()
	l.loseCluster(old, kept)
	clear(l.intent)
	l.restraints.note("", l.now())
	for _, h := range old {
		l.reinstallAfterRestore(h)
	}
	first := old[len(old)-1]
	l.put(first, file, bundle, 0o600)
	l.put(first, key, l.privateKey+"\n", 0o600)

	refusal := l.terminal(first, line, nil).printed
	advised := advisedK3sVersion.FindStringSubmatch(refusal)
	l.installFresh(first, "INSTALL_K3S_SKIP_START=true")
	if installed := l.typeK3s(first, "k3s --version"); advised == nil || !strings.Contains(installed, " "+advised[1]+" ") {
		l.giveUp(adviceWorks, "the restore does not say to install %s: %s", oneLine(installed), refusal)
	}
	l.need(l.do(first, strings.TrimSpace(advised[2])))
	first.equipped = true
	printed := l.need(l.complete(first, line)).printed
	lines := l.noteRestored(first, printed)
	l.need(l.do(first, "sudo suffrage config unset --local snapshots.jitter snapshots.at")) // the bundle has brought them back
	l.checkRestoredK3s(first)

	for _, h := range old[:2] {
		l.copyAdvisedSettings(printed, first, h)
		l.installFresh(h, "K3S_TOKEN="+first.serverToken()+" K3S_URL="+k3sURL(first))
		l.awaitK3sServer(h)
		l.need(l.join(h, &lines, "", l.do))
	}
	l.checkRestoredK3s(old[0])
}

// awaitScheduledBackup moves the schedule of one voter to the next minute but one, and returns the bundle of that time.
func (l *life) awaitScheduledBackup() backupFile {
	due := l.now().UTC().Add(90 * time.Second).Truncate(time.Minute)
	l.need(l.do(l.desk(), "sudo suffrage config set --local snapshots.jitter 0s snapshots.at "+due.Format("15:04")))
	time.Sleep(due.Sub(l.now()))
	newest, err := l.awaitBackupAfter(due.Add(-time.Second))
	if err != nil {
		l.giveUp(nothingUnasked, "the schedule makes no backup: %v", err)
	}
	return newest
}

// installFresh runs K3s's installer for a server, without any flag or config file.
func (l *life) installFresh(h *host, variables string) {
	h.hasK3s, h.isServer, h.k3sUnit, h.snapshotCount = true, true, "k3s", 0
	h.StageK3s()
	l.put(h, kubeletReportsFile, kubeletReports, 0o644)
	l.typeK3s(h, fmt.Sprintf("INSTALL_K3S_SKIP_DOWNLOAD=true %s sh %s server", variables, l.lab.Installer))
}

// copyAdvisedSettings copies the files that the restore has named to a new server.
func (l *life) copyAdvisedSettings(printed string, from, to *host) {
	advised := advisedCopy.FindStringSubmatch(printed)
	if advised == nil {
		l.giveUp(adviceWorks, "the restore does not say how a new server gets K3s's settings")
		return
	}
	archive, err := from.sh("tar -c " + advised[1])
	l.must(err)
	l.put(to, "/root/settings.tar", archive, 0o600)
	l.typeK3s(to, "tar -x -C / -f /root/settings.tar")
}

// checkRestoredK3s checks that a new pod reads the old Secret in the old network, and that no disabled component is back.
func (l *life) checkRestoredK3s(server *host) {
	pod := "reader-" + server.Name()
	l.put(server, "/root/reader.json", strings.Replace(secretReader, `"volumes"`, `"nodeName": "`+server.Name()+`", "volumes"`, 1), 0o600)
	l.typeK3s(server, "kubectl run "+pod+` --image lab.invalid/pod:1 --overrides "$(cat /root/reader.json)"`)
	err := within(kubernetesStart, func() error {
		log, err1 := server.sh("cat /var/log/pods/default_" + pod + "_*/reader/*.log")
		address, err2 := server.sh("kubectl get pod " + pod + " -o jsonpath={.status.podIP}")
		return cmp.Or(err1, err2, failIf(!strings.HasSuffix(log, " value\n"), "it has read %q", log),
			failIf(!strings.HasPrefix(address, customNetwork), "it has the address %q", address))
	})
	if err != nil {
		l.giveUp(k3sWorks, "a new pod on %s does not read the old Secret in the old network: %v", server.Name(), err)
	}

	running := l.typeK3s(server, "kubectl get addons,helmcharts,deployments,daemonsets --all-namespaces -o name")
	isDeployed := func(component string) bool { return strings.Contains(running, component) }
	if slices.ContainsFunc([]string{"traefik", "svclb", "local-", "metrics-server"}, isDeployed) || !isDeployed("coredns") {
		l.violate(nothingUnasked, "K3s has other components than before:\n%s", running)
	}
}
