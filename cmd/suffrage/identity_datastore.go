package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/internal/standby"
)

func newIdentityDatastoreCmd() *cobra.Command {
	var f hostFiles
	var validity time.Duration
	var anew bool
	cmd := &cobra.Command{
		Use:   "datastore",
		Short: "Issue a certificate for clients of this host's datastore endpoint",
		Long: `K3s or a Kubernetes API server on this host needs this certificate to use the
datastore endpoint (endpoint.listen). The command creates DIR/datastore.key and
DIR/datastore.crt, and prints the flags for K3s.

The certificate works only with the endpoint of this host. It allows reading and
writing all keys, but not changing members.

In a fleet with a signed list the agent renews the certificate. Elsewhere run the
command again. Open connections continue.
--new-key also replaces the key; new connections with the old key are then
refused.`,
		Example: `  suffrage identity datastore
  suffrage identity datastore --validity 2160h
  suffrage identity datastore --new-key     # after the old key leaked`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			own, err := identity.LoadKey(f.path("host.key"))
			if err != nil {
				return err
			}
			host, err := f.self(own, "", "")
			if err != nil {
				return err
			}
			until, err := issueDatastore(f.dir, f.kept(), host.Name, validity, anew)
			if err != nil {
				return err
			}
			cert, key, ca := f.path(settings.DatastoreCert), f.path(settings.DatastoreKey), f.path("ca.crt")
			fmt.Fprintf(cmd.ErrOrStderr(), "issued for clients on %s, valid until %s; %s\n", host.Name, until.Format(time.RFC3339), f.renewer())
			return printResultf(cmd, map[string]any{"host": host.Name, "certificate_file": cert, "key": key, "ca": ca, "not_after": until}, "--datastore-cafile=%s\n--datastore-certfile=%s\n--datastore-keyfile=%s\n", ca, cert, key)
		},
	}
	f.flags(cmd)
	cmd.Flags().DurationVar(&validity, "validity", identity.DefaultValidity, "how long the certificate is valid, 1h to 87600h")
	cmd.Flags().BoolVar(&anew, "new-key", false, "also replace the key")
	return cmd
}

// kept is the folder in which the agent renews this host's certificates, empty where a person does.
func (f *hostFiles) kept() string {
	if _, err := f.hosts().LoadList(); err != nil {
		return ""
	}
	return standby.Kept(f.settings.Data)
}

func (f *hostFiles) renewer() string {
	if f.kept() == "" {
		return "run this command again before then"
	}
	return "the agent renews it"
}

// issueDatastore writes the two files, each at once: a client may read them at any
// moment. Between a new key and its certificate nothing fits, for a moment.
func issueDatastore(dir, kept, host string, validity time.Duration, anew bool) (until time.Time, err error) {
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
	certPath := filepath.Join(dir, settings.DatastoreCert)
	if kept == "" {
		err = identity.ReplaceFile(certPath, text, 0o644)
	} else if err = identity.ReplaceFile(filepath.Join(kept, settings.DatastoreCert), text, 0o644); err == nil {
		_ = os.Remove(certPath + ".new") // what an interruption left
		err = errors.Join(os.Symlink(filepath.Join(kept, settings.DatastoreCert), certPath+".new"), os.Rename(certPath+".new", certPath))
	}
	if err != nil {
		return until, fmt.Errorf("identity: issue for the datastore: %w", err)
	}
	return cert.NotAfter.UTC(), nil
}
