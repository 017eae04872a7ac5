package recovery

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	etcdversion "go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/disk"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/standby"
	"suffrage/internal/host/standby/standbytest"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/rules/distro"
)

// The kinds of hosts. K3s has founded the cluster on the first server.
const (
	firstServer  = "first server"
	secondServer = "second server"
	promoted     = "promoted agent"
	formerServer = "former server"
	plainAgent   = "agent"
	// returnedServer has lost its vote and got it back. The owner has set no token there.
	returnedServer = "returned first server"
	// readdressed has its node-ip from cluster readdress.
	readdressed = "readdressed server"
)

// The states of a host's datastore. K3s does not run in any.
const (
	stateMember = "member"
	// stateRemoved is also what K3s's own reset leaves.
	stateRemoved = "removed"
	// stateReplaced has the proof of Suffrage's restore, and stateRestored, after K3s's own, has none.
	stateReplaced = "replaced"
	stateRestored = "restored by K3s"
	stateMissing  = "missing"
	// stateOnlySQLite lacks it too, and has the database of K3s's time before etcd.
	stateOnlySQLite = "missing beside SQLite"
	// stateUnmounted is an empty mount point. stateUnlinked is a link that leads nowhere, with a replaced datastore behind it.
	stateUnmounted = "not mounted"
	stateUnlinked  = "replaced and not mounted"
)

// What the owner's config.yaml does to the carried settings.
const (
	settingsShown       = ""
	settingsHiddenEqual = "hidden by the same"
	settingsHiddenOther = "hidden by others"
)

type hostCase struct {
	kind, state, settings string
	// isEdited says that the owner has changed Suffrage's settings file, and its drop-ins for K3s.
	isEdited bool
}

func (c hostCase) String() string {
	return strings.TrimSpace(fmt.Sprintf("%s, %s, edited %t %s", c.kind, c.state, c.isEdited, c.settings))
}

func (c hostCase) isServer() bool { return c.kind != formerServer && c.kind != plainAgent }

func (c hostCase) isMissing() bool { return c.state == stateMissing || c.state == stateOnlySQLite }

func (c hostCase) isOld() bool {
	return slices.Contains([]string{stateRemoved, stateReplaced, stateRestored, stateUnlinked}, c.state)
}

func listHostCases() (all []hostCase) {
	for _, kind := range []string{firstServer, secondServer, promoted, formerServer, plainAgent, returnedServer, readdressed} {
		states := []string{stateMember, stateReplaced, stateUnmounted, stateUnlinked}
		if (hostCase{kind: kind}).isServer() { // only they have a datastore to lose
			states = append(states, stateRemoved, stateRestored, stateMissing, stateOnlySQLite)
		}
		carried := []string{settingsShown}
		if kind == promoted {
			carried = append(carried, settingsHiddenEqual, settingsHiddenOther)
		}

		for _, state := range states {
			for _, settings := range carried {
				all = append(all, hostCase{kind, state, settings, false}, hostCase{kind, state, settings, true})
			}
		}
	}
	return all
}

const (
	presentAddress = "127.0.0.2"
	carriedSecret  = "hunter2"
	ownersVariable = "HTTP_PROXY=http://proxy:3128"
	k3sDropIns     = standbytest.K3sConfig + ".d"
	// unmountedDisk has K3s's data while their disk is missing.
	unmountedDisk = "/var/lib/disk"

	nodeIP        = "node-ip: 127.0.0.4\n"
	agentsConfig  = "node-name: h4\n" + nodeIP
	serversConfig = agentsConfig + "cluster-cidr: 10.1.0.0/16\netcd-s3-secret-key: " + carriedSecret + "\ndisable: [traefik, servicelb]\n"
	othersConfig  = agentsConfig + "cluster-cidr: 10.2.0.0/16\netcd-s3-secret-key: other\ndisable: [metrics-server]\n"
)

// otherHosts is h1 at presentAddress, with its etcd and the CA of its new fleet.
type otherHosts struct {
	etcdserverpb.UnimplementedClusterServer
	members atomic.Pointer[etcdserverpb.MemberListResponse]

	authority, code string
	// certificate has the key too, and is for both ends of a connection to etcd.
	certificate string
	// datastore is that of h4, before anything has happened.
	datastore savedFiles
	ids       member.Identity
}

func (o *otherHosts) MemberList(context.Context, *etcdserverpb.MemberListRequest) (*etcdserverpb.MemberListResponse, error) {
	return o.members.Load(), nil
}

