// Package guest keeps Suffrage's additions to K3s's settings in step with the owner's settings and with the fleet.
//
// It finds out the facts that package additions decides by: the role, which token opens the datastore, and which
// servers answer. Prepare, each start of K3s and Suffrage's agent call it. Its failure never stops K3s, which then
// starts with the previous additions.
package guest

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"suffrage/fitness"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3scarry"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// K3s is the K3s of this host.
type K3s struct {
	// Name is the host's, and Data is Suffrage's data directory.
	Name, Data string
	Paths      distro.Paths
	// Server and Agent are K3s's two units. Agent has no name if there is none.
	Server, Agent k3sconfig.Unit
	// Twin names the unit that Suffrage makes from the other one, if there is one.
	Twin string
	// Address is this host's in the host list, and Others are those of the other hosts.
	Address netip.Addr
	Others  []netip.Addr
	// FleetCA returns the CA certificates of the fleet's cluster, or nil if they are unknown. It may be nil.
	FleetCA func() []byte
}

// Facts are what the caller can find out. The zero Facts need neither the network nor the datastore.
type Facts struct {
	// Voters are the addresses of the other voters, or nil if they are unknown.
	Voters []string
	// Records are those of the running etcd.
	Records bootstrap.Records
	// IsStopped says that etcd does not run, so its database may be opened.
	IsStopped bool
	// FetchCA returns the CA certificates that the K3s server at a URL offers.
	FetchCA func(ctx context.Context, server string) ([]byte, error)
	// CheckAPI returns nil if that server runs an API server. Only the search for a stranded agent needs it.
	CheckAPI func(ctx context.Context, server string) error
	// FetchSettings returns the cluster-wide settings of the Voters, or nil unless all of them answer. It is called only
	// while a newer value of the owner hides a carried one.
	FetchSettings func(ctx context.Context) []k3scarry.Source
}

// Update writes the additions for K3s's next start, and returns the problems of that start. It may return a problem
// together with an error.
func (k K3s) Update(ctx context.Context, f Facts) ([]fitness.K3sProblem, error) {
	if k.isServer() {
		if err := k.RestoreLostFiles(); err != nil {
			return []fitness.K3sProblem{k.explainLostFiles()}, err
		}
	}

	var inputs *additions.Inputs
	r, err := k.Server.UpdateAdditions(ctx, k.Paths.ConfigDir, func(in *additions.Inputs) error {
		inputs, in.Role = in, k.Role()
		return k.complete(ctx, in, f)
	})
	if err != nil {
		return nil, err
	}

	// An order may have changed the role meanwhile.
	return k.explainProblems(ctx, *inputs, r, f), k.updateSpareCopy(k.Role())
}

// isServer reports whether K3s's next start is that of a server.
func (k K3s) isServer() bool {
	role := k.Role()
	return role == additions.Voter || role == additions.Joining
}

// compute returns what Suffrage would add in a role, and changes nothing.
func (k K3s) compute(ctx context.Context, role additions.Role, f Facts) (additions.Inputs, additions.Result, error) {
	in, err := k.Server.ReadAdditions(k.Paths.ConfigDir)
	if in.Role = role; err == nil {
		err = k.complete(ctx, &in, f)
	}
	if err != nil {
		return in, additions.Result{}, err
	}
	return in, additions.Compute(in), nil
}

// complete adds the facts that the role needs.
func (k K3s) complete(ctx context.Context, in *additions.Inputs, f Facts) error {
	if in.Role == additions.Undecided {
		return nil
	}
	port := k.findPort(*in)
	if in.Role == additions.Agent && k.Agent.Name != "" {
		source, err := k.findAgentSource()
		if err != nil {
			return err
		}
		if source.has("server") {
			in.Owner["server"] = source.own["server"]
		}
	}
	in.Fleet = additions.Fleet{Voters: f.Voters, Port: port}
	if f.FetchSettings != nil {
		fetch := sync.OnceValue(func() []k3scarry.Source { return f.FetchSettings(ctx) })
		in.DataDir = k.Paths.DataDir
		in.Fleet.AllVotersHave = func(key, digest string) bool { return allHave(fetch(), key, digest) }
	}
	if f.FetchCA != nil {
		if k.probeServers(ctx, in, f); ctx.Err() != nil { // every server would count as silent
			return ctx.Err()
		}
	}
	in.Tokens = k.readTokens(ctx, *in, f)
	return nil
}

// allHave reports whether all voters have a setting with this digest, and at least one. An etcd-only server needs few
// settings, so it does not count for one that it lacks.
func allHave(voters []k3scarry.Source, key, digest string) bool {
	anyHas := false
	for _, v := range voters {
		theirs := v.Settings.Digests[key]
		if theirs == "" && v.MayLack {
			continue
		}
		if theirs != digest {
			return false
		}
		anyHas = true
	}
	return anyHas
}

// Role returns what K3s does at its next start. While an order changes that, it is undecided.
func (k K3s) Role() additions.Role {
	s, err := k.readStanding()
	datastore := k.Paths.Datastore()
	switch {
	case err != nil, s.Fence != "" && s.Role == host.Voter, s.Fence != "" && s.Role == "" && !s.Prepared && s.Datastore:
		return additions.Undecided
	case s.Fence != "":
		return additions.Agent
	case datafence.IsUsableByK3s(k.path(datastore)):
		return additions.Voter
	}
	return additions.Joining
}

func (k K3s) readStanding() (host.Standing, error) {
	return host.StandingOf(k.path(k.Data), k.path(k.Paths.Datastore()), func(string) (_, _ string) { return "", "" })
}

// path returns a path of the host below the directory that stands for its /.
func (k K3s) path(parts ...string) string {
	return filepath.Join("/", k.Server.Root, filepath.Join(parts...))
}

func (k K3s) exists(parts ...string) bool { return durable.Exists(k.path(parts...)) }

// ownTokenFile is where K3s's server keeps its own copy of the token.
func (k K3s) ownTokenFile() string { return filepath.Join(k.Paths.DataDir, "server", "token") }

// readTokens returns nil if a token file is hidden from this process, as a home folder is from the agent.
func (k K3s) readTokens(ctx context.Context, in additions.Inputs, f Facts) *additions.Tokens {
	t := &additions.Tokens{OwnFile: k.ownTokenFile()}
	t.Owner.Password = k3sconfig.Password(in.Owner.Last("token").Text)
	_, present := in.Present.Find("token-file")
	files := map[*additions.Token]string{&t.Owner: in.Owner.Last("token-file").Text, &t.Present: present, &t.Own: t.OwnFile}
	for token, file := range files {
		if file == "" {
			continue
		}
		text, err := os.ReadFile(k.path(file))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil
		}
		token.Password = k3sconfig.Password(strings.TrimSpace(string(text)))
	}
	if in.Role != additions.Voter {
		return t
	}
	// A large database takes seconds to read, so a start does that only if there is a choice.
	isOther := func(o additions.Token) bool { return cmp.Or(o.Password, t.Own.Password) != t.Own.Password }
	if f.IsStopped && slices.ContainsFunc([]additions.Token{t.Owner, t.Present}, isOther) {
		// With a timeout, a slow host would never get its new token. K3s reports a damaged database.
		f.Records, _ = bootstrap.Read(context.WithoutCancel(ctx), k.path(k.Paths.Datastore(), "member", "snap", "db"))
	}
	t.Tried = len(f.Records) > 0
	t.MayBeBehind = t.Tried && f.IsStopped
	for token := range files {
		token.Opens = token.Password != "" && f.Records.OpensWith(token.Password)
	}
	return t
}
