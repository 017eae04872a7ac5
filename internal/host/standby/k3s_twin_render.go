package standby

import (
	"context"
	"fmt"
	"path"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/twinunit"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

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
	if p.Twin == "" {
		return RenderedTwin{}, nil
	}
	owner, command, err := h.readOwnersUnit(ctx, p)
	if err != nil {
		return RenderedTwin{}, err
	}
	own, err := h.readDirectives(listOwnersFiles(p, owner))
	if err != nil {
		return RenderedTwin{}, err
	}
	added, err := h.readDirectives(h.ownersDropIns(p.Twin))
	if err != nil {
		return RenderedTwin{}, err
	}

	body, checks, secrets := p.Render(owner.Properties, owner.Environment, command, own, added)
	program := twinunit.ProgramOf(command)
	text := h.renderTwinDependencies(p.OwnerFile) + body + h.renderUninstallCheck(body, p.OwnerFile, program) +
		h.renderMarkerChecks(p.OwnerFile, program) + checks
	return RenderedTwin{ShippedFile{Unit: p.Twin, Path: twinPath(p.Twin), Content: h.addTwinHeader(p, text)}, secrets}, nil
}

// ownersUnit is the unit that the twin follows.
type ownersUnit struct {
	k3sconfig.Unit
	Fragment   string
	Properties host.Properties
}

// readOwnersUnit asks systemd for the owner's unit. It also returns its command line in the twin's role.
func (h Host) readOwnersUnit(ctx context.Context, p twinunit.Pair) (owner ownersUnit, command []string, err error) {
	f, err := h.Systemd.File(ctx, host.Systemd{Name: p.Owner, AllProperties: true})
	if err != nil { // half an answer says nothing about the unit
		return ownersUnit{}, nil, err
	}
	owner = ownersUnit{f.K3sUnit(p.Owner, h.Root), f.Fragment, f.Properties}
	if len(owner.Program) == 0 {
		return owner, nil, advice.Errorf("%s starts no K3s: %s", p.Owner, advice.Run("systemctl status %s", p.Owner))
	}
	role := k3sconfig.AgentRole
	if p.Twin == h.ServerUnitName() {
		role = k3sconfig.ServerRole
	}
	command, err = twinunit.CommandInRole(owner.Unit, role, h.K3sConfigFile())
	return owner, command, err
}

// listOwnersFiles returns the files of the owner's unit in systemd's order. It leaves out Suffrage's drop-ins, and those
// that systemd gives to the twin anyway.
func listOwnersFiles(p twinunit.Pair, owner ownersUnit) []string {
	files := []string{p.OwnerFile}
	if owner.Fragment != "" {
		files[0] = owner.Fragment
	}
	for _, file := range owner.DropIns {
		folder := path.Base(path.Dir(file))
		prefix, isForPrefix := strings.CutSuffix(folder, "-.service.d")
		isShared := folder == "service.d" || isForPrefix && strings.HasPrefix(p.Twin, prefix+"-")
		if !isShared && !isOurDropIn(file) {
			files = append(files, file)
		}
	}
	return files
}

// readDirectives returns the directives of some files of one unit.
func (h Host) readDirectives(files []string) ([]twinunit.Directive, error) {
	var texts []string
	for _, file := range files {
		if h.resolveLinks(h.StripRoot(file)) == "/dev/null" { // a masked drop-in
			continue
		}
		text, err := manifest.ReadSmallFile(h.underRoot(h.StripRoot(file)))
		if err != nil {
			return nil, fmt.Errorf("read K3s's unit: %w", err)
		}
		texts = append(texts, string(text))
	}
	return twinunit.Parse(texts...), nil
}

// TwinSecretsPath returns the file that has the secrets of the twin with this name. systemd takes it for no drop-in.
func TwinSecretsPath(twin string) string { return lastDropInPath(twin, "suffrage-secrets.env") }
