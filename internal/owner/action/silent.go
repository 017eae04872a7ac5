package action

import (
	"context"
	"fmt"
	"time"

	"suffrage/internal/base/config"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
)

// checkSilenceLimit refuses a time after which no silent voter may be replaced.
func (a SetMode) checkSilenceLimit(d distro.Distro) error {
	switch after := a.ReplaceSilentAfter; {
	case after == nil || *after == 0:
	case !d.MovesVotes:
		return config.Invalid(fmt.Errorf("%s: leave --replace-silent-after out", distro.NoVotes))
	case *after < membership.MinSilence:
		return config.Invalid(fmt.Errorf("--replace-silent-after %s is too short, because a reboot may take that long: give at least %dm, or off",
			*after, membership.MinSilence/time.Minute))
	}
	return nil
}

// checkHostsForReplacement refuses a new order to replace a silent voter while a host may run a Suffrage that is too old for it.
func (a SetMode) checkHostsForReplacement(ctx context.Context, read StateFunc) error {
	if a.ReplaceSilentAfter == nil || *a.ReplaceSilentAfter == 0 {
		return nil
	}
	state, err := read(ctx)
	if err != nil {
		return err
	}
	if refusals := membership.CheckMayReplaceSilent(state.Inputs.View); len(refusals) > 0 {
		return Refuse(refusals, state.Inputs, "nothing was changed: Suffrage cannot replace a silent voter in this fleet yet")
	}
	return nil
}

// describeReplacementRisk says what the order to replace a silent voter allows, and what that may cost.
func describeReplacementRisk(p membership.Policy) string {
	left := fmt.Sprintf("Until then only %d hosts vote.", p.Target-1)
	if p.Target == 3 {
		left = "Until then only two hosts vote. If one of them fails meanwhile, etcd stops, and the old voter's return does not help."
	}
	return fmt.Sprintf("If a voter's etcd is silent for %s, Suffrage removes that voter without asking, even if its host only sleeps. "+
		"Then a standby gets the vote, also during a pause. %s The old host comes back as a standby, and its datastore is moved aside. "+
		"Pin a voter that must keep its vote.", text.EstimateInWords(p.ReplaceSilentAfter.Std()), left)
}
