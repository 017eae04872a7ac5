package admission

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
)

// takeoverStep is what a takeover adds to the list's number. A former CA without etcd still signs new
// addresses, and those lists must lose.
const takeoverStep = 1000

// inactiveFile marks a folder whose CA must not run: another host has it, or a takeover has not counted yet.
const inactiveFile = "inactive"

// Inactive reports whether the CA in a folder must not run.
func Inactive(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, inactiveFile))
	return err == nil
}

// Active reports whether a folder has a CA that may run.
func Active(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "ca.key"))
	return err == nil && !Inactive(dir)
}

// deactivate marks a CA's folder, so that its CA does not run.
func deactivate(dir string) error {
	return writeOwned(dir, inactiveFile, fmt.Appendf(nil, "To run the CA here: %s\n", advice.Sudo("suffrage authority take").Plain()))
}

// activate durably removes the mark of deactivate, so that the folder's CA may run.
func activate(dir string) error {
	if err := os.Remove(filepath.Join(dir, inactiveFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return durable.Sync(dir)
}

// writeOwned durably writes a file that belongs to the folder's owner, and that only this user can read. A
// takeover runs as root, but the CA's service does not.
func writeOwned(dir, name string, data []byte) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	var w durable.Writer
	if owner := info.Sys().(*syscall.Stat_t); int(owner.Uid) != os.Geteuid() {
		w.Prepare = func(temp *os.File) error { return temp.Chown(int(owner.Uid), int(owner.Gid)) }
	}
	return w.WriteFile(filepath.Join(dir, name), data, 0o600)
}

// NewestList asks all hosts for a newer list than the stored one, and stores the newest. Hosts that do not
// answer are ignored. The error is identity.ErrUnknownSigner if only an unknown CA has signed a newer one.
func NewestList(ctx context.Context, from identity.Source, ask func(ctx context.Context, host string, after uint64) ([]byte, error)) (*identity.List, error) {
	old, err := from.LoadList()
	if err != nil {
		return nil, err
	}
	unknown := make(chan error, len(old.Hosts))
	forEachHost(ctx, old, func(ctx context.Context, host string) {
		if text, err := ask(ctx, host, old.Number); err == nil && text != nil {
			if _, err := from.Accept(text); errors.Is(err, identity.ErrUnknownSigner) {
				unknown <- fmt.Errorf("the list of %s: %w", host, err)
			}
		}
	})
	l, err := from.LoadList()
	if err == nil && l.Number == old.Number && len(unknown) > 0 {
		return nil, <-unknown
	}
	return l, err
}

// Takeover moves the CA to a host with a copy. The CA's service must not run there meanwhile.
type Takeover struct {
	Options
	Host string
	// Root is the host's root key, and Fleet has its list and ca.crt.
	Root  *identity.Key
	Fleet identity.Source
	// Unpacked runs when the copy is in the folder, before anything uses it. It may be nil.
	Unpacked func() error
	// IfSuccessor takes the CA only if it has named this host itself. Otherwise Take returns ErrNotSuccessor.
	IfSuccessor bool
}

// ErrNotSuccessor means that the CA has not named this host as its successor.
var ErrNotSuccessor = errors.New("the CA has not named this host as its successor")

// Take moves the CA to this host. It opens the copy in the newest list, signs a list that names this host,
// stores that in etcd with a compare-and-swap, and activates the folder. It returns that list. It also
// continues an interrupted takeover.
func (t Takeover) Take(ctx context.Context) (*identity.List, error) {
	l, err := t.Fleet.LoadList()
	if err != nil {
		return nil, err
	}
	for range 5 { // each newer list has its own copy
		s, pending, err := t.unpackCopy(l)
		if err != nil {
			return nil, err
		}
		defer s.closeClients()
		if newer := s.fetchNewestList(ctx); newer != s.list { // before etcd, which may refuse the old copy
			l = newer
			continue
		}
		if l.Founding() && l.Signer().Name != t.Host { // the CA signs without etcd until then
			return nil, advice.Errorf("only %d of the fleet's %d first voters have joined: let the others join first; if %s is gone, run: %s",
				len(l.First), l.Voters, l.Signer().Name, advice.Sudo("suffrage authority reset"))
		}
		stored, version, err := s.loadRegisteredList(ctx)
		if err != nil {
			return nil, fmt.Errorf("the takeover counts only after a compare-and-swap in etcd: %w", err)
		}
		if stored != nil && stored.Number > l.Number {
			l = stored
			continue
		}
		// The agent starts this takeover, and it can write the list and ca.crt. It cannot sign with the copy's key.
		if t.IfSuccessor && (l.Successor() != t.Host || !s.authority.Signed(l)) {
			return nil, ErrNotSuccessor
		}
		if pending { // the next CA's key is in no copy, so that replacement begins again
			s.ca = identity.EncodeCertificates(s.authority.Certificate())
			if err := writeOwned(t.Dir, "ca.crt", s.ca); err != nil {
				return nil, err
			}
		}
		if l.Signer().Name != t.Host {
			if done, err := s.commitList(ctx, t.buildTakeoverList(s), true, version); err != nil {
				return nil, err
			} else if !done {
				continue
			}
		}
		return s.list, activate(t.Dir)
	}
	return nil, errors.New("the list of hosts keeps changing: run the same command again")
}

// buildTakeoverList returns the unsigned host list in which this host runs the CA. Its number jumps by takeoverStep, so it
// wins over lists of the old CA that this host has not seen.
func (t Takeover) buildTakeoverList(s *Server) identity.List {
	next := *s.list
	self, _ := next.Roster().ByName(t.Host)
	next.Authority = netip.AddrPortFrom(self.Address, next.Authority.Port())
	next.Number += takeoverStep
	if next.CA != "" {
		next.CA = string(s.ca)
	}
	if next.Successor() != t.Host { // the owner has chosen another host
		next.Copies = new(*next.Copies)
		next.Copies.Successor = ""
	}
	return next
}

// unpackCopy decrypts this host's copy in a list into an inactive CA folder, and returns a Server for that
// folder. pending is Secrets.Pending.
func (t Takeover) unpackCopy(l *identity.List) (s *Server, pending bool, err error) {
	secrets, err := OpenCopy(l, t.Host, t.Root)
	if err != nil {
		return nil, false, err
	}
	ca := []byte(l.CA)
	if l.CA == "" {
		if ca, err = os.ReadFile(t.Fleet.Authority); err != nil {
			return nil, false, err
		}
	}
	files := map[string]string{"ca.key": secrets.Key, "ca.crt": string(ca), "hosts.signed": string(l.Text())}
	if secrets.Kubeconfig != "" {
		files[KubeconfigFile] = secrets.Kubeconfig
	}
	if err := writeInactive(t.Dir, files); err != nil {
		return nil, false, err
	}
	if t.IfSuccessor && l.CA == "" { // the agent can write ca.crt, and the CA would trust lists of any signer in it
		own, err := identity.LoadAuthority(t.Dir)
		if err == nil {
			err = writeOwned(t.Dir, "ca.crt", identity.EncodeCertificates(own.Certificate()))
		}
		if err != nil {
			return nil, false, err
		}
	}
	if t.Unpacked != nil {
		if err := t.Unpacked(); err != nil {
			return nil, false, err
		}
	}
	s, err = New(t.Options)
	return s, secrets.Pending, err
}

// writeInactive marks a CA's folder as inactive, and writes the files into it. It deletes the invitations
// and a next CA.
func writeInactive(dir string, files map[string]string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := deactivate(dir); err != nil {
		return err
	}
	errs := []error{os.RemoveAll(filepath.Join(dir, nextFolder)), os.RemoveAll(filepath.Join(dir, InvitationsFile))}
	for name, text := range files {
		errs = append(errs, writeOwned(dir, name, []byte(text)))
	}
	return errors.Join(errs...)
}

// Reset makes a new CA in dir for a fleet that has lost its own, and signs the list with it. Hosts keep their
// certificates until all of them trust the new CA. The CA then replaces the old one, as in any replacement.
// If dir has the result of an earlier Reset, that is returned.
func Reset(dir, host string, l *identity.List, trusted []*x509.Certificate) (*identity.List, *identity.Authority, error) {
	lost, err := identity.FingerprintOf(trusted[0].PublicKey)
	if err != nil {
		return nil, nil, err
	}
	if made, own, ok := Resetting(dir); ok && slices.Contains(made.Retiring, identity.Retiring{CA: lost}) {
		return made, own, nil
	}
	fresh := filepath.Join(dir, "reset")
	if err := errors.Join(os.RemoveAll(fresh), os.MkdirAll(fresh, 0o700)); err != nil {
		return nil, nil, err
	}
	defer os.RemoveAll(fresh)
	own, err := identity.NewAuthority(fresh)
	if err != nil {
		return nil, nil, err
	}
	key, err := os.ReadFile(filepath.Join(fresh, "ca.key"))
	if err != nil {
		return nil, nil, err
	}
	next := *l
	self, _ := l.Roster().ByName(host)
	next.Authority = netip.AddrPortFrom(self.Address, l.Authority.Port())
	next.Number += takeoverStep
	next.CA = string(identity.EncodeCertificates(append(slices.Clone(trusted), own.Certificate())...))
	next.Copies = &identity.Copies{Want: DefaultCopies}
	markRetiring(&next, lost, "")
	signed, err := own.SignList(next)
	if err != nil {
		return nil, nil, err
	}
	files := map[string]string{"ca.key": string(key), "ca.crt": next.CA, "hosts.signed": string(signed.Text())}
	if err := writeInactive(dir, files); err != nil {
		return nil, nil, err
	}
	return signed, own, activate(dir)
}

// Resetting reports whether dir has a CA from Reset that the hosts do not use yet.
func Resetting(dir string) (l *identity.List, own *identity.Authority, ok bool) {
	own, err := identity.LoadAuthority(dir)
	if err != nil || Inactive(dir) {
		return nil, nil, false
	}
	trusted, err := identity.LoadAuthorities(ListIn(dir).Authority)
	if err != nil || trusted[0].Equal(own.Certificate()) {
		return nil, nil, false
	}
	l, err = ListIn(dir).LoadList()
	return l, own, err == nil
}
