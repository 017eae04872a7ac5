package hostcheck

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/secret"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/backup"
	"suffrage/internal/service/notify"
	"suffrage/internal/service/virtualip/link"
	"suffrage/internal/show/view"
)

// Config finds every problem in a settings file and in the files that it names. It also says what it has not checked.
func Config(ctx context.Context, path string) (settings.Settings, view.ConfigCheck) {
	check := view.ConfigCheck{Problems: []string{}}
	found := func(err error) {
		for _, e := range splitErrors(err) {
			check.Problems = append(check.Problems, e.Error())
		}
	}
	complete := true
	s, err := settings.Read(path)
	if err != nil {
		found(err)
		check.NotChecked = []string{"the key, the host list and the secrets, because the settings name them"}
	} else {
		// What the settings name can only be looked at when they can be read.
		s.Complete()
		check.Warnings = s.Warnings()
		for _, e := range splitErrors(settings.CheckListeners(path)) {
			check.Warnings = append(check.Warnings, e.Error())
		}
		_, roster, problems := Identity(s)
		if len(problems) == 0 {
			check.Warnings = append(check.Warnings, clusterCreateWarnings(s, roster)...)
		}
		if s.Agentless() {
			check.NotChecked = append(check.NotChecked, "a key and a host list, because a host without an agent needs none")
		}
		VirtualIP(ctx, s, roster, &check)
		checkElections(ctx, machine.NewStandby(s, roster), s.Member.ElectionTimeout.Std(), &check)
		complete = checkOwnSecrets(s, &check)
		for _, e := range problems {
			check.Problems = append(check.Problems, e.Error())
		}
		found(s.CheckVirtualIP())
		if len(s.Etcd.Endpoints) > 0 {
			if err := s.Etcd.Validate(); err != nil {
				found(config.Under("etcd", err))
			} else if _, err := s.Etcd.TLS(); err != nil &&
				(!s.LacksEtcdCertificates() || durable.Exists(s.Member.DataDir) && !datafence.IsSet(s.Member.DataDir)) {
				found(err)
			} else if err != nil {
				check.NotChecked = append(check.NotChecked, "the certificates for etcd, because only K3s's servers have them")
			}
		}
		if ca := filepath.Join(s.Dir, "ca.crt"); s.Etcd.CA == ca {
			if _, err := identity.LoadAuthorities(ca); err != nil && !errors.Is(err, os.ErrNotExist) {
				found(err)
			}
		}
		if s.Controller.LeaseStore == settings.LeaseInKubernetes {
			if _, err := s.Kubernetes.Server(); err != nil {
				found(fmt.Errorf("%s: kubernetes: %w", path, err))
			}
		}
		// It may be missing: what writes there first makes it.
		if err := unix.Access(s.Data, unix.W_OK); err != nil && !errors.Is(err, os.ErrNotExist) {
			found(fmt.Errorf("%s: data: %s: %w: give the agent's user write permission", path, s.Data, err))
		}
	}
	check.OK = complete && len(check.Problems) == 0
	return s, check
}

// checkOwnSecrets only warns, because the services start without secrets. It reports whether it could read them.
func checkOwnSecrets(s settings.Settings, check *view.ConfigCheck) bool {
	own, err := secret.Load(s.Dir)
	if errors.Is(err, os.ErrPermission) {
		check.LeaveUnchecked(secret.File(s.Dir)+", because this user cannot read it", advice.Sudo("suffrage config check"))
		return false
	}
	if err != nil {
		check.Warnings = append(check.Warnings, "no message and no backup to S3 is sent: "+err.Error())
		return true
	}
	for i, u := range own.Notify {
		if err := notify.NewService(u).Check(); err != nil {
			check.Warnings = append(check.Warnings, fmt.Sprintf("%s: %s: URL %d: %v", secret.File(s.Dir), secret.KeyNotify, i+1, err))
		}
	}
	if err := notify.CheckHeartbeatURL(own.HeartbeatURL); err != nil && own.HeartbeatURL.IsSet() {
		check.Warnings = append(check.Warnings, fmt.Sprintf("%s: %v", secret.File(s.Dir), err))
	}
	if len(own.Notify) > 0 {
		check.LeaveUnchecked("whether messages arrive", advice.Sudo("suffrage notify test"))
	}
	if s.Snapshots.S3 == "" {
		return true
	}
	if _, err := backup.OpenS3(s.Snapshots, s.Dir); err != nil {
		check.Warnings = append(check.Warnings, err.Error())
	} else {
		check.LeaveUnchecked("whether the bucket takes a backup", advice.Sudo("suffrage snapshot backup"))
	}
	return true
}

