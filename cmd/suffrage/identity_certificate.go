package main

import (
	"cmp"
	"encoding/pem"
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
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/text"
)

func newIdentityCACmd() *cobra.Command {
	cmd := &cobra.Command{Use: "ca", Short: "Manage the certificate authority (CA) that signs etcd certificates", Example: "  suffrage identity ca init"}
	var f hostFiles
	init := &cobra.Command{
		Use:   "init",
		Short: "Create the certificate authority (CA), once, on one machine",
		Long: `Creates DIR/ca.key and DIR/ca.crt. Keep ca.key secret on this machine, and copy
ca.crt to every host. The command refuses if ca.crt exists.`,
		Example: `  suffrage identity ca init
  suffrage identity ca init --dir ./authority -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := durable.MkdirPublic(f.dir); err != nil {
				return fmt.Errorf("identity: make directory: %w", err)
			}
			a, err := identity.NewAuthority(f.dir)
			if err != nil {
				return err
			}
			path, key := f.path("ca.crt"), f.path("ca.key")
			fmt.Fprintf(cmd.ErrOrStderr(), "created the authority; copy %s to every host, keep %s here and a copy of it offline\n", path, key)
			return printResultf(cmd, map[string]any{
				"certificate_file": path, "key": key, "not_after": a.Certificate().NotAfter.UTC(),
			}, "%s\n", path)
		},
	}
	f.dirFlag(init, "directory for ca.key and ca.crt")
	cmd.AddCommand(init)
	return cmd
}

func newIdentityRequestCmd() *cobra.Command {
	var f hostFiles
	var name, address string
	cmd := &cobra.Command{
		Use:   "request",
		Short: "Print a certificate request for this host",
		Long: `Prints a request for this host's etcd certificate (PEM, nothing secret). Copy it
to the machine of the certificate authority (CA) and run suffrage identity sign
there.`,
		Example: `  suffrage identity request > h1.csr
  suffrage identity request --host h1 --address 100.64.0.1 > h1.csr   # without a host list`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			key, err := identity.LoadKey(f.path("host.key"))
			if err != nil {
				return err
			}
			host, err := f.self(key, name, address)
			if err != nil {
				return err
			}
			csr, err := identity.Request(key, host.Name, host.Address)
			if err != nil {
				return err
			}
			return printResultf(cmd, map[string]any{"host": host.Name, "address": host.Address, "fingerprint": host.Fingerprint, "request": string(csr)}, "%s", csr)
		},
	}
	f.flags(cmd)
	cmd.Flags().StringVar(&name, "host", "", "this host's name (default: from the host list)")
	cmd.Flags().StringVar(&address, "address", "", "this host's address (default: from the host list)")
	return cmd
}

// self is this host, from the flags if given, otherwise the roster's host with this key.
func (f *hostFiles) self(key *identity.Key, name, address string) (identity.RosterHost, error) {
	if name != "" || address != "" {
		return rosterHost(name, address, identity.DefaultPort, key)
	}
	roster, err := f.hosts().Load()
	if err != nil {
		return identity.RosterHost{}, err
	}
	host, ok := roster.ByFingerprint(key.Fingerprint())
	if !ok {
		return host, fmt.Errorf("identity: no host of %s has the fingerprint of %s, %s: add this host to the host list, or add --host and --address",
			f.rosterPath(), f.path("host.key"), key.Fingerprint())
	}
	return host, nil
}

func newIdentitySignCmd() *cobra.Command {
	var f hostFiles
	var validity time.Duration
	cmd := &cobra.Command{
		Use:   "sign CSR",
		Short: "Sign a host's certificate request and print the certificate",
		Long: `Run this on the machine of the certificate authority (CA). CSR is a file, or - for
standard input.
The command signs only if the name, the address and the key match one entry of the
host list. It prints the certificate (PEM). Save it as DIR/host.crt on that host.`,
		Example: `  suffrage identity sign h1.csr > h1.crt
  ssh h1 suffrage identity request | suffrage identity sign - --roster roster.yaml > h1.crt`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			csr, err := readRequest(cmd, args[0])
			if err != nil {
				return err
			}
			roster, err := f.hosts().Load()
			if err != nil {
				return err
			}
			authority, err := identity.LoadAuthority(f.dir)
			if err != nil {
				return err
			}
			signed, err := authority.Sign(csr, roster, validity)
			if err != nil {
				return err
			}
			cert, err := identity.ParseCertificate(signed)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "signed for host %s, valid until %s; install it there as host.crt\n", cert.Subject.CommonName, cert.NotAfter.UTC().Format(time.RFC3339))
			return printResultf(cmd, map[string]any{"host": cert.Subject.CommonName, "not_after": cert.NotAfter.UTC(), "certificate": string(signed)}, "%s", signed)
		},
	}
	f.flags(cmd)
	cmd.Flags().DurationVar(&validity, "validity", identity.DefaultValidity, "how long the certificate is valid, 1h to 87600h")
	return cmd
}

