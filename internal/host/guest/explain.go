package guest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/rules/distro"
)

// configFile returns the path of the owner's config.yaml.
func (k K3s) configFile() string { return strings.TrimSuffix(k.Paths.ConfigDir, ".d") }

// List returns a sentence for each addition, by the unit that gets it, and the problems of K3s's next start. It changes
// nothing. It leaves out carried values, which may be secret.
func (k K3s) List(ctx context.Context, f Facts) (map[string][]string, []fitness.K3sProblem, error) {
	in, r, err := k.compute(ctx, k.Role(), f)
	if err != nil {
		return nil, nil, err
	}
	problems := k.explainProblems(ctx, in, r, f)
	lines := map[string][]string{}
	for _, a := range r.Additions {
		lines[k.Server.Name] = append(lines[k.Server.Name], describe(a, in.Owner, filepath.Join(k.Paths.ConfigDir, string(a.Place))))
	}
	if k.Agent.Name == "" {
		return lines, problems, nil
	}
	lines[k.Agent.Name] = []string{"it reads a copy of your settings in " + k.agentFile() + ": the K3s agent rejects a server's keys"}
	owner, ours, err := k.computeAgent(ctx)
	for _, a := range ours {
		lines[k.Agent.Name] = append(lines[k.Agent.Name], describe(a, owner, "that copy"))
	}
	return lines, problems, err
}

func describe(a additions.Addition, owner additions.Settings, file string) string {
	what := a.Flag
	switch {
	case len(a.Values) == 0:
		what = "an empty " + a.Flag
	case slices.Contains([]string{"server", "token-file", "node-ip", "cluster-init"}, a.Flag):
		what += "=" + a.Values[0]
	}
	if v := owner.Last(a.Flag); a.Place == additions.Carried && v.From != "" && !a.Appends {
		file += ", which overrides " + v.From
	}
	return text.Line(fmt.Sprintf("%s in %s: %s", what, file, a.Reason))
}

// explainProblems says what is wrong with K3s's next start, and what the owner does about it.
func (k K3s) explainProblems(ctx context.Context, in additions.Inputs, r additions.Result, f Facts) (out []fitness.K3sProblem) {
	server, token := in.Owner.Last("server"), in.Owner.Last("token")
	if file := in.Owner.Last("token-file"); file.Text != "" {
		token = additions.Value{From: file.Text}
	}
	token.From = cmp.Or(token.From, k.configFile())
	for _, problem := range r.Problems {
		var p fitness.K3sProblem
		switch problem {
		case additions.TokenWrong:
			p = fitness.K3sProblem{Code: distro.TokenWrong, FailsStart: true, Next: k.adviseChange("the cluster's present token", token),
				Text: "K3s on " + k.Name + " would not start again: its token does not open its datastore"}
		case additions.TokenIgnored:
			// A running etcd may still be behind the others.
			next := "if the cluster's token is being rotated to that one, keep it. Otherwise, " +
				k.adviseChange("the token from "+k.ownTokenFile(), token)
			p = fitness.K3sProblem{Code: distro.TokenIgnored, Next: next,
				Text: fmt.Sprintf("K3s on %s keeps its working token: the one in %s does not open its datastore", k.Name, token.From)}
			if in.Role == additions.Joining {
				p.Text = fmt.Sprintf("K3s on %s joins with its earlier token: the one in %s did not open its last datastore", k.Name, token.From)
				p.Next = "if the cluster has that token now, write it to " + k.ownTokenFile() + " on " + k.Name
			}
		case additions.TokenWaits:
			next := advice.Textf("if the token was rotated while %s was off, keep yours: K3s gets it once its datastore has caught up. "+
				"To check afterwards, run: %s", k.Name, advice.Sudo("suffrage status"))
			p = fitness.K3sProblem{Code: distro.TokenIgnored, Next: next.String(),
				Text: fmt.Sprintf("K3s on %s starts with its earlier token: the one in %s does not open its datastore yet",
					k.Name, token.From)}
		case additions.ServerIgnored:
			_, used := r.Additions.Find("server")
			p = fitness.K3sProblem{Code: distro.ServerIgnored, Next: k.adviseChange("the server "+used, server),
				Text: fmt.Sprintf("K3s on %s keeps its working server: %s names %.80q, which does not serve this cluster",
					k.Name, server.From, server.Text)}
		case additions.ServerGone:
			p = fitness.K3sProblem{Code: distro.ServerGone, FailsStart: true, Next: k.adviseChange("the server "+in.Fleet.Answering, server),
				Text: fmt.Sprintf("K3s on %s cannot join: %s names %.80q, where no server of this cluster answers",
					k.Name, server.From, server.Text)}
		}
		out = append(out, p)
	}
	if in.Role == additions.Agent && k.Agent.Name != "" && f.FetchCA != nil {
		out = append(out, k.checkAgentsCA(ctx, f)...)
	}
	return out
}

