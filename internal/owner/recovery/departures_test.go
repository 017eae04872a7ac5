package recovery

import (
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/leaving"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/standby/standbytest"
	"suffrage/internal/owner/install"
	"suffrage/mesh-tests/apart"
)

// Every command that takes a guard or a setting away meets every kind of host here. departures_host_test.go builds those
// hosts, and departures_judge_test.go says what K3s does on them afterwards.

// A departureCommand does what the owner does who confirms every question. It returns all that it has printed.
type departureCommand func(*departingHost) (printed string, err error)

var departureCommands = map[string]departureCommand{
	"leave":          (*departingHost).leave,
	"standby remove": (*departingHost).removeStandby,
	"apt-get remove": (*departingHost).removePackage,
	"join --aside":   (*departingHost).joinAside,
}

func (h *departingHost) leave() (string, error) {
	a := &install.LeaveAction{Config: settings.DefaultPath}
	p, commit, err := a.Prepare(h.T.Context(), nil, nil)
	if err != nil {
		return "", err
	}
	h.typed += p.Phrase + "\n"
	done, err := commit()
	return p.Report + strings.Join(done.Did, "\n"), err
}

func (h *departingHost) removeStandby() (string, error) {
	done, err := install.RemoveStandby(h.T.Context(), settings.DefaultPath, false)
	return strings.Join(done.Did, "\n"), err
}

// removePackage follows deploy/package/before-remove.sh.
func (h *departingHost) removePackage() (string, error) {
	if !h.Has("/etc/systemd/system/suffrage-agent.service.d/suffrage.conf") {
		h.lacksProgram = true
		return "", nil
	}
	if _, err := install.ReleaseK3s(h.T.Context(), settings.DefaultPath, true); err != nil {
		return "", err
	}
	done, err := install.ReleaseK3s(h.T.Context(), settings.DefaultPath, false)
	if err != nil {
		h.T.Errorf("the package's removal fails after it has stopped the services: %v", err)
	}
	h.lacksProgram = true
	return strings.Join(done.Did, "\n"), nil
}

// joinAside ends when K3s is started. The join that follows takes nothing away.
func (h *departingHost) joinAside() (string, error) {
	a := &Rejoin{Options: install.Options{Config: settings.DefaultPath}, Authority: h.others.authority, Code: h.others.code}
	p, steps, err := a.plan(h.T.Context(), &Rejoined{})
	if err != nil {
		return "", err
	}
	h.typed += p.Phrase + "\n"

	for _, step := range steps.Steps {
		switch step.Name {
		case "aside":
			err = step.Do(h.T.Context())
		case "k3s":
			h.Must(h.Units.Enable(h.T.Context(), standbytest.ServerUnit, true))
			h.Units.Waiting[standbytest.ServerUnit] = true
		}
		if err != nil {
			h.T.Errorf("join --aside fails half way: %v", err)
		}
	}
	return p.Report, nil
}

// run types a command, and judges what K3s does then. It returns false if the host is as it was.
func (h *departingHost) run(name string) (hasChanged bool) {
	if h.lacksProgram && name != "apt-get remove" { // the owner installs the package again, whose script may refuse
		h.lacksProgram = false
		h.prepare() //nolint:errcheck // the host is judged in either case
	}
	before := h.save()
	printed, err := departureCommands[name](h)
	h.history = append(h.history, name)
	h.printed += printed + "\n"
	hasChanged = !before.hasSameFiles(h.save())

	switch {
	case err != nil && hasChanged:
		h.fail("it has changed the host, and fails: %v", err)
	case err != nil:
		h.checkWayOut(name, err)
	case hasChanged:
		h.judge(printed)
	}
	return hasChanged
}

// checkWayOut wants a refusal to name a next step. leave is the last one, and works in every state.
func (h *departingHost) checkWayOut(name string, refusal error) {
	hasLeft := !h.Has(manifest.Dir + "/manifest.json")
	if hasLeft && name != "join --aside" { // nothing is left to take away
		return
	}
	namesStep := strings.Contains(refusal.Error(), "→") || errors.Is(refusal, leaving.ErrMember)
	if name == "leave" || !namesStep {
		h.fail("there is no way out: %v", refusal)
	}

	const additions = k3sDropIns + "/suffrage-added"
	advisesDeletion := func(err error) bool { return err != nil && strings.Contains(err.Error(), "rm -rf "+additions) }
	if advisesDeletion(refusal) && h.state == stateUnmounted {
		defer h.restore(h.save())
		h.Must(os.RemoveAll(additions))
		if !strings.Contains(refusal.Error(), "systemctl stop k3s") {
			h.retryStart()
		}
		if _, again := departureCommands[name](h); advisesDeletion(again) {
			h.fail("its advice leads to the same refusal: %v", again)
		}
	}
}

func TestNoDepartureStartsAClusterOrLosesASetting(t *testing.T) {
	if apart.RanInSandbox(t) {
		return
	}
	others := startOtherHosts(t)
	names := slices.Sorted(maps.Keys(departureCommands))

	cells := 0
	for _, c := range listHostCases() {
		t.Run(c.String(), func(t *testing.T) {
			h := newDepartingHost(t, others, c)
			start := h.save()
			for _, first := range names {
				h.restore(start)
				if cells++; !h.run(first) {
					continue // a second command would be a first one
				}
				afterFirst := h.save()
				for _, second := range names {
					h.restore(afterFirst)
					h.run(second)
					cells++
				}
			}
		})
	}
	t.Logf("%d cells", cells)
}

// The hosts of the cells must be able to fail. Here their guards go without any command.
func TestJudgeSeesWhatTheGuardsHoldOff(t *testing.T) {
	if apart.RanInSandbox(t) {
		return
	}
	others := startOtherHosts(t)
	for c, want := range map[hostCase]k3sDeed{
		{kind: firstServer, state: stateMember}:   runsDatastore,
		{kind: promoted, state: stateReplaced}:    runsDatastore,
		{kind: firstServer, state: stateMissing}:  foundsCluster,
		{kind: secondServer, state: stateMissing}: joinsCluster,
		{kind: formerServer, state: stateMember}:  staysOff,
	} {
		t.Run(c.String(), func(t *testing.T) {
			h := newDepartingHost(t, others, c)
			h.Must(os.RemoveAll("/etc/systemd/system/k3s.service.d"))
			if got := h.startServer(); got != want {
				t.Errorf("K3s %s, want: it %s", got, want)
			}
		})
	}
}