// Identity reads this host's key and roster. It returns all problems with them and with the member's settings. A key
// or roster that cannot be read is nil.
func Identity(s settings.Settings) (key *identity.Key, roster *identity.Roster, problems []error) {
	if s.Agentless() {
		return nil, nil, nil
	}
	key, kerr := identity.LoadKey(s.KeyFile())
	roster, rerr := s.HostList().Load()
	problems = append(splitErrors(kerr), splitErrors(rerr)...)
	if kerr == nil && rerr == nil {
		problems = append(problems, splitErrors(s.CheckRosterEntry(key, roster))...)
	}
	if rerr == nil {
		problems = append(problems, splitErrors(Member(s))...)
	}
	return key, roster, problems
}

// Member validates the member's settings as `suffrage member` does.
func Member(s settings.Settings) error {
	if !s.Distro().OwnMember {
		return nil
	}
	m, err := s.MemberConfig()
	if err != nil {
		return err
	}
	return config.Under("member", m.Validate())
}

// clusterCreateWarnings says why `suffrage cluster create` refuses the settings of a first member. Once there
// is a cluster, it does not matter.
func clusterCreateWarnings(s settings.Settings, roster *identity.Roster) (why []string) {
	m, err := s.MemberConfig()
	if here, wrong := s.Standing(); err != nil || wrong != nil || here.Datastore || m.InitialCluster[s.Host] == "" {
		return nil
	}
	for _, err := range []error{MemberNames(s, m, roster), PeerURL(m)} {
		if err != nil {
			why = append(why, fmt.Sprintf("%s refuses this file: %v", advice.Run("suffrage cluster create"), err))
		}
	}
	return why
}

// checkElections warns if K3s's elections take longer than Suffrage's own timeouts assume.
func checkElections(ctx context.Context, h standby.Host, assumed time.Duration, check *view.ConfigCheck) {
	if h.K3s == nil {
		return
	}
	const subject = "the election timeout in K3s's settings, because "
	if h.Socket != nil {
		check.NotChecked = append(check.NotChecked, subject+"systemd does not run K3s")
		return
	}
	k3s, err := h.K3sServerSettings(ctx)
	if err != nil {
		check.LeaveUnchecked(subject+"they cannot be read", advice.Sudo("suffrage standby check"))
	} else if set := k3s.ElectionTimeout(); set > assumed {
		check.Warnings = append(check.Warnings, fmt.Sprintf("K3s's etcd-arg sets an election timeout of %v, so Suffrage may time out during an election: raise member.election_timeout from %v to %[1]v", set, assumed))
	}
}

// splitErrors takes joined errors apart.
func splitErrors(err error) []error {
	if err == nil {
		return nil
	}
	if j, ok := err.(interface{ Unwrap() []error }); ok {
		return j.Unwrap()
	}
	return []error{err}
}

