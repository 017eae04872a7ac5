package localk3s

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/machine"
)

// IssueEndpointTrust writes the file with which clients verify this host's datastore endpoint. kept is as for
// IssueDatastoreCert.
func IssueEndpointTrust(dir, kept string, key *identity.Key, self identity.RosterHost) error {
	current, _ := os.ReadFile(filepath.Join(dir, identity.EndpointTrustFile)) // without it the certificate is new
	authorities, err := identity.LoadAuthorities(filepath.Join(dir, "ca.crt"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	text, err := identity.EndpointTrust(current, key, self, identity.EncodeCertificates(authorities...))
	if err != nil {
		return err
	}
	return writeRenewable(dir, kept, identity.EndpointTrustFile, text)
}

// writeRenewable writes a certificate into kept, where the agent can replace it, and links to it from dir. If kept is
// empty, it writes into dir.
func writeRenewable(dir, kept, name string, text []byte) error {
	path := filepath.Join(dir, name)
	if kept == "" {
		return durable.WriteFile(path, text, 0o644)
	}
	if err := durable.WriteFile(filepath.Join(kept, name), text, 0o644); err != nil {
		return err
	}
	_ = os.Remove(path + ".new") // what an interruption left
	return errors.Join(os.Symlink(filepath.Join(kept, name), path+".new"), os.Rename(path+".new", path), durable.Sync(dir))
}

// ensureEndpointTrust is IssueEndpointTrust for the host of these settings.
func ensureEndpointTrust(s settings.Settings) error {
	key, err := identity.LoadKey(s.KeyFile())
	if err != nil {
		return err
	}
	roster, err := s.HostList().Load()
	if err != nil {
		return err
	}
	self, listed := roster.ByName(s.Host)
	if !listed {
		return s.CheckHost(roster, s.Host)
	}
	kept := ""
	if durable.Exists(s.HostList().List) {
		kept = standby.Kept(s.Data)
	}
	return IssueEndpointTrust(s.Dir, kept, key, self)
}

// PrepareEndpointTrust gives the datastore endpoint of an older version its own certificate, and says what it did.
// It restarts nothing: K3s reads the changed drop-in at its next start.
func PrepareEndpointTrust(path string, dry bool) (did []string, err error) {
	s, err := settings.Load(path)
	if err != nil || !durable.Exists(s.Dir, settings.DatastoreCert) {
		return nil, err
	}
	if !durable.Exists(s.Dir, identity.EndpointTrustFile) {
		if !dry {
			if err := ensureEndpointTrust(s); err != nil {
				return nil, err
			}
		}
		did = append(did, "give the datastore endpoint its own certificate, in "+filepath.Join(s.Dir, identity.EndpointTrustFile))
	}
	dropIn, err := os.ReadFile(DatastoreDropInFile(s))
	if errors.Is(err, fs.ErrNotExist) {
		return did, nil
	}
	line := func(name string) []byte {
		return fmt.Appendf(nil, "datastore-cafile: %q\n", filepath.Join(s.Dir, name))
	}
	if err != nil || !bytes.Contains(dropIn, line("ca.crt")) {
		return did, err
	}
	if !dry {
		if err := machine.WriteSettings(DatastoreDropInFile(s), bytes.Replace(dropIn, line("ca.crt"), line(identity.EndpointTrustFile), 1)); err != nil {
			return did, err
		}
	}
	return append(did, "let K3s trust that certificate from its next start, in "+DatastoreDropInFile(s)), nil
}

// IssueDatastoreCert writes the certificate with which K3s uses the datastore endpoint. It makes a key if there is
// none, or with anew. The certificate goes into kept if that is set, where the agent can renew it. Each file is
// replaced atomically, because a client may read it at any time. A new key does not match the certificate for a
// moment.
func IssueDatastoreCert(dir, kept, host string, validity time.Duration, anew bool) (until time.Time, err error) {
	keyPath := filepath.Join(dir, settings.DatastoreKey)
	key, err := identity.LoadKey(keyPath)
	if anew || errors.Is(err, fs.ErrNotExist) {
		fresh := keyPath + ".new"
		if key, err = identity.GenerateKey(); err != nil {
			return until, err
		}
		if err := os.Remove(fresh); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return until, fmt.Errorf("identity: issue for the datastore: %w", err)
		}
		if err := key.Save(fresh); err != nil {
			return until, err
		}
		if err := os.Rename(fresh, keyPath); err != nil {
			return until, fmt.Errorf("identity: issue for the datastore: %w", err)
		}
	} else if err != nil {
		return until, err
	}
	text, err := identity.Datastore(key, host, validity)
	if err != nil {
		return until, err
	}
	cert, err := identity.ParseCertificate(text)
	if err != nil {
		return until, err
	}
	if err := writeRenewable(dir, kept, settings.DatastoreCert, text); err != nil {
		return until, fmt.Errorf("identity: issue for the datastore: %w", err)
	}
	return cert.NotAfter.UTC(), nil
}
