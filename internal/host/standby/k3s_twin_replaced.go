package standby

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/host/twinunit"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// K3s's installer knows nothing of the twin. Run for the twin's role, it writes a unit that hides the twin, and that has
// nothing of the owner's first unit. The hidden twin's file is the evidence: without it the owner has written both units,
// and may let them differ.

// findReplacedPair returns the pair whose twin an installed unit hides. The result is empty if there is none, or if that twin
// was made for an earlier K3s.
func (h Host) findReplacedPair() (p twinunit.Pair) {
	if h.K3s == nil || h.InContainer() || h.findTwinPair().Twin != "" {
		return p
	}
	server, agent := h.ServerUnitName(), h.K3s.AgentUnit
	if !h.IsInstalled(server) || !h.IsInstalled(agent) || !h.exists(h.MarkerFile()) {
		return p
	}

	// A host that was reinstalled in the other role has both files. The older one has ended with its K3s.
	var newest os.FileInfo
	for _, units := range [][2]string{{agent, server}, {server, agent}} {
		owner, twin := units[0], units[1]
		info, err := os.Stat(h.underRoot(twinPath(twin)))
		if err != nil || h.ReadTwin(twin) == "" {
			continue
		}
		if newest == nil || info.ModTime().After(newest.ModTime()) {
			newest, p = info, h.pair(owner, twin, h.findInstalledUnit(owner))
		}
	}
	return p
}

// compareReplacement returns the problem of a unit that has replaced the twin and differs, without a code.
func (h Host) compareReplacement(ctx context.Context, p twinunit.Pair) (*fitness.K3sProblem, error) {
	first, firstErr := h.Systemd.File(ctx, host.Systemd{Name: p.Owner, AllProperties: true})
	second, secondErr := h.Systemd.File(ctx, host.Systemd{Name: p.Twin, AllProperties: true})
	if err := errors.Join(firstErr, secondErr); err != nil || first.Loaded != "loaded" || second.Loaded != "loaded" {
		return nil, err // checkUnit names a unit that is not loaded
	}
	if strings.HasPrefix(second.Fragment, LocalUnitDir) { // systemd has not read the new unit yet
		return nil, nil
	}

	r, err := p.CompareReplacement(twinunit.Installed{Unit: first.K3sUnit(p.Owner, h.Root), Properties: first.Properties},
		twinunit.Installed{Unit: second.K3sUnit(p.Twin, h.Root), Properties: second.Properties},
		p.Twin == h.ServerUnitName(), h.K3s.ConfigDir)
	if err != nil {
		return nil, err
	}
	if h.readsOtherConfigAsAgent(ctx, p) {
		r.Lacks = append(r.Lacks, "the settings of "+h.K3sConfigFile())
	}

	var clauses []string
	if len(r.Lacks) > 0 {
		clauses = append(clauses, "lacks "+listNames(r.Lacks))
	}
	if len(r.Differs) > 0 {
		clauses = append(clauses, "differs in "+listNames(r.Differs))
	}
	if len(clauses) == 0 {
		return nil, nil
	}
	return &fitness.K3sProblem{Next: h.adviseRestoringTwin(p, r).String(),
		Text: fmt.Sprintf("%s on %s has replaced Suffrage's unit. Compared with %s, it %s", p.Twin, h.Entry.Name, p.Owner,
			strings.Join(clauses, ", and "))}, nil
}

// readsOtherConfigAsAgent reports whether K3s runs in an agent's unit that has replaced the twin, and takes nothing from the
// server's settings. That happens if the server's unit names a file of its own.
func (h Host) readsOtherConfigAsAgent(ctx context.Context, p twinunit.Pair) bool {
	if p.Twin != h.K3s.AgentUnit || p.Twin != h.presentUnit() {
		return false
	}
	k, err := h.Guest(ctx)
	if err != nil { // checkK3sAgent reports that
		return false
	}
	file, _ := k.FindAgentsOwnFile(ctx)
	return file != ""
}

// listNames returns whole names for a sentence that has to fit into an agent's report, and counts the rest.
func listNames(names []string) string {
	const room = 80
	shown := 1
	for shown < len(names) && len(strings.Join(names[:shown+1], ", ")) <= room {
		shown++
	}
	list := text.Clip(text.Line(strings.Join(names[:shown], ", ")), room)
	if shown < len(names) {
		list += fmt.Sprintf(" and %d more", len(names)-shown)
	}
	return list
}

// adviseRestoringTwin gives K3s all of the owner's first unit again. If the replacement has variables of its own, the restart
// has to wait for the step of findIgnoredVariables.
func (h Host) adviseRestoringTwin(p twinunit.Pair, r twinunit.Replacement) advice.Text {
	name, file := h.Entry.Name, h.findInstalledUnit(p.Twin)
	next := advice.Textf("%s; then %s", advice.Sudo("mv %s %s.replaced", file, file).On(name), prepareCommand.On(name))
	if len(r.OwnFlags) > 0 {
		next = advice.Textf("set that unit's %s in %s; then %s", listNames(r.OwnFlags), h.K3sConfigFile(), next)
	}
	switch {
	case p.Twin != h.presentUnit():
		return next
	case r.HasOwnVariables:
		return advice.Textf("%s; then get the last steps %s", next, advice.Sudo("suffrage standby check").On(name))
	}
	return advice.Textf("%s; then %s", next, h.adviseRestartOf(p.Twin))
}

// findIgnoredVariables returns the problem of a file of variables that has the name of the twin in which K3s runs, or nil.
// K3s's documentation sends the owner there, but the twin reads the files of the owner's unit.
func (h Host) findIgnoredVariables(ctx context.Context) (*fitness.K3sProblem, error) {
	if !h.isTwinInUse() {
		return nil, nil
	}
	p, name := h.findTwinPair(), h.Entry.Name
	twin, err := h.ReadK3sUnit(ctx, host.Systemd{Name: p.Twin})
	if err != nil || twin.Loaded != "loaded" {
		return nil, err
	}
	file, names, err := twin.FindIgnoredVariables()
	if file == "" {
		return nil, err
	}

	move := advice.Textf("add the line EnvironmentFile=%s below [Service] %s", file, advice.Sudo("systemctl edit %s", p.Owner).On(name))
	if target := p.OwnerFile + ".env"; h.exists(target) && slices.Contains(twin.EnvironmentFiles, target) {
		// The target may lack its last newline. Its token and its server are for the other role, and stay.
		script := fmt.Sprintf(`echo | cat - %s | grep -Ev "^K3S_(URL|TOKEN|CLUSTER_INIT)" >>%s`, file, target)
		move = advice.Textf("copy its lines %s", advice.Sudo("sh -c %s", script).On(name))
	}
	return &fitness.K3sProblem{Code: distro.VariablesIgnored,
		Text: fmt.Sprintf("K3s on %s does not get %s from %s, because Suffrage's %s reads the files of %s", name, listNames(names),
			file, p.Twin, p.Owner),
		Next: advice.Textf("%s; then %s", move, h.adviseRestartOf(p.Twin)).String()}, nil
}
