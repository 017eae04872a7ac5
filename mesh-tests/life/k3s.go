package life

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"
)

// The set-ups and the steps with K3s's embedded etcd.

const (
	k3sConfig    = "/etc/rancher/k3s/config.yaml"
	k3sServerDir = "/var/lib/rancher/k3s/server/"
	k3sEtcdTLS   = k3sServerDir + "tls/etcd/"
	// k3sTimes and k3sPace are the times of settings, for K3s's election timeout of 5 s.
	k3sTimes = "agent.ping_timeout 2s controller.soak 3s controller.lease.duration 45s controller.lease.renew 3s "
	k3sPace  = "agent.period 300ms controller.round 1s controller.stall_time 40s"
	// installerPace is slower, so that three fleets with a real K3s fit two cores.
	installerPace = "agent.period 600ms controller.round 2s controller.stall_time 2m"
	// looseK3sLimits are looseLimits for a host whose settings Suffrage has written.
	looseK3sLimits = "controller.limits.wal_fsync 500ms controller.limits.backend_commit 1s controller.limits.memory_used_max 1"
	// separateMachines is the owner's answer for hosts that are containers. The last release does not know that setting.
	separateMachines = "controller.separate_machines true"
	// asInK3s gives Suffrage's etcd the quota and the times that K3s's own has in a life.
	asInK3s = "member.quota 32MiB member.heartbeat 500ms member.election_timeout 5s"
)

func (l *life) etcdUnit() string {
	if l.setup.has(embedded) {
		return "k3s"
	}
	return "suffrage-member"
}

// installK3s installs a "server" or an "agent" that joins a server. With nil it begins a cluster.
func (l *life) installK3s(h *host, role string, server *host) {
	url := l.configureK3s(h, role, server)
	if h.inDocker {
		h.ComposeK3s(url)
		return
	}
	if l.setup.has(installer) {
		l.runInstaller(h, role, url)
		return
	}
	// With its old password a reinstalled host gets its Node back.
	if h.nodePassword != "" {
		l.put(h, nodePasswordFile, h.nodePassword, 0o600)
	}
	h.InstallK3s(role, url, h.k3sToken)
}

// configureK3s writes the owner's settings for an installation. It returns the URL to join at, if there is a server.
func (l *life) configureK3s(h *host, role string, server *host) (url string) {
	h.hasK3s, h.k3sToken, h.isServer = true, l.tokenFrom(server), role == "server"
	h.tokenInConfig, h.k3sUnit, h.snapshotCount = h.k3sToken == "", "k3s", l.snapshotCount
	if role == "agent" {
		h.k3sUnit, h.snapshotCount = "k3s-agent", 0
	}
	l.writeK3sConfig(h, role == "server")

	if h.firstRole == "" && !h.inDocker {
		h.firstRole, h.founded = role, server == nil
	}
	if server == nil {
		return ""
	}
	return k3sURL(server)
}

const etcdPort = 2379

// k3sServers returns the usable hosts with K3s's etcd, first those on which it does not listen. It needs no quorum.
func (l *life) k3sServers() []*host {
	var silent, listening []*host
	for _, h := range l.members() {
		if !h.usable() {
			continue
		}
		switch _, err := h.sh("test -d /var/lib/rancher/k3s/server/db/etcd/member"); {
		case err != nil:
		case h.Listens(etcdPort):
			listening = append(listening, h)
		default:
			silent = append(silent, h)
		}
	}
	return append(silent, listening...)
}

// restartFullServers does at once what K3s does within minutes when its database is full: each server loses a lease
// and exits. Status then has to name the cause. The servers may also run again, if a file has stopped just below its quota.
func (l *life) restartFullServers(desk *host) {
	for _, h := range l.k3sServers() {
		l.terminal(h, "sudo systemctl restart "+when(!h.inDocker, "--no-block ")+"k3s", nil)
	}
	var said string
	err := within(time.Minute, func() error {
		said = strings.Join(strings.Fields(l.printStatus(desk).printed), " ")
		return failIf(!strings.Contains(said, "K3s cannot run on"), "status does not say that the database stops K3s")
	})
	if err != nil && strings.Contains(said, "gone for good") {
		l.violate(adviceWorks, "on %s %v: %s", desk.Name(), err, said)
	}
}

// raiseQuota types the printed commands on one K3s server after the other.
func (l *life) raiseQuota(commands string) {
	for _, h := range l.k3sServers() {
		l.note("as advised, on %s: raise the quota", h.Name())
		if script := translateQuotaCommands(commands, h.inDocker); h.inDocker {
			l.must(h.TypeInCompose(script))
		} else {
			_, err := h.sh("set -e\n" + strings.ReplaceAll(script, "sudo ", ""))
			l.must(err)
		}
		for began := time.Now(); time.Since(began) < time.Minute; {
			if pauseSince(began); h.Listens(etcdPort) {
				break
			}
		}
	}
}

