package settings

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/service/admission"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// Load reads, validates and completes a settings file.
func Load(path string) (Settings, error) {
	s, err := Read(path)
	switch isMissing := errors.Is(err, fs.ErrNotExist); {
	case isMissing && path == DefaultPath:
		err = advice.Errorf("this host is in no fleet: %s: %w\n  → To start a fleet here: %s\n"+
			"  → To join one, run this on one of its hosts: %s\n  → To look at K3s without a fleet: %s", path, fs.ErrNotExist,
			advice.Sudo("suffrage init"), advice.Sudo("suffrage host invite"), advice.Sudo("suffrage observe --k3s"))
	case isMissing:
		err = advice.Errorf("%w with --config; '%s' writes it for a new fleet, and '%s' prints one",
			err, advice.Sudo("suffrage init"), advice.Run("suffrage config example"))
	}
	if err != nil {
		return s, config.Invalid(err)
	}
	s.Complete()
	return s, nil
}

// Read reads and validates a settings file, and adds the shared settings that the file does not set.
func Read(path string) (Settings, error) {
	data, err := config.ReadFile(path)
	if err != nil {
		s := Default()
		s.Path = path
		return s, err
	}
	return Parse(path, data)
}

// Parse is Read for the content of a file. It parses twice if the flavour has other defaults.
func Parse(path string, data []byte) (Settings, error) {
	s := Default()
	lines, err := config.DecodeKeys(path, data, &s)
	if s.Distro().Embedded {
		s = DefaultFor(s.Distro())
		lines, err = config.DecodeKeys(path, data, &s)
	}
	s.Path = path
	s.normalize()
	if err == nil {
		s.applyShared(lines)
	}
	return s, err
}

// LoadHost reads what every networked command needs: the settings, this host's
// key and the roster that this host is in.
func LoadHost(path string) (Settings, *identity.Key, *identity.Roster, error) {
	s, err := Load(path)
	if err != nil {
		return s, nil, nil, err
	}
	key, err := identity.LoadKey(s.KeyFile())
	if err != nil {
		return s, nil, nil, config.Invalid(err)
	}
	roster, err := s.HostList().Load()
	if err != nil {
		return s, nil, nil, config.Invalid(err)
	}
	if err := s.CheckRosterEntry(key, roster); err != nil {
		return s, nil, nil, config.Invalid(err)
	}
	return s, key, roster, nil
}

// normalize gives names, URLs and times the one spelling that everything else compares: small letters, no
// slash at the end, and two digits for the hour. What cannot be read stays as it is, for the checks to say so.
func (s *Settings) normalize() {
	for i, at := range s.Snapshots.At {
		s.Snapshots.At[i] = padHours(at)
	}
	m := &s.Member
	for _, u := range []*string{&m.ListenPeer, &m.ListenClient, &m.AdvertisePeer, &m.AdvertiseClient, &m.Metrics} {
		*u = etcd.Endpoints([]string{*u})[0]
	}
	s.Etcd.Endpoints = etcd.Endpoints(s.Etcd.Endpoints)
	if !s.Distro().MovesVotes { // its hosts may be members, whose names are etcd's
		return
	}
	s.Host = strings.ToLower(s.Host)
	written := m.InitialCluster
	if len(written) > 0 {
		m.InitialCluster = map[string]string{}
	}
	for name, u := range written {
		if _, another := written[strings.ToLower(name)]; !another {
			name = strings.ToLower(name)
		}
		m.InitialCluster[name] = etcd.Endpoints([]string{u})[0]
	}
}

// Complete fills in the settings that follow from other settings and from the host list.
func (s *Settings) Complete() {
	if s.Distro().Embedded {
		s.completeK3s()
	}
	if s.listed = s.Distro().MovesVotes && len(s.Etcd.Endpoints) == 0; s.listed {
		s.Etcd.Endpoints = s.listedEndpoints()
	}
	secure := func(e string) bool { return strings.HasPrefix(e, "https:") }
	if e := &s.Etcd; e.CA+e.Cert+e.Key == "" && slices.ContainsFunc(e.Endpoints, secure) {
		e.CA, e.Cert, e.Key = filepath.Join(s.Dir, "ca.crt"), filepath.Join(s.Dir, "host.crt"), s.KeyFile()
	}
	s.Snapshots.Dir = cmp.Or(s.Snapshots.Dir, filepath.Join(s.Data, "snapshots"))
	s.Member.DataDir = cmp.Or(s.Member.DataDir, filepath.Join(s.Data, "etcd"))
}

// completeK3s fills in the paths of K3s's own files.
func (s *Settings) completeK3s() {
	if e := &s.Etcd; e.CA+e.Cert+e.Key == "" {
		e.CA, e.Cert, e.Key = s.K3s.EtcdTLS()
	}
	s.Agent.Dir = cmp.Or(s.Agent.Dir, filepath.Join(s.K3s.DataDir, "suffrage")) // usually on the datastore's filesystem
	s.Member.DataDir = cmp.Or(s.Member.DataDir, s.K3s.Datastore())
	if list, err := s.HostList().LoadList(); err == nil && s.Kubernetes.Kubeconfig == "" { // suffrage init and join keep it there
		s.Kubernetes.Kubeconfig = filepath.Join(standby.Kept(s.Data), admission.KubeconfigFile)
		s.Kubernetes.Servers = ListedAddresses(s.HostList())
		if self, isListed := list.Roster().ByName(s.Host); isListed {
			s.Kubernetes.Local = self.Address.String()
		}
	}
}

