package readdress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/config"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/host/tailnet"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/k3s/k3srelease"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/membership"
	"suffrage/membership/host"
)

// With a new node-ip, K3s renews its certificates by itself. It corrects neither its member's peer URL nor its
// setting "server", and it corrects its Node too late. It forgets the servers that it has cached when that setting changes
// (updateConfig in K3s's pkg/agent/loadbalancer).

const noAPIServer = "no API server answers yet: if a server has a new address, run this command there too"

// isKubernetesAway reports whether the Lease is in Kubernetes, and no API server answers.
func isKubernetesAway(ctx context.Context, f *fleet.Client) bool {
	if f.Nodes == nil {
		return false
	}
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	_, err := f.Nodes.State(ctx, f.Settings.Host)
	return apiserver.Away(err)
}

// readK3sUnits returns the units whose settings count, the one of K3s's present role first. K3s's agent also gets
// the settings of its server.
func (r *run) readK3sUnits(ctx context.Context) (units []k3sconfig.Unit, err error) {
	names := []string{r.serverUnit()}
	if r.runsK3sAgent() {
		names = []string{r.s.K3s.AgentUnit, r.serverUnit()}
	}
	for _, name := range names {
		u, err := localk3s.NewFinder().Unit(ctx, name)
		if err != nil {
			return nil, err
		}
		units = append(units, u)
	}
	return units, nil
}

func (r *run) runsK3sAgent() bool {
	return r.s.Distro().Embedded && r.here.Fence != "" && r.s.K3s.AgentUnit != ""
}

// chooseK3sAddress is chooseAddress with a preference for the owner's node-ip. It refuses an address with which
// K3s would not start.
func (r *run) chooseK3sAddress(ctx context.Context) (to netip.Addr, err error) {
	units, err := r.readK3sUnits(ctx)
	if err != nil {
		return to, err
	}
	for _, u := range units {
		given, err := u.OwnersSettings(r.s.K3s.ConfigDir)
		if err == nil && !to.IsValid() {
			to, err = r.preferNodeIP(given)
		}
		if err == nil {
			err = r.checkK3sSettings(ctx, given, to)
		}
		if err != nil {
			return to, err
		}
	}
	return to, nil
}

// preferNodeIP returns the first address of node-ip if this host has it, because K3s gives that one to etcd.
func (r *run) preferNodeIP(given k3sconfig.Settings) (netip.Addr, error) {
	if all := given["node-ip"]; len(all) > 0 && r.Address == "" && !given.UsesVPN() {
		first, _, _ := strings.Cut(all[0].Value, ",")
		if a, err := netip.ParseAddr(first); err == nil && r.isOwnAddress(a) {
			return a, nil
		}
	}
	to, err := r.chooseAddress()
	if err == nil && r.Address == "" && tailnet.IsAddress(to) != tailnet.IsAddress(r.from) {
		err = config.Invalid(fmt.Errorf("nothing was changed: only one of %s and %s is Tailscale's: choose the new address with --address", r.from, to))
	}
	return to, err
}

// addressFlags are K3s's flags beside node-ip that may have this host's address.
var addressFlags = []string{"advertise-address", "bind-address", "node-external-ip"}

// checkK3sSettings refuses settings that do not fit the new address. Suffrage never edits the owner's files.
func (r *run) checkK3sSettings(ctx context.Context, given k3sconfig.Settings, to netip.Addr) error {
	roster, err := r.s.HostList().Load()
	if err != nil {
		return err
	}
	h := machine.NewStandby(r.s, roster)
	h.Entry.Address = to
	for _, fault := range h.CheckK3sNodeIP(ctx, given) {
		if len(given["node-ip"]) > 0 || given.UsesVPN() { // a missing node-ip is no fault of the move
			return fmt.Errorf("nothing was changed: %s\n  → %s\n  → Do not restart K3s. Run the same command again", fault.Found, fault.Help)
		}
	}
	for _, flag := range addressFlags {
		if set := given.Last(flag); to != r.from && slices.Contains(strings.Split(set.Value, ","), r.from.String()) {
			return fmt.Errorf("nothing was changed: K3s's %s in %s has the old address %s\n  → Change it to %s, and run the same command again",
				flag, set.From, r.from, to)
		}
	}
	if r.here.Datastore && to != r.from && slices.ContainsFunc(h.Others, r.connectsFromOldAddress) {
		return fmt.Errorf("nothing was changed: %s still connects from %s, which the other servers would reject\n"+
			"  → Remove that address, or make %s the source address of the route to them", r.s.Host, r.from, to)
	}
	return nil
}