// readRequest reads a little more than any request, so that Sign says that it is too large.
func readRequest(cmd *cobra.Command, name string) ([]byte, error) {
	in := cmd.InOrStdin()
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return nil, fmt.Errorf("identity: read request: %w", err)
		}
		defer file.Close()
		in = file
	}
	data, err := io.ReadAll(io.LimitReader(in, 128<<10))
	if err != nil {
		return nil, fmt.Errorf("identity: read request %s: %w", name, err)
	}
	if block, _ := pem.Decode(text.PEM(data)); block != nil && strings.HasSuffix(block.Type, "PRIVATE KEY") {
		return nil, advice.Errorf("identity: %s is a private key, not a request. Keep it on its host, and run '%s' there",
			name, advice.Run("suffrage identity request"))
	}
	return data, nil
}

func newIdentityCheckCmd() *cobra.Command {
	var f hostFiles
	var certPath string
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check this host's etcd certificate",
		Long: `Checks that the certificate has the key, name and address of the host list, works for
servers and clients, and has not expired. DIR/ca.crt must be the signer, and this
host's certificate must belong to DIR/host.key.

The command fails and prints a code for each problem. A certificate that expires
within 30 days (certificate-expiring) is only a warning. If one of the two files
cannot be read, it says "not checked" and fails.`,
		Example: `  suffrage identity check
  suffrage identity check --cert h4.crt --roster roster.yaml -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			certPath = cmp.Or(certPath, f.path("host.crt"))
			result, err := f.check(certPath)
			if err != nil {
				return err
			}
			return errors.Join(printResultf(cmd, result, "%s", result), result.failure())
		},
	}
	f.flags(cmd)
	cmd.Flags().StringVar(&certPath, "cert", "", "certificate to check (default DIR/host.crt)")
	return cmd
}

// checkedCertificate is a certificate and what is wrong with it.
type checkedCertificate struct {
	Host        string           `json:"host"`
	Certificate shownCertificate `json:"certificate"`
	// Issuer: ca.crt was there to check it with.
	Issuer bool `json:"issuer_checked"`
	// Problems have the codes of docs/reference/protocol.md.
	Problems []identity.CertificateProblem `json:"problems"`
	// NotChecked is what the check has no evidence for, and why.
	NotChecked []string `json:"not_checked,omitempty"`
	// incomplete means that the check needed some of that evidence.
	incomplete bool
}

func (f *hostFiles) check(certPath string) (checkedCertificate, error) {
	var none checkedCertificate
	cert, err := identity.LoadCertificate(certPath)
	if errors.Is(err, fs.ErrNotExist) {
		return none, advice.Errorf("%w; to get a certificate, run '%s'", err, advice.Run("suffrage identity request"))
	}
	if err != nil {
		return none, err
	}
	roster, err := f.hosts().Load()
	if err != nil {
		return none, err
	}
	fp, err := identity.FingerprintOf(cert.PublicKey)
	if err != nil {
		return none, err
	}
	host, ok := roster.ByFingerprint(fp)
	if !ok {
		host, ok = roster.ByName(cert.Subject.CommonName)
	}
	if !ok {
		return none, fmt.Errorf("identity: check %s: neither its key %s nor its name %q is in %s: name the host list that has its host", certPath, fp, cert.Subject.CommonName, f.rosterPath())
	}
	authorities, err := identity.LoadAuthorities(f.path("ca.crt"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return none, err
	}
	c := checkedCertificate{
		Host:        host.Name,
		Certificate: shownCertificate{certPath, cert.Subject.CommonName, cert.NotBefore.UTC(), cert.NotAfter.UTC()},
		Issuer:      len(authorities) > 0,
		Problems:    append([]identity.CertificateProblem{}, identity.CheckCertificate(cert, host, authorities, time.Now())...), // never null
	}
	if !c.Issuer {
		c.incomplete, c.NotChecked = true, append(c.NotChecked, "the signer, because there is no "+f.path("ca.crt")+": copy it from the CA's host")
	}
	switch key, err := identity.LoadKey(f.path("host.key")); {
	case err == nil && key.Fingerprint() == fp:
	case filepath.Clean(certPath) != f.path("host.crt"):
		c.NotChecked = append(c.NotChecked, "whether "+host.Name+" has the private key: run this command there")
	case err != nil:
		c.incomplete, c.NotChecked = true, append(c.NotChecked, "whether it belongs to this host's key: "+err.Error())
	default:
		c.Problems = append(c.Problems, identity.CertificateProblem{Code: identity.CertificateKey, Host: host.Name, Lift: "install this host's own certificate there",
			Detail: fmt.Sprintf("%s belongs to another key than %s, so etcd cannot use them together", certPath, f.path("host.key"))})
	}
	return c, nil
}

func (c checkedCertificate) String() string {
	var b strings.Builder
	for _, p := range c.Problems {
		fmt.Fprintln(&b, p.Error())
	}
	if len(c.Problems) == 0 && !c.incomplete {
		fmt.Fprintf(&b, "ok: %s is good for host %s until %s\n", c.Certificate.File, c.Host, c.Certificate.NotAfter.Format(time.RFC3339))
	}
	printNotChecked(&b, c.NotChecked, nil)
	return b.String()
}

func (c checkedCertificate) failure() error {
	var codes []string
	for _, p := range c.Problems {
		if p.Code != identity.CertificateExpiring {
			codes = append(codes, p.Code)
		}
	}
	if c.incomplete {
		codes = append(codes, "not checked completely")
	}
	if len(codes) == 0 {
		return nil
	}
	return fmt.Errorf("identity: check %s: %s", c.Certificate.File, strings.Join(codes, ", "))
}
