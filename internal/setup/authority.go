package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"suffrage/internal/admission"
	"suffrage/internal/fleet"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/membership"
)

// CallAuthority sends a request to the CA, on this host or another one, and decodes the answer.
func CallAuthority(ctx context.Context, path string, progress fleet.Progress, name string, w admission.OwnerRequest, into any) error {
	s, err := settings.Load(path)
	if err != nil {
		return err
	}
	defer progress.IfSlow("Waiting for the authority; it asks all hosts first")()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute) // on slow links the CA needs minutes to revoke all tokens
	defer cancel()
	l, err := s.HostList().LoadList()
	if err != nil || l.Signer().Name == s.Host {
		if err = admission.Command(ctx, s.AuthorityDir(), name, w, into); !errors.Is(err, admission.ErrNoAuthority) {
			return err
		}
		if l != nil && !runsAuthority(s, l) {
			return fmt.Errorf("%w: put its folder back, or restore it from a copy: sudo suffrage authority take", err)
		}
		return fmt.Errorf("%w: sudo systemctl start suffrage-authority; a fleet that was set up by hand has none", err)
	}
	if _, known := l.Roots[s.Host]; !known {
		return fmt.Errorf("%w: it runs on %s, so run the same command there; to allow it on every voter, run there: sudo suffrage authority copies", admission.ErrNoAuthority, l.Signer().Name)
	}
	root, err := loadRootKey(s)
	if err != nil {
		return err
	}
	if err = admission.RemoteCommand(ctx, root, s.HostList(), name, w, into); errors.Is(err, admission.ErrNoAnswer) {
		return fmt.Errorf("%w\n  → If %s is gone for good: sudo suffrage host replace %[2]s", admission.NoAnswer(l), l.Signer().Name)
	}
	return err
}

// takeOffList returns whether the fleet's first cluster was made.
func takeOffList(ctx context.Context, path string, progress fleet.Progress, name string) (founded bool, err error) {
	s, _, roster, err := settings.LoadHost(path)
	if err != nil {
		return false, err
	}
	if err := s.CheckHost(roster, name); err != nil {
		return false, err
	}
	if founded, err = checkRemovable(ctx, progress, s, name); err != nil {
		return false, fmt.Errorf("nothing was changed: %w", err)
	}
	return founded, CallAuthority(ctx, path, progress, "remove", admission.OwnerRequest{Host: name, Founded: founded}, &admission.OwnerRequest{})
}

// checkRemovable refuses a host with a vote, or that may get one. founded: the fleet's first cluster was made.
func checkRemovable(ctx context.Context, progress fleet.Progress, s settings.Settings, name string) (founded bool, err error) {
	defer progress.IfSlow("Waiting for etcd, to see whether " + name + " has a vote")()
	if l, err := s.HostList().LoadList(); err == nil && l.Voters > 0 {
		here, err := s.Standing()
		if err != nil {
			return false, err
		}
		if hosts, _ := l.Founders(); len(hosts) < l.Voters && here.Record == nil {
			return false, nil // no cluster was made yet
		}
	}
	if err := checkNotInOperation(ctx, s.Path, progress, name); err != nil {
		return false, err
	}
	other := s
	other.Host = name
	switch role, err := fleet.MemberRole(ctx, other); {
	case err != nil:
		return false, fmt.Errorf("whether %s has a vote is not known: %w", name, err)
	case role == "voter" && isSilent(ctx, s, name):
		return false, fmt.Errorf("%s is a voter, and its etcd does not answer\n  → If it is gone for good: sudo suffrage host replace %[1]s", name)
	case role != "":
		return false, fmt.Errorf("%s is a %s: move its vote away first: suffrage swap %s OTHER", name, role, name)
	}
	return true, nil
}

// isSilent reports whether the host has a member that does not answer. A swap cannot move its vote.
func isSilent(ctx context.Context, s settings.Settings, name string) bool {
	roster, err := s.HostList().Load()
	return err == nil && slices.ContainsFunc(fleet.Observe(ctx, s.Etcd, roster).Members, func(m membership.Member) bool {
		return m.Host == name && !m.Responding
	})
}

// checkNotInOperation refuses a host that the open operation changes: it may be about to get a vote.
func checkNotInOperation(ctx context.Context, path string, progress fleet.Progress, name string) error {
	f, err := fleet.Open(path, progress)
	if err != nil {
		return err
	}
	defer f.Close()
	switch open, err := f.OpenOperation(ctx); {
	case err != nil:
		return err
	case open != nil && slices.Contains(open.About(), name):
		return fmt.Errorf("operation %s is open and changes %s: wait until it has ended: suffrage operations show %s", open.ID, name, open.ID)
	}
	return nil
}

// IssueDatastoreCert writes the two files, each at once: a client may read them at any
// moment. Between a new key and its certificate nothing fits, for a moment.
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