// connectsFromOldAddress reports whether the route to a host has the old address as its source. K3s's etcd lets the
// route choose, and its peers accept only the addresses in its certificate. Two such servers cannot talk at all.
func (r *run) connectsFromOldAddress(other netip.Addr) bool {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(other, 2380))) // this sends nothing
	if err != nil {
		return false
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap() == r.from
}

// oldestRewritableEtcd is the first etcd that heeds a rewritten database. An older one reads its members from its log and its
// snapshots.
const oldestRewritableEtcd = "3.6"

// checkK3sMovesWithoutQuorum refuses a K3s whose voters would not find each other at their new addresses.
func (r *run) checkK3sMovesWithoutQuorum(ctx context.Context) error {
	release, err := machine.NewStandby(r.s, nil).K3sVersion()(ctx)
	if err != nil {
		return err
	}
	if k3srelease.HasEtcdMinor(release, oldestRewritableEtcd) || r.isOnlyK3sServer(ctx) {
		return nil
	}
	return advice.Errorf("nothing was changed: K3s %s can get a new address only while etcd has a quorum\n"+
		"  → Restore the cluster from this host's data: %s", release, advice.Sudo("suffrage cluster reset"))
}

// isOnlyK3sServer reports whether this host's member is known to be the only one, and so its own quorum.
func (r *run) isOnlyK3sServer(ctx context.Context) bool {
	_, others, err := member.ListedIn(r.s.Member.DataDir)
	if !errors.Is(err, member.ErrRuns) {
		return err == nil && len(others) == 0
	}
	k := localk3s.Installation{Dirs: r.s.K3s}
	return k.ReadMembers(ctx) == nil && len(k.OtherServers) == 0
}

// writeK3sSettings corrects node-ip in Suffrage's drop-in, and overrides a server that is gone.
func (r *run) writeK3sSettings(ctx context.Context) error {
	units, err := r.readK3sUnits(ctx)
	if err != nil {
		return err
	}
	unit, dir := units[0], r.s.K3s.ConfigDir
	if err := unit.SetNodeIP(dir, r.to, r.here.Datastore); err != nil {
		return err
	}
	given, err := unit.Settings(dir)
	if err != nil {
		return err
	}
	old := given.Last("server")
	server, err := r.findReplacement(ctx, given)
	switch {
	case err != nil, server == "":
		return err
	case old.From != k3sconfig.CommandLine:
		r.Progress.Printf("K3s joins at %s instead of %s, which %s names", server, old.Value, old.From)
		return unit.SetServer(dir, server)
	}
	stale := advice.Errorf("%s joins at %s, which is gone: change its --server to %s, and run: %s",
		unit.Name, old.Value, server, advice.Sudo("systemctl daemon-reload"))
	if !r.here.Datastore {
		return stale
	}
	r.Progress.Printf("warning: %v", stale) // a server with a datastore starts without it
	return nil
}

// onlyFiles reads K3s's settings without a unit, which Suffrage does not know after cluster adopt.
var onlyFiles = k3sconfig.Unit{EnvironmentFiles: []string{}}

// hasAdoptedNodeIP reports whether K3s still has a node-ip that a swap wrote before cluster adopt.
func (r *run) hasAdoptedNodeIP() bool {
	file, _ := onlyFiles.OwnOverride(r.s.K3s.ConfigDir, "node-ip") // K3s's faults must not keep etcd from moving
	return file != ""
}

// writeAdoptedNodeIP corrects that node-ip, because it overrides the owner's files.
func (r *run) writeAdoptedNodeIP(context.Context) error {
	if err := onlyFiles.SetNodeIP(r.s.K3s.ConfigDir, r.to, false); err != nil {
		return err
	}
	r.Progress.Printf("Correct the old address in K3s's other files on %s, also in agent.yaml. Then restart K3s.", r.s.Host)
	return nil
}

// findReplacement returns the URL of another server if K3s's settings name an address that is gone, or else "".
func (r *run) findReplacement(ctx context.Context, given k3sconfig.Settings) (string, error) {
	old := parseURLAddress(given.Last("server").Value)
	if !old.IsValid() || given.IsServerListening(ctx) { // the owner corrects a DNS name
		return "", nil
	}
	if !r.here.Datastore {
		ready, err := r.waitForAPIServer(ctx)
		if err != nil || ready == old.String() {
			return "", err
		}
		return "https://" + ready, nil
	}
	// A voter cannot wait for an API server, which may need this vote.
	voters, err := r.findOtherVoters(ctx)
	if len(voters) == 0 || slices.ContainsFunc(voters, func(v otherVoter) bool { return v.Address == old.Addr() }) {
		return "", err
	}
	return "https://" + net.JoinHostPort(voters[0].Address.String(), cmp.Or(given.Port(), k3sconfig.DefaultPort)), nil
}

