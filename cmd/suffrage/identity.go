package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/localk3s"
)

// hostFiles are the files of one host in its directory.
type hostFiles struct {
	dir, roster string
	settings    settings.Settings // empty where there are none yet
}

func (f *hostFiles) flags(cmd *cobra.Command) {
	f.dirFlag(cmd, "directory of host.key, host.crt, ca.crt and roster.yaml")
	cmd.Flags().StringVar(&f.roster, "roster", "", "file with the host list (default DIR/roster.yaml)")
}

// dirFlag adds --dir. Without it the directory is that of the settings. A host without settings,
// and a user who cannot read them, have the usual one.
func (f *hostFiles) dirFlag(cmd *cobra.Command, what string) {
	cmd.Flags().StringVar(&f.dir, "dir", "", what+" (default: dir in the settings)")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		s, err := settings.Read(configPath(cmd))
		switch {
		case err == nil:
			f.settings = s
		case f.dir == "" && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission):
			return config.Invalid(err)
		}
		f.dir = cmp.Or(f.dir, f.settings.Dir, filepath.Dir(settings.DefaultPath))
		return nil
	}
}

func (f *hostFiles) path(name string) string { return filepath.Join(f.dir, name) }

// hosts is the roster that was named, or else that of the directory. In a host's own directory the
// signed list goes before it.
func (f *hostFiles) hosts() identity.Source {
	if f.roster != "" {
		return identity.Source{Roster: f.roster}
	}
	if f.settings.Dir != "" && filepath.Clean(f.settings.Dir) == filepath.Clean(f.dir) {
		return f.settings.HostList()
	}
	return identity.Source{Roster: f.path("roster.yaml")}
}

func (f *hostFiles) rosterPath() string { return f.hosts().Path() }

func newIdentityCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "identity",
		Short: "Manage this host's key and certificates",
		Long: `Every host has one ed25519 key, host.key, which never leaves it. The host list has
the fingerprints of all keys, so that hosts recognize each other. For TLS, etcd
needs certificates. One machine holds the certificate authority (CA) that signs
them.`,
		Example: `  # on every host
  suffrage identity init --host h1 --address 100.64.0.1
  # once, on the machine that keeps the CA
  suffrage identity ca init
  # on every host, after its entry is in the host list
  suffrage identity request > h1.csr
  # on the CA's machine; carry the answer back as /etc/suffrage/host.crt
  suffrage identity sign h1.csr > h1.crt
  # on every host
  suffrage identity check`,
		Args: cobra.NoArgs,
	}
	cmd.AddCommand(newIdentityInitCmd(), newIdentityShowCmd(), newIdentityCACmd(),
		newIdentityRequestCmd(), newIdentitySignCmd(), newIdentityCheckCmd(), newIdentityDatastoreCmd())
	return cmd
}

