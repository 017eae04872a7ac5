package standby

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"net/url"
	"path/filepath"
	"sync"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/manifest"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// A host without K3s's data may have been reinstalled for the old cluster, or for a new one. Or its disk is not mounted.
// Only the owner knows. So Suffrage asks the listed hosts, and names each way.

// ClusterServer is a listed host that serves the fleet's K3s cluster. The zero value says that none does.
type ClusterServer struct{ Host, URL string }

// FindClusterServer asks all other listed hosts at once, and returns the first that answers with the fleet's CA. Anybody
// can repeat that answer, so it only chooses the advice.
func (h Host) FindClusterServer(ctx context.Context) (found ClusterServer) {
	if h.FetchCA == nil {
		return found
	}
	fleetCA, port := h.readFleetCluster()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var asked sync.WaitGroup
	var first sync.Once
	for _, address := range h.Others {
		server := ClusterServer{cmp.Or(h.Names[address], address.String()), "https://" + net.JoinHostPort(address.String(), port)}
		asked.Go(func() {
			ca, err := h.FetchCA(ctx, server.URL)
			if err == nil && !guest.IsOtherCluster(fleetCA, ca) {
				first.Do(func() { found = server })
				cancel()
			}
		})
	}
	asked.Wait()
	return found
}

// IsInOtherCluster reports whether K3s on this host has other CAs than the fleet's cluster.
func (h Host) IsInOtherCluster() bool {
	fleetCA, _ := h.readFleetCluster()
	own, err := manifest.ReadSmallFile(h.underRoot(filepath.Join(h.K3s.DataDir, "server", "tls", "server-ca.crt")))
	if errors.Is(err, fs.ErrNotExist) {
		own, err = manifest.ReadSmallFile(h.underRoot(filepath.Join(h.K3s.DataDir, "agent", "server-ca.crt")))
	}
	return err == nil && len(own) > 0 && guest.IsOtherCluster(fleetCA, own)
}

// CheckOwnCluster refuses a host whose K3s has joined another cluster. All that it reads there says nothing of its fleet.
func (h Host) CheckOwnCluster() error {
	if h.K3s == nil || !h.IsInOtherCluster() {
		return nil
	}
	return advice.Errorf("K3s on %s is in another cluster than its fleet: it has other CA certificates.\n"+
		"Suffrage cannot work there while the host is in its old fleet.\n  → To take it out of that fleet, run: %s\n"+
		"  → Then start a new fleet, or join one (docs/2-install/k3s.md)", h.Entry.Name, advice.Sudo("suffrage leave"))
}

// readFleetCluster returns the CAs and the port of the fleet's cluster. They are in Suffrage's kubeconfig, which outlasts
// K3s. A fleet that was set up by hand has none there.
func (h Host) readFleetCluster() (ca []byte, port string) {
	cfg, err := apiserver.Config{Kubeconfig: h.underRoot(filepath.Join(Kept(h.Data), "kubeconfig"))}.Server()
	if err != nil {
		return nil, k3sconfig.DefaultPort
	}
	server, err := url.Parse(cfg.Host)
	if err != nil {
		return cfg.CAData, k3sconfig.DefaultPort
	}
	return cfg.CAData, cmp.Or(server.Port(), k3sconfig.DefaultPort)
}

// NoClusterServer tells the owner what to check before a host gives up its cluster.
const NoClusterServer = "No other listed host serves this fleet's cluster. If hosts are off, or K3s's disk is not mounted, fix that first"

// adviseLeaving is the last way out of every refused start.
func (h Host) adviseLeaving() advice.Text {
	return advice.Textf("To take %s out of the fleet, for example for a new cluster, run: %s", h.Entry.Name, advice.Sudo("suffrage leave"))
}

// refuseFounding explains a start with which K3s's server would found a second cluster. lack is what its settings lack.
func (h Host) refuseFounding(ctx context.Context, lack Check) error {
	join := NoClusterServer + "\n  → To join a server, set " + lack.Help
	if server := h.FindClusterServer(ctx); server.Host != "" {
		join = h.DescribeJoin(server)
	}
	return advice.Errorf("K3s on %s has no usable datastore, and would start a second cluster: %s\n  → %s\n  → %s",
		h.Entry.Name, lack.Found, join, h.adviseLeaving())
}

// DescribeJoin says how K3s's server on this host joins the fleet's cluster.
func (h Host) DescribeJoin(server ClusterServer) string {
	return server.Host + " serves this fleet's cluster. To join it, set server: " + server.URL + " and token: in " + h.K3sConfigFile() +
		". The token is in " + h.K3s.tokenFile() + " on " + server.Host
}

// ExplainAddedServer says why a server without a datastore joins, although the owner's settings would found a cluster.
// It returns "" for any other start.
func (h Host) ExplainAddedServer(ctx context.Context) string {
	u, err := h.ReadK3sUnit(ctx, h.ServerUnit())
	if err != nil || h.HasUsableDatastore(ctx) {
		return ""
	}
	owners, ownersErr := u.OwnersSettings(h.K3s.ConfigDir)
	all, allErr := u.Settings(h.K3s.ConfigDir)
	if ownersErr != nil || allErr != nil || owners.Last("server").Value != "" {
		return ""
	}
	return advice.Textf("K3s on %s has no datastore. Suffrage tells it to join at %s, so that it starts no second cluster\n  → %s",
		h.Entry.Name, all.Last("server").Value, h.adviseLeaving()).String()
}

