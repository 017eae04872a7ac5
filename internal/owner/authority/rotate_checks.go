package authority

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// prepareRotation refuses during an operation, because Suffrage's etcd could not restart its voters then. With K3s
// the operation's controller would lose its token for some seconds. It also ends the maintenance that an interrupted
// run has left.
func prepareRotation(ctx context.Context, f *fleet.Client) error {
	own := f.Settings.Distro().OwnMember
	if own && !mayRunOperation(f.ViewEtcd(ctx)) {
		return nil // the owner may be restarting etcd by hand
	}
	switch open, err := f.OpenOperation(ctx); {
	case err != nil && own: // with K3s an interrupted run may have left no token
		return fmt.Errorf("cannot tell whether an operation is open: %w", err)
	case err == nil && open != nil:
		return errOperationOpen(open)
	case own:
		return action.FinishMaintenance(ctx, f, rotationActor())
	}
	return RenewPermissions(ctx, f.Settings, "")
}

// mayRunOperation reports whether etcd serves, so that an operation could go on. One failed read does not rule that out.
func mayRunOperation(v membership.View) bool {
	return v.Error == "" || v.QuorumState() == membership.QuorumServing
}

func errOperationOpen(open *membership.Operation) error {
	return advice.Errorf("operation %s is open: wait until it has ended: %s", open.ID, advice.Run("suffrage operations show %s", open.ID))
}

// checkUnattended says why a replacement of the CA would need the operator, once a host has left.
func checkUnattended(ctx context.Context, f *fleet.Client, v membership.View, leaving string) error {
	if silent := findSilentHosts(v, leaving); silent != nil {
		return silent
	}
	if f.Settings.Distro().OwnMember && !canSpareVoter(v) {
		return errors.New("each voter must restart etcd, and that pauses it unless three voters answer")
	}
	if clients, err := clientNames(ctx, f); err != nil {
		return err
	} else if clients != "" {
		return fmt.Errorf("these clients would need a new ca.crt at once: %s", clients)
	}
	return nil
}

// clientNames lists the clients that have not expired. They have their own copies of ca.crt.
func clientNames(ctx context.Context, f *fleet.Client) (string, error) {
	if f.Settings.Distro().Embedded {
		return "", nil
	}
	list, err := action.ListClients(ctx, f)
	var names []string
	for _, c := range list.Clients {
		if time.Now().Before(c.NotAfter) {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, ", "), err
}

// silentHostsError means that the CA cannot be replaced, because every host has to learn the new one.
type silentHostsError struct {
	hosts []string
	// help says how to retire them.
	help string
}

func (e *silentHostsError) Error() string { return "no answer from " + strings.Join(e.hosts, ", ") }

// findSilentHosts returns the hosts whose agents do not answer, or nil. The host that leaves the fleet does not count.
func findSilentHosts(v membership.View, leaving string) *silentHostsError {
	e := &silentHostsError{help: "  → Switch them on, or retire each one that is gone for good:\n"}
	for _, h := range v.Hosts {
		if h.Reachable || h.Name == leaving {
			continue
		}
		retire := advice.Sudo("suffrage host remove %s --keep-ca", h.Name)
		if slices.ContainsFunc(v.Members, func(m membership.Member) bool { return m.Host == h.Name }) {
			retire = advice.Sudo("suffrage host replace %s", h.Name)
		}
		e.hosts, e.help = append(e.hosts, h.Name), e.help+fmt.Sprintf("      %s\n", retire)
	}
	if len(e.hosts) == 0 {
		return nil
	}
	return e
}

// WarnOfSilentHosts returns the lines of a preview about the hosts that block a new CA, or "".
func WarnOfSilentHosts(v membership.View, leaving string) string {
	silent := findSilentHosts(v, leaving)
	if silent == nil {
		return ""
	}
	return view.Wrap("warning: the CA can be replaced only while all hosts answer, and there is "+silent.Error()+".", "") + "\n" + silent.help
}