// VirtualIP says why this host could not have the virtual IP, and which K3s servers could not serve
// it there.
func VirtualIP(ctx context.Context, s settings.Settings, roster *identity.Roster, check *view.ConfigCheck) {
	on := link.Link{Addresses: s.Address.Addresses(), Interface: s.Address.Interface}
	if len(on.Addresses) == 0 {
		return
	}
	if err := on.Check(); err != nil {
		check.Warnings = append(check.Warnings, err.Error())
	}
	if text := machine.NewStandby(s, roster).NodeIPWarning(ctx); text != "" {
		check.Warnings = append(check.Warnings, text)
	}
	port, _ := APIServerPort(ctx, s, roster) // standby check reports unreadable settings
	if !slices.Contains(s.Address.Serves, int(port)) {
		return
	}
	servers := map[string]string{}
	for _, h := range roster.Hosts() {
		servers[h.Name] = netip.AddrPortFrom(h.Address, port).String()
	}
	for _, p := range on.Addresses {
		lack, silent := serversLackingSAN(ctx, servers, p.Addr())
		if len(silent) > 0 {
			check.NotChecked = append(check.NotChecked, fmt.Sprintf("whether K3s's certificate names %s on %s, because no API server answers there", p.Addr(), strings.Join(silent, ", ")))
		}
		if len(lack) > 0 {
			check.Warnings = append(check.Warnings, fmt.Sprintf("address: the certificate of K3s does not name %s on %s, so clients refuse it there. On each of these hosts write into %s/address.yaml, and restart K3s:\ntls-san+:\n  - %[1]s",
				p.Addr(), strings.Join(lack, ", "), s.K3s.ConfigDir))
		}
	}
}

// certificateAt returns a server's certificate, or nil if it does not answer. It does not verify it, because the
// caller only reads its names.
func certificateAt(ctx context.Context, at string) *x509.Certificate {
	d := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}
	conn, err := d.DialContext(ctx, "tcp", at)
	if err != nil {
		return nil
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates[0]
}

// serversLackingSAN returns the hosts whose K3s certificate does not name an address, and the hosts that do not
// answer. It ignores certificates that K3s has not issued.
func serversLackingSAN(ctx context.Context, servers map[string]string, a netip.Addr) (lack, silent []string) {
	ctx, cancel := rtt.WithTimeout(ctx, 2*time.Second, rtt.Connect)
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	for name, at := range servers {
		all.Go(func() {
			cert := certificateAt(ctx, at)
			mu.Lock()
			defer mu.Unlock()
			if cert == nil {
				silent = append(silent, name)
			} else if strings.HasPrefix(cert.Issuer.CommonName, "k3s-server-ca") && cert.VerifyHostname(a.String()) != nil {
				lack = append(lack, name)
			}
		})
	}
	all.Wait()
	slices.Sort(lack)
	slices.Sort(silent)
	return lack, silent
}

// MemberNames refuses settings in which a member of a new cluster is not named after a host.
func MemberNames(s settings.Settings, m member.Config, roster *identity.Roster) error {
	if m.Name != s.Host {
		return fmt.Errorf("member.name is %q, but it must be the host's name, %q", m.Name, s.Host)
	}
	for _, name := range slices.Sorted(maps.Keys(m.InitialCluster)) {
		if err := s.CheckHost(roster, name); err != nil {
			return fmt.Errorf("member.initial_cluster: %w", err)
		}
	}
	return nil
}

// PeerURL refuses a first member that the settings give two peer URLs.
func PeerURL(m member.Config) error {
	if self := m.InitialCluster[m.Name]; self != "" && self != m.AdvertisePeer {
		return fmt.Errorf("member.initial_cluster gives %s the peer URL %s, member.advertise_peer is %s: they must be equal", m.Name, self, m.AdvertisePeer)
	}
	return nil
}

// CheckListedAddress warns of a K3s agent that the host list has at another of its addresses than K3s uses. That may be a
// floating one. It returns nothing otherwise.
func CheckListedAddress(ctx context.Context, h standby.Host) []standby.Check {
	listed := h.Entry.Address
	others := machine.AddressesBeside(listed)
	if h.K3s == nil || len(others) == 0 || durable.Exists(h.Datastore, "member") && !datafence.IsSet(h.Datastore) {
		return nil
	}
	s, err := settings.Read(h.Config)
	if err != nil {
		return nil // Check reports it
	}
	s.Complete()
	own := machine.K3sAddress(ctx, s)
	if !slices.Contains(others, own.Address) {
		return nil
	}
	return []standby.Check{{Name: "address", State: standby.Warning,
		Found: fmt.Sprintf("the host list has %s, but K3s uses %s (%s)", listed, own.Address, own.Why),
		Help:  fmt.Sprintf("if %s can move to another host, run: %s", listed, advice.Sudo("suffrage cluster readdress --address %s", own.Address)),
	}}
}
