package hostcheck

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/host/standby"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// ownCondition matches what Suffrage puts into K3s's units: the fences of a swap and of a move, and the tests for
// K3s's program, its installation and the twin's marker.
var ownCondition = regexp.MustCompile(`/fence\.json$|/suffrage-move\.fence$|/suffrage-role"|^ExecCondition=(\S*/)?test -x \S+$` +
	`|^ConditionPathExists=\|\S+(\.service|/k3s-killall\.sh)$`)

// UnitConditions finds the owner's conditions that could keep K3s from starting in its other role.
type UnitConditions struct{ Host standby.Host }

// Problems names each condition that only one of K3s's two units has. Playbooks choose the role in that way. A condition
// that both have is about something else, such as a mount. No condition is run, because it may be any program.
func (c UnitConditions) Problems(ctx context.Context) (problems []fitness.K3sProblem, err error) {
	h := c.Host
	if h.K3s == nil || h.K3s.AgentUnit == "" || !host.SystemdUnit.MatchString(h.Unit) {
		return nil, nil
	}
	if h.TwinUnit() != "" { // Host.FindTwinDifference compares all of it
		return nil, nil
	}
	units := [2]host.Systemd{{Name: h.Unit, Data: h.Data}, {Name: h.K3s.AgentUnit, Data: h.Data, Behind: true}}
	var files [2]host.UnitFile
	for i, u := range units {
		if files[i], err = h.Systemd.File(ctx, u); err != nil || files[i].Loaded != "loaded" {
			return nil, err
		}
	}
	for i, u := range units {
		for _, line := range files[i].Conditions {
			if ownCondition.MatchString(line) || slices.Contains(files[1-i].Conditions, line) {
				continue
			}
			next := advice.Textf("take that line out of the unit and your playbook (docs/3-activate/neighbours.md#conditions); then %s",
				advice.Sudo("systemctl daemon-reload").On(h.Entry.Name))
			problems = append(problems, fitness.K3sProblem{Code: distro.UnitCondition, Next: next.String(),
				Text: fmt.Sprintf("%s on %s may not start in a swap, because it has %.200s", u.Name, h.Entry.Name, text.Line(line))})
		}
	}
	return problems, nil
}

// Checks returns the problems as failed checks.
func (c UnitConditions) Checks(ctx context.Context) (checks []standby.Check) {
	problems, _ := c.Problems(ctx) // the host's other checks report a unit that cannot be read
	for _, p := range problems {
		checks = append(checks, standby.Check{Name: "k3s", State: standby.Wrong, Found: p.Text, Help: p.Next})
	}
	return checks
}