func startOtherHosts(t *testing.T) *otherHosts {
	for _, dir := range []string{"/run", "/usr/lib/systemd", "/etc", "/usr/local", "/var/lib"} {
		if durable.Exists(dir) {
			must(t, unix.Mount(disk.LabMount, dir, "tmpfs", 0, "mode=755"))
		}
	}
	o := &otherHosts{}

	public, private, keyErr := ed25519.GenerateKey(nil)
	names := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.ParseIP(presentAddress)}}
	cert, certErr := x509.CreateCertificate(rand.Reader, names, names, public, private)
	key, encodeErr := x509.MarshalPKCS8PrivateKey(private)
	listener, err := net.Listen("tcp", presentAddress+":2379")
	must(t, keyErr, certErr, encodeErr, err)
	o.certificate = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))

	etcd := grpc.NewServer(grpc.Creds(credentials.NewServerTLSFromCert(&tls.Certificate{Certificate: [][]byte{cert}, PrivateKey: private})))
	etcdserverpb.RegisterClusterServer(etcd, o)
	go etcd.Serve(listener) //nolint:errcheck // it ends with the test
	t.Cleanup(etcd.Stop)

	// Each cell copies the datastore, and its files are mostly empty.
	wal.SegmentSizeBytes = 4096
	peers := map[string]string{"h1": "https://" + presentAddress + ":2380", "h2": "https://127.0.0.3:2380", "h4": "https://127.0.0.4:2380"}
	must(t, os.MkdirAll(filepath.Dir(standbytest.K3sDatastore), 0o700), member.Create(standbytest.K3sDatastore, "h4", peers, "test"))
	o.ids, err = member.IdentityOf(standbytest.K3sDatastore)
	must(t, err, os.Truncate(standbytest.K3sDatastore+"/member/snap/db", 64<<10))
	o.datastore = saveFiles(t, standbytest.K3sDatastore)
	return o
}

// serve lets h1's etcd answer as it does when h4 is in this state.
func (o *otherHosts) serve(t *testing.T, c hostCase) {
	cluster, clusterErr := strconv.ParseUint(o.ids.Cluster, 16, 64)
	own, ownErr := strconv.ParseUint(o.ids.Member, 16, 64)
	must(t, clusterErr, ownErr)

	list := &etcdserverpb.MemberListResponse{Header: &etcdserverpb.ResponseHeader{ClusterId: cluster},
		Members: []*etcdserverpb.Member{{ID: 1, Name: "h1", PeerURLs: []string{"https://" + presentAddress + ":2380"}}}}
	switch {
	case c.isOld() && c.state != stateRemoved:
		list.Header.ClusterId++
	case !c.isOld() && c.isServer():
		list.Members = append(list.Members, &etcdserverpb.Member{ID: own, Name: "h4", PeerURLs: []string{"https://127.0.0.4:2380"}})
	}
	o.members.Store(list)
}

// departingHost is h4, with the usual paths.
type departingHost struct {
	*standbytest.Machine
	hostCase
	others *otherHosts
	ownersMemory
}

// ownersMemory is what has happened to a host, beside its files.
type ownersMemory struct {
	history        []string
	typed, printed string
	lacksProgram   bool
}

var hostDirs = []string{"/etc", "/usr/local", "/var/lib"}

func newDepartingHost(t *testing.T, others *otherHosts, c hostCase) *departingHost {
	savedFiles{}.restore(t, hostDirs...)
	h := &departingHost{Machine: standbytest.NewAt(t, "/"), hostCase: c, others: others}
	h.Units.ShowsEnvironmentFiles = true
	machinetest.UseManager(t, h.Units)
	others.serve(t, c)
	at, code := startInvitingCA(t, "/run/"+rand.Text(), presentAddress, etcdversion.Version) // a CA limits the tries of one host
	others.authority, others.code = at.String(), code

	h.installK3s()
	signer := h.joinFleet()
	h.changeRole()
	h.startOnce()
	if c.isEdited {
		h.editFiles()
	}
	h.damage(signer)
	return h
}

func (h *departingHost) installK3s() {
	unit, command, config := standbytest.AgentUnit, "agent", agentsConfig
	variables := "K3S_URL=https://127.0.0.3:6443\nK3S_TOKEN=token\n"
	switch h.kind {
	case firstServer, formerServer, returnedServer:
		unit, command, config, variables = standbytest.ServerUnit, "server --cluster-init", serversConfig, ""
	case secondServer, readdressed:
		unit, command, config = standbytest.ServerUnit, "server", serversConfig
	}

	h.StageK3s("v1.36.3+k3s1")
	h.Put("/etc/systemd/system/"+unit, strings.ReplaceAll(standbytest.RenderK3sUnit(unit, command), "\\\n", ""))
	h.Put("/etc/systemd/system/"+unit+".env", variables)
	h.Put(standbytest.K3sConfig, config)
	h.Put("/var/lib/kubelet/cpu_manager_state", "")
	h.Put(standbytest.K3sDataDir+"/agent/server-ca.crt", "ca")
	h.Must(h.Units.Enable(h.T.Context(), unit, true))
	h.Must(h.Units.Reload(h.T.Context()))
	if unit == standbytest.ServerUnit {
		h.addServerData()
	}
}

