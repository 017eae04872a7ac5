package admission

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
)

const (
	// DefaultCopies is how many other hosts keep a copy of the CA, unless the owner names them.
	DefaultCopies = 2
	// MaxCopies bounds the hosts that the owner may name.
	MaxCopies = 6
)

// Secrets are the content of a copy of the CA.
type Secrets struct {
	// Key is ca.key.
	Key string `json:"key"`
	// Kubeconfig is the CA's own, with K3s.
	Kubeconfig string `json:"kubeconfig,omitempty"`
	// Pending: the list also names a next CA, whose key is in no copy yet.
	Pending bool `json:"pending,omitempty"`
}

// ErrNoCopy means that a host has no copy of the CA that it can open.
var ErrNoCopy = errors.New("no copy of the CA")

// OpenCopy decrypts a host's copy with its root key.
func OpenCopy(l *identity.List, host string, root *identity.Key) (c Secrets, err error) {
	if l.Copies == nil || l.Copies.Sealed[host] == nil {
		return c, fmt.Errorf("%s has %w", host, ErrNoCopy)
	}
	text, err := root.Open(l.Copies.Sealed[host])
	if err != nil {
		return c, fmt.Errorf("%s has %w that its root key opens", host, ErrNoCopy)
	}
	return c, json.Unmarshal(text, &c)
}

// HowToMove returns advice on moving the CA to another host: take it over on a holder, or first make
// copies.
func HowToMove(l *identity.List) string {
	if holders := l.Holders(); len(holders) > 0 {
		return fmt.Sprintf("to move the CA, run %s", advice.Sudo("suffrage authority take").On(strings.Join(holders, " or ")))
	}
	return fmt.Sprintf("to give other hosts a copy of the CA, run %s", advice.Sudo("suffrage authority copies").On(l.Signer().Name))
}