// waitForAPIServer returns the address and port of a listed host whose API server is ready.
func (r *run) waitForAPIServer(ctx context.Context) (ready string, err error) {
	kubernetes := r.s.Kubernetes
	kubernetes.Servers = settings.ListedAddresses(r.s.HostList())
	err = procedure.Wait(ctx, r.Progress, ownerTimeout, func(ctx context.Context) string {
		if ready = kubernetes.FindReady(ctx); ready == "" {
			return noAPIServer
		}
		return ""
	})
	return ready, err
}

// correctNode gives this host's Node the new address as soon as an API server answers. If K3s has exited before that,
// its unit starts it again.
func (r *run) correctNode(ctx context.Context) error {
	isOutdated := func(a netip.Addr) bool { return slices.Contains(r.stored.Former, a) || !settings.HasAddress(a) }
	cfg, err := localk3s.NodeConfig(r.s)
	if cfg == nil {
		return err
	}
	return procedure.Wait(ctx, r.Progress, startTimeout, func(ctx context.Context) string {
		ctx, cancel := rtt.WithTimeout(ctx, 10*time.Second, 3*(rtt.Connect+rtt.Quorum))
		defer cancel()
		switch err := apiserver.CorrectNodeIP(ctx, cfg, r.s.Host, r.to, isOutdated); {
		case apiserver.Away(err):
			return noAPIServer
		case apierrors.IsUnauthorized(err), apierrors.IsForbidden(err): // K3s renews an expired certificate only when it starts
			r.Progress.Printf("warning: K3s may restart until it has corrected its Node: %v", err)
		case err != nil:
			return err.Error()
		}
		return ""
	})
}

// restartK3sAgent only queues the restart, because systemd would wait until K3s's agent has reached a server.
func (r *run) restartK3sAgent(ctx context.Context) error {
	if err := services.Local().Run(ctx, host.JobQueueRestart, services.K3sAgent(r.s.K3s.AgentUnit)); err != nil {
		return err
	}
	return r.waitUntilK3sStaysUp(ctx, r.s.K3s.AgentUnit)
}

// k3sStableTime is how long K3s must run without a restart. It starts its network last, and exits if that fails.
var k3sStableTime = 30 * time.Second

// waitUntilK3sStaysUp waits until one process of the unit has run for k3sStableTime from now.
func (r *run) waitUntilK3sStaysUp(ctx context.Context, unit string) error {
	var pid uint32
	var since time.Time
	why := advice.Textf("K3s has to stay up on %s for %s; its log: %s", r.s.Host, text.Age(k3sStableTime), advice.Run("journalctl -u %s", unit)).String()
	return procedure.Wait(ctx, r.Progress, startTimeout, func(ctx context.Context) string {
		now, err := services.LocalManager().File(ctx, host.Systemd{Name: unit})
		if err != nil {
			return err.Error()
		}
		if !now.Running || now.PID != pid || since.IsZero() {
			pid, since = now.PID, time.Now()
		}
		if !now.Running || time.Since(since) < k3sStableTime {
			return why
		}
		return ""
	})
}

// checkNodeCanBeCorrected refuses to move a server whose K3s would loop there, unless another server works.
// Only that one's API server stays up for correctNode.
func (r *run) checkNodeCanBeCorrected(ctx context.Context, v membership.View) error {
	isOtherServer := func(m membership.Member) bool { return m.Responding && m.ID != r.here.Member }
	clusterWorks := r.voter == voterServes || r.voter == voterMissing
	if r.from == r.to || r.voter == voterArrived || clusterWorks && slices.ContainsFunc(v.Voters(), isOtherServer) {
		return nil
	}
	release, _ := machine.NewStandby(r.s, nil).K3sVersion()(ctx) // standby check reports an unknown one
	if !k3srelease.Has(release, k3srelease.LoopsAtNewAddress) {
		return nil
	}
	units, err := r.readK3sUnits(ctx)
	if err != nil {
		return err
	}
	given, err := units[0].Settings(r.s.K3s.ConfigDir)
	if err != nil {
		return err
	}
	for _, flag := range []string{"disable-network-policy", "disable-agent"} {
		if off, err := given.On(flag); off || err != nil {
			return err
		}
	}
	return fmt.Errorf("nothing was changed: K3s %s would restart for ever at a new address, because no other server can correct its Node\n"+
		"  → Set disable-network-policy: true in K3s's settings on every server, and run the same command again\n"+
		"  → When all servers have moved, remove that setting and restart K3s", release)
}
