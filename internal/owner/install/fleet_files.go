package install

import (
	"cmp"
	"context"
	"encoding/pem"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/admission"
)

// CreateFleet makes only the fleet's files. A restore needs them before it starts etcd, and calls this in a step of
// its own. In a dry run it only checks the host.
func (e *Installer) CreateFleet(ctx context.Context, voters int) (*identity.List, error) {
	steps, err := e.planFleetFiles(ctx, voters)
	if err != nil || e.DryRun {
		return nil, err
	}
	if err := e.newProcedure(initName, e.initCommand(), steps).Run(ctx); err != nil {
		return nil, err
	}
	return e.list, nil
}

// planFleetFiles returns the steps that make the fleet's files. The signed list comes last: once this host has it,
// they are complete.
func (e *Installer) planFleetFiles(ctx context.Context, voters int) ([]procedure.Step, error) {
	if _, err := os.Stat(e.Settings.HostList().Roster); err == nil {
		return e.planAdoption()
	}
	if err := e.checkNewFleet(); err != nil {
		return nil, err
	}
	if err := e.checkK3sHasNoFleet(ctx); err != nil {
		return nil, err
	}
	at, err := e.chooseAddress()
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(e.CheckEtcdPorts(at.Address), e.checkRosterEntry(at.Address)); err != nil {
		return nil, err
	}
	e.Progress.Printf("This host is %s at %s (%s).", e.Settings.Host, at.Address, at.Why)
	var ca *identity.Authority
	makeCA := func(context.Context) (err error) {
		ca, err = e.ensureCA()
		return err
	}
	signList := func(context.Context) error { return e.signFirstList(ca, at.Address, voters) }
	saveIdentity := func(context.Context) error { return e.certifyFirstHost(ca, at.Address) }
	return []procedure.Step{
		e.keyStep(),
		{Name: "authority", Title: "create the certificate authority (CA), in " + e.Settings.AuthorityDir(), Do: makeCA},
		{Name: "list", Title: "sign the host list", Do: signList},
		e.identityStep(saveIdentity),
	}, nil
}

// signFirstList gives the CA a list that has only this host.
func (e *Installer) signFirstList(ca *identity.Authority, address netip.Addr, voters int) error {
	self := e.rosterEntry(e.key, address)
	first := identity.List{Number: 1, Hosts: []identity.RosterHost{self}, Authority: netip.AddrPortFrom(address, admission.DefaultPort)}
	if !e.Settings.Distro().Embedded { // K3s has its voters already
		first.Voters, first.First = voters, []string{self.Name}
	}
	first, err := addRootKeyAndCopies(e.Settings, first)
	if err != nil {
		return err
	}
	return e.signList(ca, first)
}

// signList signs a list, and stores it in the CA's folder.
func (e *Installer) signList(ca *identity.Authority, list identity.List) (err error) {
	if e.list, err = ca.SignList(list); err != nil {
		return err
	}
	return admission.ListIn(e.Settings.AuthorityDir()).Write(e.list)
}

// certifyFirstHost gives this host what later hosts get when they join.
func (e *Installer) certifyFirstHost(ca *identity.Authority, address netip.Addr) error {
	request, err := identity.Request(e.key, e.Settings.Host, address)
	if err != nil {
		return err
	}
	certificate, err := ca.Sign(request, e.list.Roster(), 0)
	if err != nil {
		return err
	}
	trusted := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Certificate().Raw})
	return e.saveIdentity(e.list, trusted, certificate)
}

// chooseAddress returns this host's address. It refuses a host that has files of another cluster.
func (e *Installer) chooseAddress() (machine.AddressChoice, error) {
	given := e.Address
	if e.Settings.Distro().Embedded {
		return e.K3s.ServerAddress(given)
	}
	standing, err := e.Settings.Standing()
	if err != nil {
		return machine.AddressChoice{}, err
	}
	if !standing.Clean() {
		return machine.AddressChoice{}, fmt.Errorf("%s has files of another cluster in %s: if nobody needs them, move them aside first", e.Settings.Host, e.Settings.Data)
	}
	return machine.DetectAddress(e.Settings, given)
}

