package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	systemdunit "github.com/coreos/go-systemd/v22/unit"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/twinunit"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// isTwinInUse reports whether K3s's present role is that of the twin.
func (h Host) isTwinInUse() bool {
	twin := h.findTwinPair().Twin
	return twin != "" && twin == h.presentUnit() && h.ReadTwin(twin) != ""
}

// FindTwinDifference returns the problem of a twin in which K3s would not run as in the owner's unit, or nil. The same goes
// for a unit that has replaced the twin. It keeps a host from the twin's role. On a host that has this role it is only a warning.
func (h Host) FindTwinDifference(ctx context.Context) (problem *fitness.K3sProblem, err error) {
	p := h.findTwinPair()
	if p.Twin != "" && h.ReadTwin(p.Twin) != "" {
		if problem = h.findLateUnitFolder(ctx, p.Twin); problem == nil {
			problem, err = h.compareTwin(ctx, p)
		}
	} else if p = h.findReplacedPair(); p.Twin != "" {
		problem, err = h.compareReplacement(ctx, p)
	}
	if problem == nil {
		return nil, err
	}

	problem.Code = distro.UnitCondition
	if p.Twin == h.presentUnit() {
		problem.Code = distro.UnitDiffers
	}
	return problem, nil
}

// checkTwin reports a twin that cannot be made, or that differs.
func (h Host) checkTwin(ctx context.Context) []Check {
	const name = "k3s"
	if err := h.CheckTwin(ctx); errors.Is(err, fs.ErrPermission) {
		return []Check{unknown(name, err)}
	} else if err != nil {
		return []Check{wrong(name, h.StripRoot(err.Error()), fmt.Sprintf("correct that, then run: %s", prepareCommand))}
	}

	switch problem, err := h.FindTwinDifference(ctx); {
	case err != nil:
		return []Check{unknown(name, err)}
	case problem == nil:
		return nil
	case problem.Code == distro.UnitDiffers:
		return []Check{warning(name, problem.Text, problem.Next)}
	default:
		return []Check{wrong(name, problem.Text, problem.Next)}
	}
}

// compareTwin asks systemd for both units, and returns their differences as a problem without a code.
func (h Host) compareTwin(ctx context.Context, p twinunit.Pair) (*fitness.K3sProblem, error) {
	ours, err := h.Systemd.File(ctx, host.Systemd{Name: p.Twin, AllProperties: true})
	if err != nil || ours.Loaded != "loaded" { // checkUnit names that
		return nil, err
	}
	owner, command, err := h.readOwnersUnit(ctx, p)
	if owner.Loaded == "" || errors.Is(err, fs.ErrPermission) {
		return nil, err
	}
	if err != nil {
		return &fitness.K3sProblem{Text: fmt.Sprintf("%s on %s cannot follow %s", p.Twin, h.Entry.Name, p.Owner),
			Next: h.StripRoot(err.Error())}, nil
	}
	hidden, err := manifest.ReadSmallFile(h.underRoot(TwinSecretsPath(p.Twin)))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	differences := twinunit.Compare(twinunit.Facts{Pair: p, Owners: owner.Properties, Ours: ours.Properties,
		Command: command, Hidden: string(hidden)})
	if len(differences) == 0 {
		return nil, nil
	}
	var names []string
	for _, d := range differences {
		names = append(names, d.String())
	}
	next := h.adviseOnDifference(ctx, p, ours, differences[0])
	if loop := p.FindLoop(owner.Properties); loop != "" {
		next = advice.Textf("%s and %s start each other; replace Requires=, Wants= or BindsTo= for K3s in %s by PartOf= with both "+
			"of K3s's units; then %s", p.Owner, loop, loop, advice.Sudo("systemctl daemon-reload").On(h.Entry.Name))
	}
	return &fitness.K3sProblem{Next: next.String(),
		Text: fmt.Sprintf("%s on %s differs from %s in %.200s", p.Twin, h.Entry.Name, p.Owner, text.Line(strings.Join(names, ", ")))}, nil
}

