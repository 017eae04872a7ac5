package recovery

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"k8s.io/client-go/rest"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/text"
	"suffrage/internal/show/view"
)

// welcomeNewMachines lets new machines take the names of the lost hosts. This host may be such a machine, so its Node gets
// its address. The old Node passwords may stay, because a webhook for Secrets can have lost its pods with those hosts.
func (r *restorer) welcomeNewMachines(ctx context.Context, admin *rest.Config) error {
	if r.hasWelcomed {
		return nil
	}
	if _, self, isListed := r.s.ListEntry(); isListed {
		err := apiserver.CorrectNodeIP(ctx, admin, r.state.Host, self.Address, func(a netip.Addr) bool { return !r.hasAddress(a) })
		if err != nil {
			return err
		}
	}

	var passwords []map[string]any
	for _, name := range r.nodePasswords() {
		metadata := map[string]any{"namespace": "kube-system", "name": name}
		passwords = append(passwords, map[string]any{"apiVersion": "v1", "kind": "Secret", "metadata": metadata})
	}
	r.hasWelcomed = apiserver.Delete(ctx, admin, passwords) == nil
	return nil
}

// nodePasswords returns the names of the Secrets in which K3s keeps the passwords of the lost hosts.
func (r *restorer) nodePasswords() (secrets []string) {
	for _, name := range slices.Concat([]string{r.state.Host}, r.state.Gone) {
		if text.IsHostName(name) {
			secrets = append(secrets, name+".node-password.k3s")
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(secrets)))
}

// describeOldPasswords tells the owner how to delete the Node passwords that the restore has left, or returns "".
func (r *restorer) describeOldPasswords() string {
	if r.hasWelcomed || r.k3sUnit() == "" {
		return ""
	}
	return fmt.Sprintf("\n%s\n  %s\n",
		view.Wrap("The restore could not delete the old Node passwords, so K3s may refuse a reinstalled host. "+
			"When K3s and your webhooks work, run:", ""),
		advice.Sudo("k3s kubectl -n kube-system delete secret --ignore-not-found %s", r.nodePasswords()))
}