// explainLostFiles is for Suffrage's agent. Its sandbox keeps it from writing once K3s's directory of drop-ins was deleted.
func (k K3s) explainLostFiles() fitness.K3sProblem {
	next := advice.Textf("on %s, run: %s; then: %s", k.Name,
		advice.Sudo("suffrage standby prepare").There(), advice.Sudo("systemctl restart suffrage-agent").There())
	return fitness.K3sProblem{Code: distro.CarriedMissing, Next: next.String(),
		Text: fmt.Sprintf("%s on %s lacks the carried settings, and Suffrage cannot restore them", k.Paths.ConfigDir, k.Name)}
}

// adviseChange tells the owner to set a value where the present one is.
func (k K3s) adviseChange(what string, at additions.Value) string {
	next := advice.Textf("on %s, set %s in %s", k.Name, what, at.From)
	switch {
	case at.From != k.Server.Name && at.From != k.Agent.Name:
	case advice.InDocker():
		next = advice.Textf("on %s, set %s in the Compose file, and run: %s", k.Name, what, advice.Run("docker compose up -d").There())
	case at.From == k.Twin: // Prepare copies it from the agent's unit
		next = advice.Textf("on %s, set %s in %s, and run: %s", k.Name, what, k.Agent.Name, advice.Sudo("suffrage standby prepare").There())
	default:
		next = advice.Textf("%s, and run: %s", next, advice.Sudo("systemctl daemon-reload").There())
	}
	return next.String()
}

// checkAgentsCA names a K3s agent that still has the token from its time as a server, after the CA was rotated. Such a
// token has the hash of the old CA, and K3s refuses every server with another one.
func (k K3s) checkAgentsCA(ctx context.Context, f Facts) []fitness.K3sProblem {
	owner, ours, _ := k.computeAgent(ctx) // the caller has read the same files
	_, file := ours.Find("token-file")
	_, server := ours.Find("server")
	if file == "" {
		return nil
	}
	rest, isSecure := strings.CutPrefix(bootstrap.ReadToken(k.path(file)), "K10")
	hash, _, _ := strings.Cut(rest, "::")
	if !isSecure || hash == "" {
		return nil
	}
	ca, err := f.FetchCA(ctx, cmp.Or(server, owner.Last("server").Text))
	if err != nil || hasHash(ca, hash) {
		return nil
	}
	return []fitness.K3sProblem{{Code: distro.TokenWrong, FailsStart: true,
		Text: "the K3s agent on " + k.Name + " would not start again: its token is for the cluster's earlier CA",
		Next: k.adviseChange("the token from a server's "+k.ownTokenFile(), additions.Value{From: k.configFile()})}}
}

// hasHash reports whether a token's hash can be that of these certificates. K3s hashes a file with one certificate, and
// otherwise the root (hashCA in pkg/clientaccess).
func hasHash(ca []byte, hash string) bool {
	candidates := [][]byte{ca}
	for block, rest := pem.Decode(ca); block != nil; block, rest = pem.Decode(rest) {
		candidates = append(candidates, block.Bytes)
	}
	return slices.ContainsFunc(candidates, func(b []byte) bool { return fmt.Sprintf("%x", sha256.Sum256(b)) == hash })
}