// adviseOnDifference returns the step that ends a difference.
func (h Host) adviseOnDifference(ctx context.Context, p twinunit.Pair, ours host.UnitFile, d twinunit.Difference) advice.Text {
	name := h.Entry.Name
	reload := advice.Sudo("systemctl daemon-reload").On(name)
	wanted, err := h.RenderTwin(ctx)
	dropIn := slices.IndexFunc(ours.DropIns, func(file string) bool { return !isOurDropIn(file) && strings.Contains(file, "/"+p.Twin+".d/") })
	switch {
	case err == nil && h.keepsTwin(ctx, wanted):
		return advice.Textf("that unit was edited, so it does not follow; move your edit to %s or %s; then %s, and %s", p.Owner,
			h.K3sConfigFile(), advice.Sudo("mv %s %s.edited", wanted.Path, wanted.Path).On(name), prepareCommand)
	case err == nil && h.wasRejected(wanted):
		return advice.Textf("systemd cannot load a line of %s into that unit; correct what this names: %s; then %s", p.Owner,
			advice.Sudo("systemd-analyze verify %s", p.Owner).On(name), reload)
	case ours.Stale, err == nil && h.ReadTwin(p.Twin) != wanted.Content:
		return advice.From(prepareCommand.On(name))
	case slices.Contains([]string{"RequiredBy", "RequisiteOf", "BoundBy"}, d.Property): // the fence fails the start of one of them
		return advice.Textf("replace %s= in %s by Wants= and After=, each with both of K3s's units; then %s", d.OthersDirective(),
			d.Names[0], reload)
	case d.OthersDirective() != "":
		return advice.Textf("let %s= in %s name both of K3s's units, or neither; then %s", d.OthersDirective(), d.Names[0], reload)
	case dropIn >= 0:
		return advice.Textf("move the lines of %s to a drop-in of %s, or K3s's flags to %s; then %s", ours.DropIns[dropIn], p.Owner,
			h.K3sConfigFile(), reload)
	}
	return advice.Textf("give both units the same, or take it out of both; then %s", reload)
}

// findUnitFolderMount returns the mount point of LocalUnitDir, unless that is / or /usr. systemd reads the units before it
// mounts any other filesystem.
func (h Host) findUnitFolderMount() (point string) {
	table, _ := os.ReadFile(h.underRoot("/proc/self/mountinfo")) // systemd does not run without it
	dir := h.resolveLinks(LocalUnitDir) + "/"
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line)
		if len(fields) < 5 {
			continue
		}
		if at := strings.ReplaceAll(fields[4], `\040`, " "); strings.HasPrefix(dir, at+"/") && len(at) > len(point) {
			point = at
		}
	}
	if point == "/usr" {
		return ""
	}
	return point
}

// wasMountedEarly reports whether a filesystem was there before systemd started its first units, as an initrd's is.
func (h Host) wasMountedEarly(ctx context.Context, point string) bool {
	since := func(unit string) (uint64, error) {
		f, err := h.Systemd.File(ctx, host.Systemd{Name: unit, AllProperties: true})
		at, parseErr := strconv.ParseUint(strings.Join(f.Properties["ActiveEnterTimestampMonotonic"], ""), 10, 64)
		return at, cmp.Or(err, parseErr)
	}
	mounted, mountErr := since(systemdunit.UnitNamePathEscape(point) + ".mount")
	begun, err := since("systemd-journald.socket") // the mounts that systemd makes come after it
	return mountErr == nil && err == nil && mounted <= begun
}

// findLateUnitFolder names a twin that no boot finds.
func (h Host) findLateUnitFolder(ctx context.Context, twin string) *fitness.K3sProblem {
	point, name := h.findUnitFolderMount(), h.Entry.Name
	if point == "" || h.wasMountedEarly(ctx, point) {
		return nil
	}
	return &fitness.K3sProblem{
		Text: fmt.Sprintf("%s would not start at a boot of %s, because systemd reads its units before %s is mounted", twin, name, point),
		Next: "on " + name + ", put " + LocalUnitDir + " on the root filesystem; or let the initrd mount " + point +
			" (x-initrd.mount in /etc/fstab), and reboot"}
}
