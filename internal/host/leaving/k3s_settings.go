package leaving

import (
	"context"
	"path"
	"slices"
	"strings"

	"suffrage/internal/base/text"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
)

// planAdditionsHandover plans to leave K3s only the additions that it needs in its present role.
func (h Host) planAdditionsHandover(d Departure) []manifest.Action {
	hasSpareCopy := h.exists(path.Join(h.K3s.DataDir, additions.SpareCopy))
	if !h.exists(h.AdditionsFolder()) && !hasSpareCopy {
		return nil
	}
	return []manifest.Action{h.GuestAction("remove "+h.AdditionsFolder(), func(k guest.K3s, ctx context.Context) error {
		l := h.chooseLeave(d)
		if l.JoinsAgain {
			l.Server = h.joinURL(ctx, d.Witness)
		}
		return k.Release(ctx, l)
	})}
}

func (h Host) chooseLeave(d Departure) guest.Leave {
	return guest.Leave{IsServer: h.staysServer(d), KeepsServer: h.keepsAddedSettings(d), JoinsAgain: d.MustStayOff()}
}

// planCarriedHandover leaves the carried settings to a server. Any other host loses them, because they have
// secrets, and K3s's agent does not start with them.
func (h Host) planCarriedHandover(ctx context.Context, d Departure) []manifest.Action {
	k := k3sconfig.Home{Config: h.underRoot(h.K3s.ConfigDir), DataDir: h.underRoot(h.K3s.DataDir)}
	paths := h.StripRoot(strings.Join(k.CarriedPaths(), " and "))
	switch {
	case paths == "":
		return nil
	case h.staysServer(d):
		return h.noteCarried(ctx, d, paths)
	}
	remove := func(context.Context) error { return k.RemoveCarried() }
	return []manifest.Action{{Description: "remove " + paths + ", and the carried manifests", Apply: remove}}
}

// planVariablesHandover lets a server go on reading the carried variables. Without them it would give K3s's agents another network.
func (h Host) planVariablesHandover(ctx context.Context, d Departure) []manifest.Action {
	file, dropIn := path.Join(h.K3s.ConfigDir, additions.CarriedVariables), standby.DropInPath(h.ServerUnitName(), guest.CarriedDropIn)
	isNeeded := h.staysServer(d) && (h.exists(file) || slices.ContainsFunc(h.planRelease(ctx, d).Carried, k3sconfig.IsSharedVariable))
	switch {
	case !isNeeded:
		return h.Files().PlanDelete(dropIn)
	case h.InContainer():
		return []manifest.Action{h.planWarning("Before K3s restarts, give its container the variables in %s.", file)}
	}
	return append(h.Files().PlanWrite(dropIn, guest.RenderCarriedDropIn(h.K3s.ConfigDir)),
		h.planWarning("K3s's server takes variables from %s. That file overrides its unit's own.", file))
}

// noteCarried names the keys of the carried settings, and no value.
func (h Host) noteCarried(ctx context.Context, d Departure, paths string) []manifest.Action {
	released := h.planRelease(ctx, d)
	shown, hidden := released.Carried, released.Hidden
	out := []manifest.Action{manifest.Note("leave " + paths + ", which came from the other servers")}

	shown = slices.DeleteFunc(shown, func(key string) bool { return key == "token-file" }) // a new token of the owner wins
	shown = slices.DeleteFunc(shown, k3sconfig.IsSharedVariable)
	if len(shown) > 0 {
		out = append(out, h.planWarning("K3s's server takes %s from %s. That file overrides %s.",
			strings.Join(shown, ", "), path.Join(h.K3s.ConfigDir, string(additions.Carried)), h.K3sConfigFile()))
	}
	if len(hidden) > 0 {
		out = append(out, h.planWarning("Your settings hide the other servers' values of %s. If you take those keys out, copy them from %s.",
			strings.Join(hidden, ", "), path.Join(h.K3s.ConfigDir, additions.HiddenFile)))
	}
	return out
}

// noteGoneServer is for a server that loses Suffrage's URL to join at. In a drop-in, that would prevent K3s's own reset.
func (h Host) noteGoneServer(ctx context.Context, d Departure) []manifest.Action {
	if !h.staysServer(d) || h.keepsAddedSettings(d) {
		return nil
	}
	gone := h.planRelease(ctx, d).GoneServer
	if gone.Text == "" {
		return nil
	}
	return []manifest.Action{h.planWarning("%s in %s is not a server of this cluster any more. "+
		"Name a present server there, or K3s cannot join again after a restore.", text.Line(gone.Text), gone.From)}
}

// planRelease is guest.K3s.PlanRelease. Settings that cannot be read have no keys, and stop the handover later.
func (h Host) planRelease(ctx context.Context, d Departure) (r guest.Released) {
	if k, err := h.Guest(ctx); err == nil {
		r, _ = k.PlanRelease(ctx, h.chooseLeave(d))
	}
	return r
}
