package authority

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/agent"
	"suffrage/membership"
)

// adviseReinstalled returns lines with the steps that give a reinstalled K3s server a new key.
func adviseReinstalled(here string, l *identity.List, host string) advice.Text {
	invite := advice.Sudo("suffrage host invite")
	if l.Signer().Name != host {
		return advice.Textf("  → If %s was reinstalled, it keeps its vote. Install this version of Suffrage there, "+
			"and type the line that this prints: %s", host, invite)
	}
	return advice.Textf("%s\n  → Then install this version of Suffrage on %s, and type there the line that this prints: %s",
		adviseLostCA(here, l), host, invite)
}

// adviseLostCA returns a line with the step that brings the CA back after its host was reinstalled.
func adviseLostCA(here string, l *identity.List) advice.Text {
	lost, holders, take := l.Signer().Name, l.Holders(), advice.Sudo("suffrage authority take")
	switch {
	case len(holders) == 0:
		return advice.Textf("  → If %s was reinstalled, the CA is lost. First make a new one: %s",
			lost, advice.Sudo("suffrage authority reset"))
	case !slices.Contains(holders, here):
		take = take.On(strings.Join(holders, " or "))
	}
	return advice.Textf("  → If %s was reinstalled, first take the CA over: %s", lost, take)
}

// findReplacedServer returns the name of the listed K3s server whose key an asking host would replace, or "". It refuses
// a host that does not prove that it is that server.
func findReplacedServer(ctx context.Context, path string, asking admission.Asking) (string, error) {
	if len(asking.Proof) == 0 {
		return "", nil
	}

	s, err := settings.Load(path)
	if err != nil {
		return "", err
	}
	l, err := s.HostList().LoadList()
	if err != nil {
		return "", err
	}
	old, hasPredecessor := admission.FindPredecessor(l, asking.Host)
	if !hasPredecessor || !s.Distro().Embedded {
		return "", nil
	}

	if err := checkReinstalled(ctx, s, l, old, asking); err != nil {
		return "", fmt.Errorf("nothing was changed: %w", err)
	}
	return old.Name, nil
}

// checkReinstalled requires a healthy voter at the old host's address, whose etcd has signed the asking host's key.
func checkReinstalled(ctx context.Context, s settings.Settings, l *identity.List, old identity.RosterHost, a admission.Asking) error {
	var v membership.View
	fleet.Observe(ctx, s.Etcd, l.Roster()).Fill(&v)
	if v.QuorumState() != membership.QuorumServing {
		return advice.Errorf("no quorum of etcd answers %s\n  → %s says what to do first", s.Host, advice.Sudo("suffrage status"))
	}

	voters := v.Voters()
	i := slices.IndexFunc(voters, func(m membership.Member) bool { return m.Host == old.Name && m.Responding })
	if i < 0 {
		return advice.Errorf("no voter of this cluster answers at %s\n  → If K3s is still joining there, run the same command again\n"+
			"  → Otherwise take the old host out: %s", old.Address, advice.Sudo("suffrage host replace %s", old.Name))
	}

	cert, err := fetchEtcdCertificate(ctx, s, findClientAddress(voters[i], old.Address))
	if err != nil {
		return fmt.Errorf("read the certificate of etcd at %s: %w; then run the same command again", old.Address, err)
	}
	if admission.CheckProof(cert, a.Host, a.Proof) != nil {
		return fmt.Errorf("the key %s is not signed by the etcd at %s, so another machine may ask in its name\n"+
			"  → Type the join line on %s again, and use the command that it prints", a.Host.Fingerprint, old.Address, a.Host.Name)
	}
	return nil
}

// findClientAddress returns where a member serves clients at its host's address.
func findClientAddress(m membership.Member, host netip.Addr) netip.AddrPort {
	for _, url := range m.ClientURLs {
		at, err := netip.ParseAddrPort(strings.TrimPrefix(url, "https://"))
		if err == nil && at.Addr() == host {
			return at
		}
	}
	return netip.AddrPortFrom(host, admission.EtcdPort)
}

// fetchEtcdCertificate returns the certificate that an etcd shows, if this cluster's CA has signed it for that address.
func fetchEtcdCertificate(ctx context.Context, s settings.Settings, at netip.AddrPort) (*x509.Certificate, error) {
	config, err := s.Etcd.TLS()
	if err != nil {
		return nil, err
	}
	config.ServerName = at.Addr().String()

	ctx, cancel := s.WithHostTimeout(ctx)
	defer cancel()
	raw, err := rtt.Dial(ctx, at.String())
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, config)
	defer conn.Close() //nolint:errcheck // nothing was sent

	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	return conn.ConnectionState().PeerCertificates[0], nil
}

// RefuseAgentlessVoter names the steps for a K3s server whose etcd answers, but whose agent does not.
func RefuseAgentlessVoter(s settings.Settings, host string) error {
	refusal := advice.Textf("%s is a healthy voter, but its agent does not answer\n  → If Suffrage is still set up there, see %s",
		host, advice.Run("systemctl status suffrage-agent").On(host))
	l, err := s.HostList().LoadList()
	if err != nil { // a fleet that was set up by hand has no CA to ask
		return advice.Errorf("%s", refusal)
	}
	return advice.Errorf("%s\n%s", refusal, adviseReinstalled(s.Host, l, host))
}

// hasSilentAgent reports whether no agent answers with a host's listed key.
func hasSilentAgent(ctx context.Context, s settings.Settings, host string) bool {
	_, key, roster, err := settings.LoadHost(s.Path)
	if err != nil {
		return false
	}

	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	ctx, cancel := s.WithHostTimeout(ctx)
	defer cancel()
	_, err = agents.Pull(ctx, host, 0)
	return err != nil
}
