package standby

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/host/manifest"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// The twin has the command line and the dependencies that systemd reports of the owner's unit. Its other directives come from
// the files that systemd has loaded, because no property has all of them: StandardOutput= lacks its path. compareUnits
// judges the result.

// RenderedTwin is the twin as Suffrage would write it now.
type RenderedTwin struct {
	ShippedFile
	// Secrets is the text for TwinSecretsPath. It is empty if the twin needs no such file.
	Secrets string
}

// RenderTwin makes the unit for K3s's other role, and writes nothing. The result is empty if both of K3s's units are
// installed, or neither.
func (h Host) RenderTwin(ctx context.Context) (RenderedTwin, error) {
	p := h.findTwinPair()
	if p.twin == "" {
		return RenderedTwin{}, nil
	}
	owner, command, err := h.readOwnersUnit(ctx, p)
	if err != nil {
		return RenderedTwin{}, err
	}
	own, err := h.readDirectives(p.listOwnersFiles(owner))
	if err != nil {
		return RenderedTwin{}, err
	}
	added, err := h.readDirectives(h.ownersDropIns(p.twin))
	if err != nil {
		return RenderedTwin{}, err
	}

	hidden := findSecretVariables(owner.Environment)
	directives := p.renderDirectives(owner.Properties, own, command, hidden)
	for _, d := range added { // the file would override a variable that the owner has given to the twin
		for _, word := range rawWord.FindAllString(d.value, -1) {
			if d.key == "Environment" {
				delete(hidden, variableName(word))
			}
		}
	}
	if len(hidden) > 0 {
		directives = slices.Insert(directives, 0, directive{"Service", "EnvironmentFile", TwinSecretsPath(p.twin)})
	}

	body, checks := deferRequiredFiles(formatDirectives(directives))
	program := programOf(command)
	text := h.renderTwinDependencies(p.ownerFile) + body + h.renderUninstallCheck(body, p.ownerFile, program) +
		h.renderMarkerChecks(p.ownerFile, program) + checks
	return RenderedTwin{ShippedFile{Unit: p.twin, Path: twinPath(p.twin), Content: h.addTwinHeader(p, text)}, hidden.format()}, nil
}

// ownersUnit is the unit that the twin follows.
type ownersUnit struct {
	k3sconfig.Unit
	Fragment   string
	Properties host.Properties
}

// readOwnersUnit asks systemd for the owner's unit. It also returns its command line in the twin's role.
func (h Host) readOwnersUnit(ctx context.Context, p twinPair) (owner ownersUnit, command []string, err error) {
	f, err := h.Systemd.File(ctx, host.Systemd{Name: p.owner, AllProperties: true})
	owner = ownersUnit{f.K3sUnit(p.owner, h.Root), f.Fragment, f.Properties}
	if err != nil {
		return owner, nil, err
	}
	if len(owner.Program) == 0 {
		return owner, nil, advice.Errorf("%s starts no K3s: %s", p.owner, advice.Run("systemctl status %s", p.owner))
	}
	role := k3sconfig.AgentRole
	if p.twin == h.ServerUnitName() {
		role = k3sconfig.ServerRole
	}
	command, err = h.commandInRole(owner.Unit, role)
	return owner, command, err
}

// listOwnersFiles returns the files of the owner's unit in systemd's order. It leaves out Suffrage's drop-ins, and those
// that systemd gives to the twin anyway.
func (p twinPair) listOwnersFiles(owner ownersUnit) []string {
	files := []string{p.ownerFile}
	if owner.Fragment != "" {
		files[0] = owner.Fragment
	}
	for _, file := range owner.DropIns {
		folder := path.Base(path.Dir(file))
		prefix, isForPrefix := strings.CutSuffix(folder, "-.service.d")
		isShared := folder == "service.d" || isForPrefix && strings.HasPrefix(p.twin, prefix+"-")
		if !isShared && !isOurDropIn(file) {
			files = append(files, file)
		}
	}
	return files
}

// readDirectives returns the directives of some files of one unit.
func (h Host) readDirectives(files []string) (all []directive, _ error) {
	for _, file := range files {
		if h.resolveLinks(h.StripRoot(file)) == "/dev/null" { // a masked drop-in
			continue
		}
		text, err := manifest.ReadSmallFile(h.underRoot(h.StripRoot(file)))
		if err != nil {
			return nil, fmt.Errorf("read K3s's unit: %w", err)
		}
		all = append(all, parseDirectives(string(text))...)
	}
	return applyResets(all), nil
}

// renderDirectives returns what the twin takes from the owner's unit. It adds the secrets of the command line to hidden.
func (p twinPair) renderDirectives(owner host.Properties, own []directive, command []string, hidden secrets) []directive {
	var kept []directive
	for _, d := range own {
		d = d.expandName(p.owner)
		changed := p.dropRoleTies(owner, d)
		if d.key == "Environment" {
			changed.value = hidden.hideInVariables(d.value)
		}

		// An alias has one unit. A credential is a secret, so compareUnits names the lack of it.
		isLeftOut := slices.Contains([]string{"ExecStart", "Alias", "SetCredential"}, d.key) || d.section == ""
		if isEmptied := changed.value == "" && d.value != ""; !isLeftOut && !isEmptied {
			kept = append(kept, changed)
		}
	}

	ties, checks := p.addedTies(owner, kept)
	start := directive{"Service", "ExecStart", formatStart(owner, hidden.hideInCommand(command))}
	return slices.Concat(ties, checks, kept, []directive{start})
}