// planAdoption returns the steps that make a hand-written roster the first signed list. Keys, certificates and
// settings stay.
func (e *Installer) planAdoption() ([]procedure.Step, error) {
	if err := e.checkAdoption(); err != nil {
		return nil, err
	}
	from := e.Settings.HostList()
	key, err := identity.LoadKey(e.Settings.KeyFile())
	if err != nil {
		return nil, err
	}
	roster, err := identity.LoadRoster(from.Roster)
	if err != nil {
		return nil, err
	}
	if err := e.Settings.CheckRosterEntry(key, roster); err != nil {
		return nil, err
	}
	dir := e.AuthorityDir
	if dir == "" {
		dir = e.Settings.Dir
	}
	signer, err := identity.LoadAuthority(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: %s is in a fleet that was set up by hand: copy the folder with its ca.key and ca.crt to this host, and name it with --authority", err, e.Settings.Host)
	}
	own, err := identity.LoadCertificate(from.Authority)
	if err != nil {
		return nil, err
	}
	if !own.Equal(signer.Certificate()) {
		return nil, fmt.Errorf("the authority in %s is not the one that this fleet trusts (%s): name the folder of the right one with --authority", dir, from.Authority)
	}
	self, _ := roster.ByName(e.Settings.Host)
	e.Progress.Printf("This host is %s at %s, in a fleet of %d hosts that was set up by hand.", self.Name, self.Address, roster.Len())
	if err := e.checkSameOptions(&identity.List{Hosts: roster.Hosts()}); err != nil {
		return nil, err
	}
	copyCA := func(context.Context) error { return e.copyCA(dir) }
	signList := func(context.Context) error {
		first := identity.List{Number: 1, Hosts: roster.Hosts(), Authority: netip.AddrPortFrom(self.Address, admission.DefaultPort)}
		if err := e.signList(signer, first); err != nil {
			return err
		}
		return e.saveList(e.list)
	}
	return []procedure.Step{
		{Name: "authority", Title: fmt.Sprintf("copy the authority from %s to %s", dir, e.Settings.AuthorityDir()), Do: copyCA},
		{Name: "list", Title: fmt.Sprintf("sign the list of the %d hosts in %s, and send it to them", roster.Len(), from.Roster), Do: signList},
	}, nil
}

// copyCA copies the owner's CA to the folder of the CA's service.
func (e *Installer) copyCA(dir string) error {
	if err := os.MkdirAll(e.Settings.AuthorityDir(), 0o700); err != nil {
		return err
	}
	for _, name := range []string{"ca.key", "ca.crt"} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err == nil {
			err = durable.WriteFile(filepath.Join(e.Settings.AuthorityDir(), name), data, 0o600)
		}
		if err != nil {
			return err
		}
	}
	e.Progress.Printf("Copied the authority's key to %s. Keep the one in %s offline, or delete it.", e.Settings.AuthorityDir(), dir)
	return nil
}

// ensureCA creates the fleet's CA, or loads the one of an interrupted run.
func (e *Installer) ensureCA() (*identity.Authority, error) {
	dir := e.Settings.AuthorityDir()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, "ca.crt")); err == nil {
		return identity.LoadAuthority(dir)
	}
	return identity.NewAuthority(dir)
}

// addRootKeyAndCopies completes a fleet's first list with this host's root key, and the wanted number of copies of
// the CA.
func addRootKeyAndCopies(s settings.Settings, l identity.List) (identity.List, error) {
	root, err := authority.EnsureRootKey(s)
	l.Roots, l.Copies = map[string]identity.Root{s.Host: root}, &identity.Copies{Want: admission.DefaultCopies}
	return l, err
}
