package recovery

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/text"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/show/view"
)

// releaseTimeout bounds the work on the Nodes of the lost hosts.
const releaseTimeout = 2 * time.Minute

// lostNames says how far the restore has freed the names of the lost hosts for new machines.
type lostNames struct {
	// silent are the Nodes of other hosts that have not reported since the restore.
	silent []string
	// hasWelcomed is true once the Node passwords of this host and the dead voters are deleted.
	hasWelcomed bool
	// hasNoAddresses and hasNoPasswords are about the silent Nodes.
	hasNoAddresses, hasNoPasswords bool
}

// welcomeNewMachine lets this host take the name of a lost one, and deletes the passwords of the hosts that the owner has
// called dead. Those may stay, because a webhook for Secrets can have lost its pods with those hosts.
func (r *restorer) welcomeNewMachine(ctx context.Context, admin *rest.Config) error {
	if r.names.hasWelcomed {
		return nil
	}
	if _, self, isListed := r.s.ListEntry(); isListed {
		err := apiserver.CorrectNodeIP(ctx, admin, r.state.Host, self.Address, func(a netip.Addr) bool { return !r.hasAddress(a) })
		if err != nil {
			return err
		}
	}
	r.names.hasWelcomed = deletePasswords(ctx, admin, append([]string{r.state.Host}, r.state.Gone...)) == nil
	return nil
}

// releaseLostNames lets new machines take the names of all lost hosts, at any address. It runs once K3s has been up for a
// while, so the surviving hosts have reported. A failure does not stop the restore, whose result says what is left to do.
func (r *restorer) releaseLostNames(ctx context.Context) {
	admin, err := localk3s.AdminConfig(r.s.K3s)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()

	for range 3 { // Kubernetes marks these Nodes as unreachable at about this time, so a write can meet a conflict
		silent, err := apiserver.ListSilentNodes(ctx, admin, r.state.Revision)
		if err == nil {
			r.names.silent = slices.DeleteFunc(silent, func(name string) bool { return name == r.state.Host })
			err = r.forgetAddresses(ctx, admin)
		}
		if r.names.hasNoAddresses = err == nil; err == nil || !poll.Sleep(ctx, time.Second) {
			break
		}
	}
	r.names.hasNoPasswords = deletePasswords(ctx, admin, r.names.silent) == nil
}

// forgetAddresses leaves the Nodes alone without K3s's cloud controller, because nobody would remove their taints. Their
// annotations cannot tell: older releases, such as 1.33.5, keep them when that controller is switched off.
func (r *restorer) forgetAddresses(ctx context.Context, admin *rest.Config) error {
	u, unitErr := r.finder.Unit(ctx, r.k3sUnit())
	given, readErr := u.Settings(r.s.K3s.ConfigDir)
	isOff, flagErr := given.On("disable-cloud-controller")
	if err := errors.Join(unitErr, readErr, flagErr); err != nil || isOff {
		return err
	}
	return apiserver.ForgetNodeAddresses(ctx, admin, r.names.silent)
}

func deletePasswords(ctx context.Context, admin *rest.Config, nodes []string) error {
	var secrets []map[string]any
	for _, name := range passwordSecrets(nodes) {
		metadata := map[string]any{"namespace": "kube-system", "name": name}
		secrets = append(secrets, map[string]any{"apiVersion": "v1", "kind": "Secret", "metadata": metadata})
	}
	return apiserver.Delete(ctx, admin, secrets)
}

// passwordSecrets returns the names of the Secrets in which K3s keeps the passwords of these Nodes.
func passwordSecrets(nodes []string) (secrets []string) {
	for _, name := range nodes {
		if text.IsHostName(name) {
			secrets = append(secrets, name+".node-password.k3s")
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(secrets)))
}

// describeKeptNames tells the owner what the restore has left of the lost hosts, or returns "".
func (r *restorer) describeKeptNames() (left string) {
	if r.k3sUnit() == "" {
		return ""
	}
	say := func(what string, command advice.Command) {
		left += fmt.Sprintf("\n%s\n  %s\n", view.Wrap(what, ""), command)
	}
	if !r.names.hasNoAddresses {
		say("The Nodes of the lost hosts may still have their old addresses, so K3s exits on a new machine with such a name. "+
			"Before you install K3s there, run this with its name:", advice.Sudo("k3s kubectl delete node HOST"))
	}
	if !r.names.hasWelcomed || !r.names.hasNoPasswords {
		secrets := passwordSecrets(slices.Concat([]string{r.state.Host}, r.state.Gone, r.names.silent))
		say("The restore could not delete the old Node passwords, so K3s may refuse a reinstalled host. When K3s and your webhooks work, run:",
			advice.Sudo("k3s kubectl -n kube-system delete secret --ignore-not-found %s", secrets))
	}
	return left
}