func (h *departingHost) addServerData() {
	h.others.datastore.restore(h.T, standbytest.K3sDatastore)
	h.Put(standbytest.K3sDatastore+"/name", "h4")
	h.Put(standbytest.K3sDataDir+"/server/token", "token\n")
	ca, cert, key := distro.K3s.Paths.EtcdTLS()
	for _, file := range []string{ca, cert, key} {
		h.Put(file, h.others.certificate)
	}
}

// joinFleet returns the key of h1, which is on the host list.
func (h *departingHost) joinFleet() *identity.Key {
	h.Put(settings.DefaultPath, "# Written by 'suffrage join'.\nhost: h4\nflavour: k3s\nagent:\n  unit: k3s.service\n")
	s, readErr := settings.Read(settings.DefaultPath)
	ca, caErr := identity.LoadAuthority("/etc/suffrage")
	key, keyErr := identity.GenerateKey()
	h.Must(errors.Join(readErr, caErr, keyErr))

	h.Listed.Address = netip.MustParseAddr("127.0.0.4")
	h1 := identity.RosterHost{Name: "h1", Address: netip.MustParseAddr(presentAddress), Port: identity.DefaultPort,
		Fingerprint: key.Fingerprint()}
	list, err := ca.SignList(identity.List{Number: 1, Hosts: []identity.RosterHost{h1, h.Listed}, Voters: 3,
		Authority: netip.AddrPortFrom(h1.Address, 7499)})
	h.Must(errors.Join(err, os.MkdirAll(standby.Kept(s.Data), 0o755)))
	h.Must(s.HostList().Write(list))
	h.Must(h.prepare())
	return key
}

func (h *departingHost) prepare() error {
	here, err := hostcheck.LoadStandby(settings.DefaultPath)
	h.Must(err)
	here.K3s.Voters = []string{presentAddress}
	_, err = here.Prepare(h.T.Context(), false)
	return err
}

// changeRole writes what a swap or a new address leaves.
func (h *departingHost) changeRole() {
	switch h.kind {
	case promoted:
		h.Must(os.Remove(standbytest.Data + "/fence.json"))
		h.Put(standbytest.Data+"/role.json", `{"role": "voter"}`)
		h.Put(k3sDropIns+"/99-suffrage.yaml", "server: https://"+presentAddress+":6443\ncluster-init: false\n")
		h.Put(k3sDropIns+"/suffrage-carried.yaml", strings.TrimPrefix(serversConfig, agentsConfig))
		h.addServerData()
	case formerServer:
		h.Put(standbytest.Data+"/fence.json", `{"operation": "op"}`)
		h.Put(standbytest.Data+"/role.json", `{"role": "standby"}`)
		h.Put(k3sDropIns+"/99-suffrage.yaml", "server: https://"+presentAddress+":6443\n")
		h.Must(os.RemoveAll(standbytest.K3sDatastore))
		h.Must(datafence.Set(standbytest.K3sDatastore))
	case returnedServer:
		h.Put(standbytest.Data+"/role.json", `{"role": "voter"}`)
		h.Put(k3sDropIns+"/99-suffrage.yaml", "server: https://"+presentAddress+":6443\ncluster-init: false\n")
	case readdressed:
		h.Put(standbytest.K3sConfig, strings.Replace(serversConfig, nodeIP, "", 1))
		h.Put(k3sDropIns+"/99-suffrage.yaml", nodeIP)
	}
}

// retryStart does what a unit of K3s does every few seconds while its start is refused.
func (h *departingHost) retryStart() {
	if here, err := hostcheck.LoadStandby(settings.DefaultPath); err == nil { // a host that has left has no such unit
		hostcheck.UpdateAdditions(h.T.Context(), here, io.Discard)
	}
}

