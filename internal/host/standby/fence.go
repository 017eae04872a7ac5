package standby

import (
	"context"
	"fmt"

	"suffrage/internal/base/advice"
	"suffrage/membership/host"
)

// checkFence checks that the host is fenced or needs no fence, so that a standby's server cannot start by itself.
func (h Host) checkFence() Check {
	const name = "fence"
	s, err := h.ReadStanding()
	switch {
	case err != nil:
		return unknown(name, err)
	case s.Fence != "":
		return ok(name, "it is up: "+s.Fence)
	}
	if why := h.explainNoFenceNeeded(s); why != "" {
		return ok(name, "none, and none is needed: "+why)
	}
	return missing(name, "a standby must not start before it is given a vote, and nothing keeps it from that", prepareCommand.String())
}

// explainNoFenceNeeded says why a host needs no fence, or returns "" if it needs one.
func (h Host) explainNoFenceNeeded(s host.Standing) string {
	switch {
	case s.Datastore || s.Running || s.Role == host.Voter:
		return "this host is a voter"
	case h.isOwnersServer(s):
		return "K3s is installed as a server here, and joins by itself"
	case h.Founder && h.K3s == nil && s.Role == "" && s.Record == nil:
		return "initial_cluster names this host, and a member without a datastore does not start"
	}
	return ""
}

// checkDatastore checks that only a voter has a datastore. A standby's server would start with it instead of joining.
func (h Host) checkDatastore(ctx context.Context) Check {
	const name = "datastore"
	s, err := h.ReadStanding()
	if err != nil {
		return unknown(name, err)
	}
	if !s.Datastore {
		return ok(name, "none in "+h.Datastore+", as it has to be before a host joins")
	}
	whose := "a datastore lies in " + h.Datastore
	if s.Cluster != "" {
		whose += fmt.Sprintf(" (member %s of cluster %s)", s.Member, s.Cluster)
	}
	help := fmt.Sprintf("if %s lists this host as a voter, keep these data", advice.Sudo("suffrage status"))
	running, _, err := h.IsServerRunning(ctx)
	if s.Fence != "" && !s.Running && !running && err == nil {
		help += fmt.Sprintf("; otherwise: mv %s %s.old", h.Datastore, h.Datastore)
	}
	switch {
	case s.Role == host.Standby:
		return wrong(name, whose+", and this host is a standby: its server would go on with it instead of joining", help)
	case s.Role == host.Voter, s.Record != nil, s.Running, running, h.K3s != nil && s.Fence == "": // K3s makes voters without our files
		return ok(name, whose+": this host is a voter")
	case err != nil:
		return unknown(name, fmt.Errorf("%s: %w", whose, err))
	}
	return wrong(name, whose+", nothing runs it, and no file says that this host is a voter", help)
}