// FencedUnit returns the unit of K3s that the fence refuses now. It is "" on a server that has no unit for K3s's agent.
func (h Host) FencedUnit() string {
	if host.Fenced(h.underRoot(h.Data)) != nil {
		return h.ServerUnitName()
	}
	return h.K3s.AgentUnit
}

// ExplainFencedUnit says why FencedUnit does not start, and what to type. systemd itself only says "Assertion failed".
func (h Host) ExplainFencedUnit(ctx context.Context) (string, error) {
	s, err := h.ReadK3sState(ctx)
	if err != nil {
		return "", err
	}
	refused, allowed, runs, role := h.ServerUnitName(), h.K3s.AgentUnit, s.AgentRuns, "a standby, which runs the K3s agent"
	if s.Fence == "" {
		refused, allowed, runs, role = allowed, refused, s.ServerRuns, "a voter, which runs K3s's server"
	}

	var next advice.Text
	switch {
	case s.IsLosingVote():
		next = advice.Textf("An operation is taking its vote. To follow that, run: %s", advice.Run("suffrage operations list"))
	case s.IsNew():
		next = h.adviseReturning(ctx, allowed)
	default:
		if next, err = h.adviseKeepingRole(ctx, allowed, runs); err != nil {
			return "", err
		}
	}
	return advice.Textf("%s does not start on %s: Suffrage has this host as %s\n  → %s\n  → %s",
		refused, h.Entry.Name, role, next, h.adviseLeaving()).String(), nil
}

// adviseKeepingRole says how K3s goes on in the role of unit. An owner who has tried the other role may have disabled that
// unit, or deleted its marker. And K3s's installer replaces the program without restarting it.
func (h Host) adviseKeepingRole(ctx context.Context, unit string, runs bool) (advice.Text, error) {
	const otherRole = "To change the role, move a vote (docs/4-operate/votes.md)"
	if unit == "" {
		return advice.Textf(otherRole), nil
	}
	f, err := h.Systemd.File(ctx, host.Systemd{Name: unit, Data: h.Data, Behind: true})
	if err != nil {
		return advice.Text{}, err
	}

	next := advice.Textf("To start K3s in that role, run: %s", advice.Sudo("systemctl start %s", unit))
	if runs {
		next = h.adviseRestart(ctx, unit)
	}
	if f.Enabled == "disabled" || h.lacksMarker(unit) {
		next = advice.Textf("No boot would start K3s in that role. To repair that, run: %s\n  → %s", prepareCommand, next)
	}
	return advice.Textf("%s\n  → "+otherRole, next), nil
}

// adviseRestart finishes an upgrade. systemctl checks no quorum, so a voter's owner has to.
func (h Host) adviseRestart(ctx context.Context, unit string) advice.Text {
	condition, quorum := "If you have upgraded it", ", and all other voters answer"
	if problem, err := h.findPendingRestart(ctx); err == nil && problem != nil {
		condition, quorum = problem.Text+". To finish it", " while all other voters answer"
	}
	if unit == h.ServerUnitName() {
		condition += quorum
	}
	return advice.Textf("K3s runs in that role. %s, run: %s", condition, advice.Sudo("systemctl restart %s", unit))
}

// adviseReturning says how a host without K3s's data returns to the fleet's cluster. unit runs the role that it has there.
func (h Host) adviseReturning(ctx context.Context, unit string) advice.Text {
	server := h.FindClusterServer(ctx)
	if server.Host == "" {
		return advice.Textf("%s", NoClusterServer)
	}

	join := advice.Sudo("systemctl start %s", unit)
	if h.hasLostK3sFolders() || h.lacksMarker(unit) {
		join = prepareCommand
	}
	return advice.Textf("%s serves this fleet's cluster. To join it again, run: %s", server.Host, join)
}

// ExplainRefusedStart says why an installed K3s cannot start on this host, and what to type. It returns "" if Suffrage
// does not refuse it, or if that cannot be read. It changes nothing.
func (h Host) ExplainRefusedStart(ctx context.Context) string {
	if h.K3s == nil || !h.usesSystemd() || h.InContainer() {
		return ""
	}
	s, err := h.ReadK3sState(ctx)
	isInCluster := s.ServerRuns || s.AgentRuns && s.HasData
	if err != nil || isInCluster {
		return ""
	}

	if r := h.NewK3sRole(s.Fence == ""); s.IsNew() && h.IsInstalled(r.Other) && !h.IsInstalled(r.Unit) {
		text, _ := h.ExplainFencedUnit(ctx) // the same state was just read
		return text
	}

	mayStart := s.Fence == "" && h.IsInstalled(h.ServerUnitName())
	if !mayStart || h.HasUsableDatastore(ctx) {
		return ""
	}
	settings, err := h.K3sServerSettings(ctx)
	if err != nil {
		return ""
	}
	if lacks := h.CheckK3sCanJoin(settings); len(lacks) > 0 {
		return h.refuseFounding(ctx, lacks[0]).Error()
	}
	return ""
}
