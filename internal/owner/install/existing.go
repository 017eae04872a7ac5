package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
)

const reinstalledPage = "docs/5-trouble/recovery.md#the-first-host-was-reinstalled"

// checkNewFleet refuses to found a fleet on a host that has files of an existing
// one. That fleet's clients would trust the new, empty etcd and write to it.
//
// Files of an interrupted init pass. It writes the host's key, the CA, the CA's
// host list and the host's certificates, in this order.
func (e *Installer) checkNewFleet() error {
	if dir := e.AuthorityDir; dir != "" {
		return fmt.Errorf("nothing was changed: %s has no roster.yaml to adopt\n%s", e.Settings.Host, view.Wrap(
			"--authority adopts a fleet that was set up by hand, and needs "+e.Settings.HostList().Roster+
				". To start a new fleet, leave the flag out. If you reinstalled this host, see "+reinstalledPage, "  "))
	}
	key, err := identity.LoadKey(e.Settings.KeyFile())
	if e.DryRun && errors.Is(err, fs.ErrPermission) {
		return nil // only root can check this
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	resumes := false
	for _, dir := range authority.Dirs(e.Settings) {
		list, err := admission.ListIn(dir).LoadList()
		switch {
		case errors.Is(err, fs.ErrPermission) && e.DryRun:
		case errors.Is(err, fs.ErrNotExist):
			if (key == nil || dir != e.Settings.AuthorityDir()) && (durable.Exists(dir, "ca.crt") || durable.Exists(dir, "ca.key")) {
				return e.refuseExistingFleet(dir + " has a certificate authority that was not made on this host")
			}
		case err != nil:
			return e.refuseExistingFleet(fmt.Sprintf("The host list in %s is unreadable (%v)", dir, err))
		case key == nil || list.Number > 1 || len(list.Hosts) != 1 || list.Hosts[0].Fingerprint != key.Fingerprint(),
			durable.Exists(dir, admission.InvitationsFile): // hosts may have joined after this copy was made
			return e.refuseExistingFleet(describeList(dir, list))
		default:
			resumes = true
		}
	}
	if !resumes && durable.Exists(e.Settings.Dir, "host.crt") {
		return e.refuseExistingFleet(e.Settings.Dir + " has this host's certificate from that fleet")
	}
	return nil
}

// checkK3sHasNoFleet refuses a second fleet on one K3s. Each would move the same votes by its own host list.
// A restore brings the objects of the old fleet, which is gone.
func (e *Installer) checkK3sHasNoFleet(ctx context.Context) error {
	if !e.Settings.Distro().Embedded || e.Restoring {
		return nil
	}
	admin, err := localk3s.AdminConfig(e.Settings.K3s)
	if err != nil {
		return nil // authority.GrantKubernetesAccess explains that
	}
	ctx, cancel := context.WithTimeout(ctx, localk3s.AccessTimeout)
	defer cancel()
	namespace := apiserver.DefaultConfig().Namespace
	switch has, err := apiserver.HasFleet(ctx, admin, namespace); {
	case err != nil:
		return fmt.Errorf("nothing was changed: the API server on %s does not answer: %w\n  → When K3s is up, run the same command again", e.Settings.Host, err)
	case has:
		return advice.Errorf("nothing was changed: the K3s cluster of %s has a fleet already\n  → To join it, run on one of its voters: %s\n"+
			"  → If you reinstalled this host, see %s\n  → If that fleet is gone for good: %s",
			e.Settings.Host, advice.Sudo("suffrage host invite").There(), reinstalledPage, advice.Sudo("k3s kubectl delete namespace %s", namespace))
	}
	return nil
}

// checkSameCluster refuses a host that is still in the fleet of an earlier K3s cluster. init would continue that fleet,
// with its old hosts and their roles.
func (e *Installer) checkSameCluster() error {
	h := machine.NewStandby(e.Settings, nil)
	if h.K3s == nil || e.Restoring || !h.IsInOtherCluster() {
		return nil
	}
	return advice.Errorf("nothing was changed: %s is still in the fleet of an earlier K3s cluster\n"+
		"  → To take it out, run: %s\n  → Then run the same command again", e.Settings.Host, advice.Sudo("suffrage leave"))
}

// checkAdoption refuses to replace a host list that has changed since the roster was adopted.
func (e *Installer) checkAdoption() error {
	for _, dir := range authority.Dirs(e.Settings) {
		if list, err := admission.ListIn(dir).LoadList(); err == nil && list.Number > 1 {
			return e.refuseExistingFleet(describeList(dir, list))
		}
	}
	return nil
}

func (e *Installer) refuseExistingFleet(evidence string) error {
	var aside []string
	for _, dir := range append(authority.Dirs(e.Settings), e.Settings.Dir) {
		if durable.Exists(dir) {
			aside = append(aside, dir)
		}
	}
	return fmt.Errorf("nothing was changed: %s has files of an existing fleet\n%s\n%s\n%s", e.Settings.Host,
		view.Wrap(evidence+". init would start a second fleet beside it.", "  "),
		view.Wrap("→ If you reinstalled this host, see "+reinstalledPage, "  "),
		view.Wrap("→ If that fleet is gone for good, move these aside and run init again: "+strings.Join(aside, ", "), "  "))
}

func describeList(dir string, list *identity.List) string {
	const most = 5
	var names []string
	for _, h := range list.Hosts[:min(most, len(list.Hosts))] {
		names = append(names, h.Name)
	}
	if more := len(list.Hosts) - most; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return fmt.Sprintf("%s has that fleet's host list, with %s", dir, strings.Join(names, ", "))
}

// checkSameOptions refuses options that init could only ignore, because the fleet exists.
func (e *Installer) checkSameOptions(list *identity.List) error {
	refuse := func(why string, next ...string) error {
		return fmt.Errorf("nothing was changed: %s\n  → %s", why, strings.Join(next, "\n  → "))
	}
	if e.Address != "" {
		given, err := identity.ParseAddress(e.Address)
		if err != nil {
			return config.Invalid(fmt.Errorf("--address: %w", err))
		}
		i := slices.IndexFunc(list.Hosts, func(h identity.RosterHost) bool { return h.Name == e.Settings.Host })
		if i >= 0 && list.Hosts[i].Address != given {
			return refuse(fmt.Sprintf("%s is in a fleet already, at %s", e.Settings.Host, list.Hosts[i].Address),
				fmt.Sprintf("To change that: %s", advice.Sudo("suffrage cluster readdress --address %s", given.String())))
		}
	}
	// The list forgets the number of first voters when a host is removed. That of a restored fleet has only one.
	if e.Restoring || e.Voters == 0 || list.Voters == 0 || e.Voters == list.Voters {
		return nil
	}
	target := advice.Sudo("suffrage target %d --any-mode", e.Voters)
	next := []string{fmt.Sprintf("To change the number of a running fleet: %s", target)}
	if len(list.Hosts) == 1 {
		next = []string{fmt.Sprintf("To start again: %s && %s", advice.Sudo("suffrage leave"), advice.Sudo("suffrage init --voters %d", e.Voters))}
		if list.Voters == 1 {
			next = append(next, fmt.Sprintf("To keep etcd's data, add hosts, then run: %s", target))
		}
	}
	return refuse(fmt.Sprintf("%s is in a fleet that was made with --voters %d", e.Settings.Host, list.Voters), next...)
}
