// Package standbytest has a host in a directory, with its systemd, its owner and K3s's scripts. It shares no code with the
// packages standby and leaving, whose tests use it.
package standbytest

import (
	"crypto/sha256"
	"debug/buildinfo"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/deploy"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/version"
	"suffrage/internal/datastore/member"
)

// The paths of a host that has the defaults.
const (
	Data         = "/var/lib/suffrage"
	K3sDataDir   = "/var/lib/rancher/k3s"
	K3sDatastore = K3sDataDir + "/server/db/etcd"
	K3sConfig    = "/etc/rancher/k3s/config.yaml"

	dropInDir       = "/etc/systemd/system"
	localUnitDir    = "/usr/local/lib/systemd/system"
	packagedUnitDir = "/usr/lib/systemd/system"
	localProgram    = "/usr/local/bin/suffrage"
	packagedProgram = "/usr/bin/suffrage"
)

// Machine is the host h4. It is set up as docs/6-other/by-hand.md says, up to standby prepare.
type Machine struct {
	T *testing.T
	// Top is the directory that stands for its /.
	Top   string
	Units *Systemd
	// Listed is its entry in the host list, and Etcd the settings of Suffrage's own etcd.
	Listed identity.RosterHost
	Etcd   member.Config

	authority *identity.Authority
	key       *identity.Key
}

// New returns a host without K3s.
func New(t *testing.T) *Machine {
	t.Helper()
	m := NewAt(t, t.TempDir())
	m.Put("/proc/self/net/tcp", "  sl\n")
	m.Put("/proc/sys/kernel/hostname", "H4\n")
	m.Put("/proc/sys/user/max_user_namespaces", "96000\n")
	return m
}

// NewAt is New for a top directory that has a /proc already.
func NewAt(t *testing.T, top string) *Machine {
	t.Helper()
	m := &Machine{T: t, Top: top, Units: &Systemd{root: top, Running: map[string]bool{}, Waiting: map[string]bool{}}}
	for _, d := range []string{"/etc/suffrage", dropInDir, "/etc/polkit-1/rules.d", "/usr/local/bin", "/usr/local/lib", "/var/lib"} {
		m.Must(os.MkdirAll(m.Path(d), 0o755))
	}

	var err error
	m.key, err = identity.GenerateKey()
	m.Must(err)
	m.Must(m.key.Save(m.Path("/etc/suffrage/host.key")))
	m.authority, err = identity.NewAuthority(m.Path("/etc/suffrage"))
	m.Must(err)
	address := netip.MustParseAddr("100.64.0.4")
	m.Listed = identity.RosterHost{Name: "h4", Address: address, Port: identity.DefaultPort, Fingerprint: m.key.Fingerprint()}
	m.Sign(address, 0)

	m.Etcd = member.DefaultConfig()
	e := &m.Etcd
	e.Name, e.DataDir, e.ListenPeer, e.ListenClient = "h4", Data+"/etcd", "https://100.64.0.4:2380", "https://100.64.0.4:2379"
	e.CA, e.Cert, e.Key = "/etc/suffrage/ca.crt", "/etc/suffrage/host.crt", "/etc/suffrage/host.key"

	self, err := os.Executable()
	m.Must(err)
	m.Must(os.Symlink(self, m.Path(localProgram)))
	m.Put("/etc/passwd", fmt.Sprintf("root:x:0:0::/root:/bin/sh\nsuffrage:x:%d:%d::/:/bin/sh\n", os.Getuid(), os.Getgid()))
	m.Must(m.Units.Reload(t.Context()))
	return m
}

// Version returns what the test's own binary calls itself.
func (m *Machine) Version() string {
	built, err := buildinfo.ReadFile(m.Path(localProgram))
	m.Must(err)
	return version.Of(built).String()
}

// InstallPackage puts the package's files in place. more are further units of Suffrage.
func (m *Machine) InstallPackage(more ...string) {
	m.T.Helper()
	m.Must(os.MkdirAll(m.Path("/usr/bin"), 0o755))
	m.Must(os.Rename(m.Path(localProgram), m.Path(packagedProgram)))
	install := func(name, to string) {
		text, err := deploy.Systemd.ReadFile("systemd/" + name)
		m.Must(err)
		m.Put(to, strings.ReplaceAll(string(text), localProgram, packagedProgram))
	}
	for _, name := range []string{"agent", "member", "controller", "run@", "handover"} {
		more = append(more, "suffrage-"+name+".service")
	}
	for _, unit := range more {
		install(unit, packagedUnitDir+"/"+unit)
	}
	install("suffrage.rules", "/usr/share/polkit-1/rules.d/50-suffrage.rules")
}

// Path returns where the test finds a path of the host.
func (m *Machine) Path(path string) string { return filepath.Join(m.Top, path) }

// Has reports whether a file exists.
func (m *Machine) Has(path string) bool {
	_, err := os.Lstat(m.Path(path))
	return err == nil
}

// Sign issues the host's certificate for an address.
func (m *Machine) Sign(address netip.Addr, validity time.Duration) {
	m.T.Helper()
	h := m.Listed
	h.Address = address
	roster, err := identity.NewRoster([]identity.RosterHost{h})
	m.Must(err)
	csr, err := identity.Request(m.key, h.Name, address)
	m.Must(err)
	pem, err := m.authority.Sign(csr, roster, validity)
	m.Must(err)
	m.Put("/etc/suffrage/host.crt", string(pem))
}

// Put writes a file, and makes its folders.
func (m *Machine) Put(path, text string) {
	m.T.Helper()
	m.Must(os.MkdirAll(filepath.Dir(m.Path(path)), 0o755))
	m.Must(os.WriteFile(m.Path(path), []byte(text), 0o644))
}

// Must ends the test after an error.
func (m *Machine) Must(err error) {
	m.T.Helper()
	if err != nil {
		m.T.Fatal(err)
	}
}

// Tree describes every file of the host in one line.
func (m *Machine) Tree() (out []string) {
	m.T.Helper()
	m.Must(filepath.WalkDir(m.Top, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		st := info.Sys().(*syscall.Stat_t)
		line := fmt.Sprintf("%s %s %d:%d", strings.TrimPrefix(path, m.Top), info.Mode(), st.Uid, st.Gid)
		if info.Mode().IsRegular() {
			b, err := os.ReadFile(path)
			m.Must(err)
			line += " " + fmt.Sprintf("%x", sha256.Sum256(b)) + " " + info.ModTime().String()
		}
		out = append(out, line)
		return nil
	}))
	return out
}