// startOnce does what each start of K3s does. In between a playbook may write the servers' config.yaml.
func (h *departingHost) startOnce() {
	configs := map[string]string{settingsHiddenEqual: serversConfig, settingsHiddenOther: othersConfig}
	for range 2 {
		here, err := hostcheck.LoadStandby(settings.DefaultPath)
		h.Must(err)
		k, err := here.Guest(h.T.Context())
		h.Must(err)
		_, err = k.Update(h.T.Context(), guest.Facts{})
		h.Must(err)
		if h.settings != settingsShown {
			h.Put(standbytest.K3sConfig, configs[h.settings])
		}
	}
}

func (h *departingHost) editFiles() {
	add := func(file, text string) {
		was, err := os.ReadFile(file)
		h.Must(err)
		h.Put(file, string(was)+text)
	}
	add(settings.DefaultPath, "snapshots: {keep: 9}\n")
	for _, unit := range standbytest.RoleUnits {
		add("/etc/systemd/system/"+unit+".d/suffrage.conf", "Environment="+ownersVariable+"\n")
	}
	h.Must(h.Units.Reload(h.T.Context()))
}

// damage brings the datastore into its state. A server that does not start waits for systemd's next try.
func (h *departingHost) damage(signer *identity.Key) {
	if h.state == stateReplaced || h.state == stateUnlinked {
		s, err := settings.Read(settings.DefaultPath)
		h.Must(err)
		h.Must(s.HostList().KeepReplacement(signer.SignReplacement(h.others.ids.Cluster, time.Now())))
	}

	switch h.state {
	case stateMissing:
		h.Must(os.RemoveAll(filepath.Dir(standbytest.K3sDatastore)))
	case stateOnlySQLite:
		h.Must(os.RemoveAll(standbytest.K3sDatastore))
		h.Put(standbytest.K3sDataDir+"/server/db/state.db", "")
	case stateUnmounted:
		h.Must(errors.Join(os.Rename(standbytest.K3sDataDir, unmountedDisk), os.Mkdir(standbytest.K3sDataDir, 0o755)))
	case stateUnlinked:
		h.Must(errors.Join(os.Rename(standbytest.K3sDataDir, unmountedDisk), os.Symlink("/mnt/no-such-disk", standbytest.K3sDataDir)))
	}

	// After K3s's own procedures, the owner has stopped it.
	isStopped := slices.Contains([]string{stateMember, stateRemoved, stateRestored}, h.state)
	h.Units.Waiting[standbytest.ServerUnit] = h.isServer() && !isStopped
}

// savedHost is a host at one moment.
type savedHost struct {
	files            savedFiles
	running, waiting map[string]bool
	ownersMemory
}

func (h *departingHost) save() savedHost {
	return savedHost{saveFiles(h.T, hostDirs...), maps.Clone(h.Units.Running), maps.Clone(h.Units.Waiting), h.ownersMemory}
}

func (h *departingHost) restore(s savedHost) {
	s.files.restore(h.T, hostDirs...)
	h.Units.Running, h.Units.Waiting, h.ownersMemory = maps.Clone(s.running), maps.Clone(s.waiting), s.ownersMemory
	h.history = slices.Clone(h.history)
	h.Must(h.Units.Reload(h.T.Context()))
}

// hasSameFiles ignores the locks that a refused command leaves.
func (s savedHost) hasSameFiles(other savedHost) bool {
	isLock := func(f savedFile) bool { return strings.HasSuffix(f.path, "lock") || f.mode.IsDir() }
	return slices.Equal(slices.DeleteFunc(slices.Clone(s.files), isLock), slices.DeleteFunc(slices.Clone(other.files), isLock))
}

// savedFile has the target of a link as its content.
type savedFile struct {
	path, content string
	mode          fs.FileMode
}

type savedFiles []savedFile

func saveFiles(t *testing.T, dirs ...string) (all savedFiles) {
	for _, dir := range dirs {
		must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			if err != nil {
				return err
			}
			f := savedFile{path: path, mode: info.Mode()}
			switch {
			case f.mode.IsRegular():
				content, readErr := os.ReadFile(path)
				f.content, err = string(content), readErr
			case !f.mode.IsDir():
				f.content, err = os.Readlink(path)
			}
			all = append(all, f)
			return err
		}))
	}
	return all
}

// restore first empties the directories.
func (all savedFiles) restore(t *testing.T, dirs ...string) {
	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir) // a missing one is empty
		for _, e := range entries {
			must(t, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	for _, f := range all {
		switch {
		case f.mode.IsDir():
			must(t, os.MkdirAll(f.path, f.mode.Perm()))
		case f.mode.IsRegular():
			must(t, os.WriteFile(f.path, []byte(f.content), f.mode.Perm()))
		default:
			must(t, os.Symlink(f.content, f.path))
		}
	}
}
