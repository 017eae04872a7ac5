package standby

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// unit is a service that a standby needs.
type unit struct {
	host.Systemd
	// startsAtBoot says that it must be enabled. The fence may still keep it from starting.
	startsAtBoot bool
	// startsWithServer says that Prepare enables it only once. From then on that is the owner's decision.
	startsWithServer bool
	// obeysFence says that the fence decides whether it starts.
	obeysFence bool
}

// requiredUnits returns the services that this host needs.
func (h Host) requiredUnits() []unit {
	out := []unit{
		{Systemd: host.Systemd{Name: agentUnit, Data: h.Data}, startsAtBoot: true},
		{Systemd: host.Systemd{Name: controllerUnit, Data: h.Data}, startsWithServer: true},
	}
	if h.Alone {
		out = out[1:]
	}
	return append(out, h.fencedUnits()...)
}

// fencedUnits returns the units whose start depends on the fence: the server's, and that of K3s's agent.
func (h Host) fencedUnits() []unit {
	if h.External {
		return nil
	}
	out := []unit{{Systemd: h.ServerUnit(), startsAtBoot: true, obeysFence: true}}
	if h.K3s != nil && h.K3s.AgentUnit != "" {
		out = append(out, unit{Systemd: host.Systemd{Name: h.K3s.AgentUnit, Data: h.Data, Behind: true}, startsAtBoot: true, obeysFence: true})
	}
	return out
}

// checkUnits checks all required units, and compares their files with this version's.
func (h Host) checkUnits(ctx context.Context) (out []Check) {
	for _, u := range h.requiredUnits() {
		out = append(out, h.checkUnit(ctx, u, true))
	}
	return out
}

// checkFencedUnits checks the units that an order would start. It does not compare their files, so the owner may
// have written them.
func (h Host) checkFencedUnits(ctx context.Context) (out []Check) {
	for _, u := range h.fencedUnits() {
		out = append(out, h.checkUnit(ctx, u, false))
	}
	return out
}

// checkUnit checks that a unit is loaded, enabled and tied to the fence, as far as it has to be. With
// compareFiles its files must also be this version's.
func (h Host) checkUnit(ctx context.Context, u unit, compareFiles bool) Check {
	const name = "unit"
	f, err := h.Systemd.File(ctx, u.Systemd)
	if err != nil {
		return unknown(name, err).withSubject(u.Name)
	}
	var mine []ShippedFile
	for _, s := range h.shippedFiles() {
		if s.Unit == u.Name {
			mine = append(mine, s)
		}
	}
	want, ours := h.findShippedUnit(u.Name)
	c := func() Check {
		switch {
		case f.Loaded == "not-found" && ours:
			return missing(name, "not installed", prepareCommand.String())
		case f.Loaded == "not-found" && h.K3s != nil:
			return missing(name, "not installed", "install K3s; or correct the setting that names it (agent.unit, k3s.agent_unit)")
		case f.Loaded == "not-found":
			return missing(name, "not installed", "install it, or let agent.unit be "+memberUnit)
		case f.Loaded == "masked":
			return wrong(name, "masked, so nothing can start it", advice.Sudo("systemctl unmask %s", u.Name).String())
		case f.Loaded != "loaded":
			return wrong(name, "systemd could not load it: "+f.Loaded, advice.Run("systemctl status %s", u.Name).String())
		}
		if compareFiles {
			for _, s := range mine {
				if c := h.checkShippedFile(s); c.State != OK {
					return c
				}
			}
			// systemd before 255 calls /usr/lib /lib.
			if ours && strings.TrimPrefix(f.Fragment, "/usr") != strings.TrimPrefix(want, "/usr") {
				return wrong(name, fmt.Sprintf("systemd takes %s, which goes before %s", f.Fragment, want),
					fmt.Sprintf("move that file away, then: %s", advice.Sudo("systemctl daemon-reload")))
			}
		}
		line, hasBadFlag := errors.AsType[*k3sconfig.CommandLineError](f.Unsafe)
		switch {
		case f.Stale:
			return wrong(name, "its files are newer than what systemd has loaded", advice.Sudo("systemctl daemon-reload").String())
		case u.obeysFence && hasBadFlag:
			return wrong(name, "its command line has "+line.Found, line.Help)
		case u.obeysFence && errors.As(f.Unsafe, new(*fs.PathError)): // a file of its environment
			return unknown(name, f.Unsafe)
		case u.obeysFence && f.Unsafe != nil:
			return wrong(name, f.Unsafe.Error(), prepareCommand.String())
		case u.startsAtBoot && f.Enabled != "enabled":
			return missing(name, "not enabled ("+f.Enabled+"), so that no boot starts it", prepareCommand.String())
		}
		return ok(name, strings.Join(append([]string{"as it has to be"}, h.describeOwnersDropIns(f)...), "; "))
	}()
	return c.withSubject(u.Name)
}

// describeOwnersDropIns returns a remark that names the owner's drop-ins of a unit, or nil if it has none.
func (h Host) describeOwnersDropIns(f host.UnitFile) []string {
	var theirs []string
	for _, d := range f.DropIns {
		if !isOurDropIn(d) {
			theirs = append(theirs, path.Base(d))
		}
	}
	if len(theirs) == 0 {
		return nil
	}
	return []string{"with drop-ins of your own: " + strings.Join(theirs, ", ")}
}

// checkShippedFile checks that a file exists with the content that this version ships.
func (h Host) checkShippedFile(s ShippedFile) Check {
	name := "unit"
	if s.Unit == "" {
		name = "orders"
	}
	help := prepareCommand.String()
	if s.packaged {
		help = reinstallHelp
	}
	got, err := os.ReadFile(h.underRoot(s.Path))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return missing(name, s.Path+" is not there", help)
	case err != nil:
		return unknown(name, err)
	case string(got) != s.Content:
		return wrong(name, s.Path+" is another than this version ships", fmt.Sprintf("%s; your own changes go into drop-ins", help))
	}
	return ok(name, s.Path+" is as shipped")
}

// checkOrderPermission checks that this host's agent has a unit for the server, and the permission to start and
// stop it.
func (h Host) checkOrderPermission(ctx context.Context) []Check {
	const name = "orders"
	switch {
	case h.Unit == "":
		return []Check{missing(name, "agent.unit is not set, so the agent takes no orders",
			advice.Sudo("suffrage config set --local agent.unit %s", h.ServerUnitName()).String())}
	case !h.usesSystemd():
		return []Check{ok(name, "through the socket "+h.Unit)}
	case h.K3s != nil:
		return []Check{ok(name, "the agent runs as root, and gives them for "+h.Unit)}
	}
	if _, err := os.Stat(h.underRoot(filepath.Dir(byHand.rules))); errors.Is(err, fs.ErrNotExist) {
		return []Check{missing(name, "polkit is not installed, so the agent may not start "+h.Unit, fmt.Sprintf("%s; then: %s", InstallPolkitCommand, prepareCommand))}
	}
	all := h.shippedFiles()
	c := h.checkShippedFile(all[len(all)-1])
	if c.State == OK && h.Unit != memberUnit {
		return []Check{wrong(name, h.detectLayout().rules+" is about "+memberUnit+", agent.unit is "+h.Unit, "rules of your own, or agent.unit: "+memberUnit)}
	}
	return []Check{c}
}
