package standby

import (
	"context"
	"fmt"

	"suffrage/internal/base/advice"
	"suffrage/internal/k3s/k3sconfig"
)

// CheckK3sRemarks says what K3s would ignore of its settings here. Only a flag with which it would not
// start is a fault. Check reports settings that cannot be read.
func (h Host) CheckK3sRemarks(ctx context.Context) (out []Check) {
	const name = "k3s"
	if h.K3s == nil || !h.usesSystemd() {
		return nil
	}
	u, err := h.ReadK3sUnit(ctx, h.ServerUnit())
	if err != nil {
		return nil
	}
	remarks, err := u.Remarks(h.K3s.ConfigDir)
	if err != nil {
		return nil
	}
	for _, o := range remarks.Ignored {
		out = append(out, warning(name, h.StripRoot(o.Found), h.StripRoot(o.Help)))
	}
	hasFlag := h.newFlagAsker(ctx)
	for _, f := range remarks.Unknown {
		switch has, err := hasFlag(f.Name); {
		case err != nil:
			out = append(out, warning(name, fmt.Sprintf("not checked: Suffrage does not know %s, and %v", h.StripRoot(f.Place), err),
				unknownKeyHelp(f.Name)))
		case has:
		case f.Fatal:
			out = append(out, wrong(name, u.Name+" would not start: K3s does not know "+h.StripRoot(f.Place), unknownKeyHelp(f.Name)))
		default:
			out = append(out, warning(name, "K3s ignores "+h.StripRoot(f.Place)+", because it has no such setting", unknownKeyHelp(f.Name)))
		}
	}
	return out
}

// unknownKeyHelp is the help for a key that may be misspelt.
func unknownKeyHelp(key string) string {
	if near := k3sconfig.NearestFlag(key); near != "" {
		return "if you meant " + near + ", correct it"
	}
	return fmt.Sprintf("look it up in: %s", advice.Sudo("k3s server --help"))
}

// newFlagAsker returns a function that asks the installed K3s whether it has a flag. After one failure
// it asks no more, because each may take seconds.
func (h Host) newFlagAsker(ctx context.Context) func(flag string) (bool, error) {
	var failed error
	var program string
	return func(flag string) (has bool, _ error) {
		if failed == nil && program == "" { // run nothing that is not K3s, or that others can change
			program, _, failed = h.readK3sRelease(ctx)
		}
		if failed != nil {
			return false, failed
		}
		if c, is := h.Systemd.(Container); is {
			has, failed = c.K3sHasFlag(ctx, flag)
		} else {
			has, failed = k3sconfig.HasFlag(ctx, h.underRoot(program), flag)
		}
		return has, failed
	}
}