// readSecrets reads the Secrets from the CA's folder. It returns them as JSON, with a digest that shows
// when they change.
func (s *Server) readSecrets() (text []byte, digest string, err error) {
	key, err := os.ReadFile(filepath.Join(s.dir, "ca.key"))
	if err != nil {
		return nil, "", err
	}
	kubeconfig, err := os.ReadFile(filepath.Join(s.dir, KubeconfigFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, "", err
	}
	_, nextKeyErr := os.Stat(filepath.Join(s.nextDir(), "ca.key"))
	text, err = json.Marshal(Secrets{Key: string(key), Kubeconfig: string(kubeconfig), Pending: nextKeyErr == nil})
	sum := sha256.Sum256(text)
	return text, hex.EncodeToString(sum[:8]), err
}

// hasOutdatedCopies reports whether the CA's secrets have changed since the list's copies were encrypted.
func (s *Server) hasOutdatedCopies(l *identity.List) bool {
	_, digest, err := s.readSecrets()
	return err == nil && len(l.Holders()) > 0 && l.Copies.Digest != digest
}

// sealCopies encrypts the CA's secrets anew for each holder, and puts the copies into the list. The CA's
// own host gets one too, so it can continue a takeover, and take the CA back. A fleet without holders has
// no copy at all, so its CA can go offline.
func (s *Server) sealCopies(l *identity.List) error {
	if l.Copies == nil {
		return nil
	}
	holders, copies := l.Holders(), *l.Copies
	copies.Sealed, copies.Digest = nil, ""
	signer := l.Signer().Name
	l.Copies = &copies
	if len(holders) == 0 {
		return nil
	}
	secret, digest, err := s.readSecrets()
	if err != nil {
		return fmt.Errorf("admission: copy the CA: %w", err)
	}
	copies.Sealed, copies.Digest = map[string][]byte{}, digest
	for _, name := range append(holders, signer) {
		if root, ok := l.Roots[name]; ok {
			if copies.Sealed[name], err = root.Seal(secret); err != nil {
				return fmt.Errorf("admission: encrypt the CA for %s: %w", name, err)
			}
		}
	}
	return nil
}

// setHolders sets the hosts for which sealCopies will encrypt a copy. It notes the other holders as former
// ones, and drops a successor that is no holder any more.
func setHolders(l *identity.List, names []string) {
	copies, roster := *l.Copies, l.Roster()
	copies.Former = slices.DeleteFunc(slices.Concat(copies.Former, l.Holders()), func(name string) bool {
		_, listed := roster.ByName(name)
		return !listed || slices.Contains(names, name)
	})
	slices.Sort(copies.Former)
	if copies.Successor != l.Signer().Name && !slices.Contains(names, copies.Successor) {
		copies.Successor = ""
	}
	copies.Sealed = map[string][]byte{}
	for _, name := range names {
		copies.Sealed[name] = nil
	}
	l.Copies = &copies
}

// setRoot records a host's root key in a list, and reports whether that is a change.
func setRoot(l *identity.List, host string, root identity.Root) (changed bool) {
	if l.Roots[host] == root {
		return false
	}
	roots := map[string]identity.Root{host: root}
	for name, r := range l.Roots {
		if name != host {
			roots[name] = r
		}
	}
	l.Roots = roots
	return true
}

// addCopies adds holders to the list until there are as many as wanted, voters first. It adds none if the
// owner has chosen them. With K3s a standby gets no copy, because it has no other access to the datastore.
func (s *Server) addCopies(ctx context.Context, l *identity.List) (changed bool) {
	holders := l.Holders()
	if l.Copies == nil || l.Copies.Chosen || len(holders) >= l.Copies.Want || !s.isPreferredCA() {
		return false
	}
	candidates := l.First
	if !s.list.Founding() {
		candidates, _ = s.fetchVoters(ctx, l) // if etcd does not answer, nothing is signed
	}
	if s.kubernetes == nil {
		candidates = slices.Concat(candidates, slices.Sorted(maps.Keys(l.Roots)))
	}
	for _, name := range candidates {
		_, hasRoot := l.Roots[name]
		if hasRoot && len(holders) < l.Copies.Want && name != l.Signer().Name && !slices.Contains(holders, name) {
			holders = append(holders, name)
			changed = true
		}
	}
	setHolders(l, holders)
	return changed
}

// Copied is the result of the owner's choice of holders.
type Copied struct {
	// Host runs the CA.
	Host    string   `json:"host"`
	Holders []string `json:"holders"`
	// Former had a copy until now. Only a new CA makes that one worthless.
	Former []string `json:"former,omitempty"`
	// Rootless has, for each host whose root key is unknown, why it is.
	Rootless map[string]string `json:"without_root_key,omitempty"`
}

// handleCopies gives the copies to the hosts that the owner names. Without names the CA chooses, unless the
// owner wants none. It first fetches the root keys of hosts that joined with an older version.
func (s *Server) handleCopies(ctx context.Context, cmd OwnerRequest) (any, error) {
	names := slices.Compact(slices.Sorted(slices.Values(cmd.Holders)))
	if len(names) > MaxCopies {
		return nil, fmt.Errorf("%d hosts are too many: at most %d keep a copy", len(names), MaxCopies)
	}
	roots, rootless := s.fetchRootKeys(ctx)
	var before []string
	err := s.editAndSign(ctx, func(l *identity.List) (bool, error) {
		before = l.Holders()
		addRoots(l, roots)
		for _, name := range names {
			_, listed := l.Roster().ByName(name)
			switch _, known := l.Roots[name]; {
			case !listed:
				return false, advice.Errorf("the fleet has no host %.80s: %s", name, advice.Sudo("suffrage host list"))
			case name == l.Signer().Name:
				return false, fmt.Errorf("%s runs the CA: name other hosts", name)
			case !known || rootless[name] != "":
				return false, fmt.Errorf("nothing was changed: %s cannot keep a copy: %s", name, rootless[name])
			}
		}
		copies := *cmp.Or(l.Copies, &identity.Copies{})
		copies.Want, copies.Chosen, copies.Successor = len(names), true, ""
		if len(names) == 0 && !cmd.None {
			copies.Want, copies.Chosen = DefaultCopies, false
		}
		l.Copies = &copies
		setHolders(l, names)
		roots := l.Roots
		l.Roots = maps.Clone(roots)
		maps.DeleteFunc(l.Roots, func(name string, _ identity.Root) bool { return rootless[name] != "" })
		s.addCopies(ctx, l) // among those that can open one now
		l.Roots = roots
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	c := Copied{Host: s.list.Signer().Name, Holders: append([]string{}, s.list.Holders()...), Rootless: rootless}
	c.Former = slices.DeleteFunc(before, func(name string) bool { return slices.Contains(c.Holders, name) })
	return c, nil
}

// addRoots adds root keys of hosts that have none on the list. An agent cannot replace one.
func addRoots(l *identity.List, roots map[string]identity.Root) {
	for _, h := range l.Hosts {
		_, known := l.Roots[h.Name]
		if root, ok := roots[h.Name]; ok && !known {
			setRoot(l, h.Name, root)
		}
	}
}

// fetchRootKeys asks all agents for their hosts' root keys. rootless has the reason for each host that gave
// none, or gave another one than the list has.
func (s *Server) fetchRootKeys(ctx context.Context) (roots map[string]identity.Root, rootless map[string]string) {
	var mu sync.Mutex
	roots, rootless = map[string]identity.Root{}, map[string]string{}
	forEachHost(ctx, s.list, func(ctx context.Context, host string) {
		root, err := s.agents.Root(ctx, host)
		mu.Lock()
		defer mu.Unlock()
		switch listed, known := s.list.Roots[host]; {
		case err != nil:
			rootless[host] = err.Error()
		case known && listed != root:
			rootless[host] = fmt.Sprintf("it has another root key than the list: let it join again, with the line from '%s'",
				advice.Sudo("suffrage host invite"))
		default:
			roots[host] = root
		}
	})
	return roots, rootless
}