func newIdentityInitCmd() *cobra.Command {
	var f hostFiles
	var name, address string
	var port uint16
	cmd := &cobra.Command{
		Use:   "init --host NAME --address IP",
		Short: "Create this host's key and print its entry for the host list",
		Long: `Creates DIR/host.key and prints an entry for this host. Paste the entry under
"hosts:" in the host list of every host. The command refuses if a key exists.`,
		Example: `  suffrage identity init --host h1 --address 100.64.0.1
  suffrage identity init --host h1 --address 100.64.0.1 -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			key, err := identity.GenerateKey()
			if err != nil {
				return err
			}
			host, err := rosterHost(name, address, port, key)
			if err != nil {
				return config.Invalid(err)
			}
			if err := durable.MkdirPublic(f.dir); err != nil {
				return fmt.Errorf("identity: make directory: %w", err)
			}
			if err := key.Save(f.path("host.key")); err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "created %s. Never copy it to another host. Put this under \"hosts:\" in the host list of every host:\n", f.path("host.key"))
			return printResultf(cmd, shownIdentity{Key: f.path("host.key"), Fingerprint: key.Fingerprint(), Host: &host, Entry: host.Entry()}, "%s", host.Entry())
		},
	}
	f.dirFlag(cmd, "directory for host.key")
	cmd.Flags().StringVar(&name, "host", "", "this host's DNS name (with K3s its node name)")
	cmd.Flags().StringVar(&address, "address", "", "IP address at which the other hosts reach this one")
	cmd.Flags().Uint16Var(&port, "port", identity.DefaultPort, "TLS port of this host's agent")
	return cmd
}

func rosterHost(name, address string, port uint16, key *identity.Key) (identity.RosterHost, error) {
	if name == "" || address == "" {
		return identity.RosterHost{}, errors.New("identity: add --host NAME and --address IP for this host")
	}
	addr, err := identity.ParseAddress(address)
	if err != nil {
		return identity.RosterHost{}, fmt.Errorf("identity: --address: %w", err)
	}
	host := identity.RosterHost{Name: strings.ToLower(name), Address: addr, Port: port, Fingerprint: key.Fingerprint()}
	if err := host.Validate(); err != nil {
		return identity.RosterHost{}, fmt.Errorf("identity: %w", err)
	}
	return host, nil
}

// shownIdentity is a host's key and certificate.
type shownIdentity struct {
	// Key is the path.
	Key         string               `json:"key"`
	Fingerprint identity.Fingerprint `json:"fingerprint"`
	// Host is absent if it is not in the roster.
	Host *identity.RosterHost `json:"host,omitempty"`
	// Entry is that of the roster, as YAML.
	Entry       string            `json:"entry,omitempty"`
	Certificate *shownCertificate `json:"certificate,omitempty"`
}

type shownCertificate struct {
	File      string    `json:"file"`
	Subject   string    `json:"subject"`
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`
}

func newIdentityShowCmd() *cobra.Command {
	var f hostFiles
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Show this host's fingerprint, list entry and certificate expiry",
		Example: `  suffrage identity show
  suffrage identity show -o json | jq -r .fingerprint`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			shown, err := f.show(cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return printResult(cmd, shown, func(out io.Writer) {
				fmt.Fprintf(out, "fingerprint  %s\n", shown.Fingerprint)
				if c := shown.Certificate; c != nil {
					days := int(time.Until(c.NotAfter).Hours() / 24)
					fmt.Fprintf(out, "certificate  %s for %s, good until %s (%d days)\n", c.File, c.Subject, c.NotAfter.Format(time.RFC3339), days)
				}
				if shown.Host != nil {
					fmt.Fprintf(out, "entry for the host list\n%s", shown.Entry)
				} else {
					name, _ := os.Hostname()
					fmt.Fprintf(out, "entry for the host list (write this host's mesh address into it)\n  - name: %q\n    address: ADDRESS\n    fingerprint: %s\n", name, shown.Fingerprint)
				}
			})
		},
	}
	f.flags(cmd)
	return cmd
}

// show gathers what is there; what is not there yet is noted, with the next thing to do.
func (f *hostFiles) show(notes io.Writer) (shownIdentity, error) {
	key, err := identity.LoadKey(f.path("host.key"))
	if err != nil {
		return shownIdentity{}, err
	}
	shown := shownIdentity{Key: f.path("host.key"), Fingerprint: key.Fingerprint()}
	switch roster, err := f.hosts().Load(); {
	case errors.Is(err, fs.ErrNotExist):
		fmt.Fprintf(notes, "there is no host list at %s: create one with this host's name, address and fingerprint\n", f.rosterPath())
	case err != nil:
		return shownIdentity{}, err
	default:
		if host, ok := roster.ByFingerprint(key.Fingerprint()); ok {
			shown.Host, shown.Entry = &host, host.Entry()
		} else {
			fmt.Fprintf(notes, "%s does not have this fingerprint: add this host to it\n", f.rosterPath())
		}
	}
	switch cert, err := identity.LoadCertificate(f.path("host.crt")); {
	case errors.Is(err, fs.ErrNotExist):
		fmt.Fprintf(notes, "no etcd certificate at %s; a voter needs one: %s\n", f.path("host.crt"), advice.Run("suffrage identity request"))
	case err != nil:
		return shownIdentity{}, err
	default:
		shown.Certificate = &shownCertificate{f.path("host.crt"), cert.Subject.CommonName, cert.NotBefore.UTC(), cert.NotAfter.UTC()}
	}
	return shown, nil
}

func newIdentityDatastoreCmd() *cobra.Command {
	var f hostFiles
	var validity time.Duration
	var anew bool
	cmd := &cobra.Command{
		Use:   "datastore",
		Short: "Issue a certificate for clients of this host's datastore endpoint",
		Long: `K3s or a Kubernetes API server on this host needs this certificate to use the
datastore endpoint (endpoint.listen). The command creates DIR/datastore.key and
DIR/datastore.crt, and prints the flags for K3s. The client verifies the endpoint
with DIR/datastore-ca.crt, which keeps working when the fleet's CA is replaced.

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
			until, err := localk3s.IssueDatastoreCert(f.dir, f.kept(), host.Name, validity, anew)
			if err != nil {
				return err
			}
			if err := localk3s.IssueEndpointTrust(f.dir, f.kept(), own, host); err != nil {
				return err
			}
			cert, key, ca := f.path(settings.DatastoreCert), f.path(settings.DatastoreKey), f.path(identity.EndpointTrustFile)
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
