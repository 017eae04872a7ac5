package guest

import (
	"context"
	"os"
	"slices"

	"suffrage/internal/k3s/additions"
)

// Leave says how K3s goes on without Suffrage.
type Leave struct {
	IsServer bool
	// KeepsServer leaves a server the URL at which Suffrage lets it join, if it has a token.
	KeepsServer bool
	// JoinsAgain also leaves it a token. Server is then the URL to join, if one is known.
	JoinsAgain bool
	Server     string
}

// Release moves the additions that K3s needs into its drop-ins. It removes Suffrage's folder and the spare copy.
// Afterwards K3s starts without JoinDropIn.
func (k K3s) Release(ctx context.Context, l Leave) error {
	if l.IsServer {
		if err := k.RestoreLostFiles(); err != nil {
			return err
		}

		_, err := k.Server.UpdateAdditions(ctx, k.Paths.ConfigDir, func(in *additions.Inputs) error { return k.completeLeave(ctx, in, l) })
		if err != nil {
			return err
		}
	}

	if err := k.removeSpareCopy(); err != nil {
		return err
	}
	return os.RemoveAll(k.path(k.Paths.ConfigDir, additions.Folder))
}

func (k K3s) completeLeave(ctx context.Context, in *additions.Inputs, l Leave) error {
	in.Role, in.DataDir = additions.Voter, k.Paths.DataDir
	in.Request = additions.Request{Leave: true, JoinsAgain: l.JoinsAgain, Server: l.Server}
	in.Present = in.Present.Filter(func(a additions.Addition) bool { return l.KeepsServer || a.Flag != "server" })
	return k.complete(ctx, in, Facts{})
}

// Released is what Release leaves a server.
type Released struct {
	// Added, Carried and Hidden are the keys in additions.DropIn, additions.Carried and additions.HiddenFile.
	Added, Carried, Hidden []string
	// TokenPlace is the drop-in that keeps Suffrage's token-file, or "".
	TokenPlace additions.Place
	// GoneServer is the owner's URL to join at, if that names no server of the cluster any more.
	GoneServer additions.Value
}

// PlanRelease changes nothing.
func (k K3s) PlanRelease(ctx context.Context, l Leave) (out Released, err error) {
	in, err := k.Server.ReadAdditions(k.Paths.ConfigDir)
	if err != nil {
		return out, err
	}

	owners := in.Owner.Last("server")
	_, ours := in.Present.Find("server")
	isOverridden := ours != "" && ours != owners.Text
	address := additions.HostOf(owners.Text)
	if isOverridden && !slices.Contains(in.Record.Voters, address) || slices.Contains(in.Record.Former, address) {
		out.GoneServer = owners
	}

	if err := k.completeLeave(ctx, &in, l); err != nil {
		return out, err
	}

	keys := func(l additions.List) (all []string) {
		for _, a := range l {
			all = append(all, a.Flag)
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	r := additions.Compute(in)
	out.Added, out.Carried, out.Hidden = keys(r.Additions.In(additions.DropIn)), keys(r.Additions.In(additions.Carried)), keys(r.Hidden)
	token, _ := r.Additions.Find("token-file")
	out.TokenPlace = token.Place
	return out, nil
}