// LacksEtcdCertificates reports whether K3s has given this host no certificates for etcd. Only its
// servers get them. A former server has them until they expire, because nothing renews them there.
func (s Settings) LacksEtcdCertificates() bool {
	if _, cert, _ := s.K3s.EtcdTLS(); !s.Distro().Embedded || s.Etcd.Cert != cert {
		return false
	}
	if _, err := os.Stat(s.Etcd.Cert); err != nil || host.Fenced(s.Data) == nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	own, err := tls.LoadX509KeyPair(s.Etcd.Cert, s.Etcd.Key)
	return err == nil && time.Now().After(own.Leaf.NotAfter)
}

// Refreshed returns the settings with the etcd endpoints of the current host list.
func (s Settings) Refreshed() Settings {
	if s.listed {
		if e := s.listedEndpoints(); len(e) > 0 {
			s.Etcd.Endpoints = e
		}
	}
	return s
}

// listedEndpoints are the etcd client URLs of all hosts on the signed list, since each may vote one day.
func (s Settings) listedEndpoints() []string {
	l, err := s.HostList().LoadList()
	if err != nil {
		return nil // a fleet without a list, or one whose list the next command complains about
	}
	var out []string
	for _, h := range l.Hosts {
		out = append(out, etcdURL(h, 2379))
	}
	return etcd.Endpoints(out)
}

func etcdURL(h identity.RosterHost, port uint16) string {
	u := url.URL{Scheme: "https", Host: netip.AddrPortFrom(h.Address, port).String()}
	return u.String()
}

// PeerURL returns the etcd peer URL of a host.
func PeerURL(roster *identity.Roster, host string) string {
	h, _ := roster.ByName(host)
	return etcdURL(h, 2380)
}

// ListedAddresses returns a function that reads the addresses on a signed list. Each may run an API
// server.
func ListedAddresses(from identity.Source) func() []string {
	return func() (out []string) {
		l, err := from.LoadList()
		if err != nil {
			return nil
		}
		for _, h := range l.Hosts {
			out = append(out, h.Address.String())
		}
		return out
	}
}

// Founders returns the first members and their peer URLs, once all are on the signed list.
func (s Settings) Founders() map[string]string {
	l, err := s.HostList().LoadList()
	if err != nil {
		return nil
	}
	hosts, all := l.Founders()
	if !all {
		return nil
	}
	out := map[string]string{}
	for _, h := range hosts {
		out[h.Name] = etcdURL(h, 2380)
	}
	return out
}

// IsFirstVoter reports whether the signed list has this host among the first voters.
func (s Settings) IsFirstVoter() bool {
	l, err := s.HostList().LoadList()
	return err == nil && slices.Contains(l.First, s.Host)
}

// KeyFile returns the path of this host's private key.
func (s Settings) KeyFile() string { return filepath.Join(s.Dir, "host.key") }

// HostList is where every process and command of this host reads who belongs to the fleet.
func (s Settings) HostList() identity.Source {
	return identity.Source{Roster: filepath.Join(s.Dir, "roster.yaml"), List: filepath.Join(s.Data, "fleet", "hosts.signed"), Authority: filepath.Join(s.Dir, "ca.crt")}
}

// RosterFile is the file that has the hosts now: the signed list, or the roster.
func (s Settings) RosterFile() string { return s.HostList().Path() }

// RecordsDir is where the inputs of changed decisions are kept.
func (s Settings) RecordsDir() string {
	return cmp.Or(s.Controller.Records, filepath.Join(s.Data, "decisions"))
}

// AuthorityDir is the folder of the fleet's authority, beside the data directory. No other process can read it.
func (s Settings) AuthorityDir() string { return s.Data + "-authority" }

// Files under dir that a client of the datastore endpoint shows.
const (
	DatastoreCert = "datastore.crt"
	DatastoreKey  = "datastore.key"
)

// ListEntry returns the signed list and this host's entry in it.
func (s Settings) ListEntry() (l *identity.List, h identity.RosterHost, ok bool) {
	l, err := s.HostList().LoadList()
	if err != nil {
		return nil, h, false
	}
	h, ok = l.Roster().ByName(s.Host)
	return l, h, ok
}

// AddressLost reports whether no interface of this host has the address that the signed list gives it.
func (s Settings) AddressLost() bool {
	_, h, ok := s.ListEntry()
	return ok && !HasAddress(h.Address)
}

// HasAddress reports whether an interface of this host has the address.
func HasAddress(a netip.Addr) bool {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return true // nobody knows
	}
	for _, i := range all {
		if p, err := netip.ParsePrefix(i.String()); err == nil && p.Addr().Unmap() == a || a.IsLoopback() {
			return true
		}
	}
	return false
}

// Agentless reports whether no host runs an agent: somebody else runs etcd, and this host
// has neither a key nor a roster.
func (s Settings) Agentless() bool {
	absent := func(path string) bool {
		_, err := os.Lstat(path)
		return errors.Is(err, fs.ErrNotExist)
	}
	return !s.Distro().MovesVotes && absent(s.KeyFile()) && absent(s.RosterFile())
}

// Standing reads which datastore, fence and cluster record this host has.
func (s Settings) Standing() (host.Standing, error) {
	here, err := host.StandingOf(s.Data, s.Member.DataDir, founding.Identity)
	if s.Distro().Embedded && here.Datastore {
		record, _ := k3sconfig.ReadAdditionsRecord(s.K3s.ConfigDir) // only root can read it, and the rest holds without it
		here.OtherVoters = record.Voters
	}
	return here, err
}