const nodePasswordFile = "/etc/rancher/node/password"

func k3sURL(h *host) string { return "https://" + h.Address() + ":6443" }

// startK3sServer installs a server, and waits until it votes. The first one begins the cluster.
func (l *life) startK3sServer(h, first *host) {
	if h == first {
		first = nil
	}
	l.installK3s(h, "server", first)
	l.must(within(kubernetesStart, func() error {
		return failIf(!h.Listens(apiServerPort) || !l.probe(h, h).writes, "K3s does not start on %s", h.Name())
	}))
}

// ensureK3sAgent makes a spare an agent of the fleet's K3s, which it has to be before it joins.
func (l *life) ensureK3sAgent(h *host) {
	if !l.setup.has(embedded) || h.hasK3s {
		return
	}
	l.installK3s(h, "agent", l.desk(h))
	l.must(within(kubernetesStart, func() error {
		return failIf(len(h.read("/var/lib/rancher/k3s/agent/server-ca.crt")) == 0, "K3s's agent does not start on %s", h.Name())
	}))
}

// settleBesideK3s gives a host that has joined the settings for a life.
func (l *life) settleBesideK3s(h *host) {
	if !h.hasK3s {
		return
	}

	pace := installerPace
	if !l.setup.has(installer) { // there an agent has to start without Suffrage too
		l.writeK3sConfig(h, true)
		pace = k3sPace
	}
	l.need(l.do(h, "sudo suffrage config set --local "+k3sTimes+pace+when(l.setup.has(realK3s), " "+asInK3s)+
		when(l.lab.RealK3s, " kubernetes.drain_timeout 30s")+when(l.setup.released, " "+looseK3sLimits)+
		when(!l.setup.released, " "+separateMachines)))
}

// regrade takes a server's API server away, and gives it back.
func (l *life) regrade(a args) {
	name := a.hosts[0].Name()
	l.do(l.desk(), "suffrage host eligible "+name)
	l.inActiveMode(func() {
		l.command(l.desk(), "suffrage regrade "+name+" etcd-only --yes")
		l.recover(selfRepair)
		l.checkTruth(a.hosts[0])
		l.need(l.do(l.desk(), "suffrage regrade "+name+" full --yes"))
	})
}

const k3sBucket = `etcd-s3: true
etcd-s3-endpoint: %s
etcd-s3-insecure: true
etcd-s3-bucket: life
etcd-s3-access-key: life
etcd-s3-secret-key: secret
`

// importS3 takes a bucket over from K3s's settings. The bucket can only be listed, so the owner then drops it again.
func (l *life) importS3(a args) {
	const file = k3sConfig + ".d/50-bucket.yaml"
	listener, err := net.Listen("tcp", net.JoinHostPort(l.lab.Address, "0"))
	l.must(err)
	bucket := &http.Server{ReadHeaderTimeout: callTimeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/xml")
		fmt.Fprint(w, "<ListBucketResult><Name>life</Name></ListBucketResult>")
	})}
	go bucket.Serve(listener)
	defer bucket.Close()
	h := a.hosts[0]
	l.put(h, file, fmt.Sprintf(k3sBucket, listener.Addr()), 0o600)
	l.need(l.do(h, "sudo suffrage snapshot import-s3 --yes"))
	l.must(os.Remove(h.Path(file)))
	l.need(l.do(h, "sudo suffrage config unset --local snapshots.s3"))
	l.checkEquipment(h)
}

// adoptAndRelease moves K3s to Suffrage's etcd, judges the fleet there, and moves it back.
func (l *life) adoptAndRelease(args) {
	servers := strings.ReplaceAll(names(l.withRole("voter")), " ", "")
	move := func(verb string) {
		l.ownOutage = true
		for _, h := range l.members() {
			l.need(l.do(h, "sudo suffrage cluster "+verb+" --dry-run"))
		}
		var waits []func() result
		for _, h := range l.members() {
			waits = append(waits, l.inBackground(h, fmt.Sprintf(`sudo suffrage cluster %s --confirm "%[1]s K3s on %s"`, verb, servers)))
		}
		var results []result // the transcript gets them all, because one host's refusal makes the others wait
		for _, wait := range waits {
			results = append(results, wait())
		}
		for _, r := range results {
			l.need(r)
		}
		l.adopted.Store(verb == "adopt")
	}
	move("adopt")
	l.judge()
	move("release")
}
