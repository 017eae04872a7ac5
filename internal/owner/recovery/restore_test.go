package recovery

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/protobuf/proto"

	"suffrage/internal/base/procedure"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/owner/unfinished"
	"suffrage/snapshots"
)

var errKilled = errors.New("killed")

// lostFleet is what is left of h1, h2 and h3. The host that restores has 127.0.0.1.
type lostFleet struct {
	t       *testing.T
	members map[string]string
	h2      net.Listener // closed unless a test wants h2 to answer
	bundle  string
	key     bundle.Key
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func newBundleKey(t *testing.T) bundle.Key {
	private, _, err1 := bundle.NewKey()
	key, err2 := bundle.ReadKey(strings.NewReader(private))
	must(t, err1, err2)
	return key
}

func newLostFleet(t *testing.T, flavour string) *lostFleet {
	dir := t.TempDir()
	h2, err := net.Listen("tcp", "127.0.0.2:0")
	must(t, err)
	t.Cleanup(func() { h2.Close() })
	f := &lostFleet{t: t, h2: h2, bundle: filepath.Join(dir, "fleet.age"), key: newBundleKey(t),
		members: map[string]string{"h1": "http://127.0.0.1:1", "h2": "http://" + h2.Addr().String(), "h3": "http://127.0.0.3:1"}}
	must(t, member.Create(filepath.Join(dir, "etcd"), "h1", f.members, "old"))
	putKey(t, filepath.Join(dir, "etcd"), "/suffrage/settings", `{"values":{"member.quota":"3GiB"}}`)
	saved, err := snapshots.Copy(t.Context(), filepath.Join(dir, "etcd"), "h1", dir)
	must(t, err)
	snapshot, err := os.ReadFile(saved.Path)
	var file bytes.Buffer
	c := bundle.Content{Manifest: bundle.Manifest{Flavour: flavour}, Files: map[string][]byte{bundle.K3sToken: []byte("K10abc::server:old\n")}}
	must(t, err, bundle.Write(&file, f.key.Recipients(), c, bytes.NewReader(snapshot), saved.Size))
	must(t, os.WriteFile(f.bundle, file.Bytes(), 0o600))
	return f
}

// putKey writes the first key of a stopped datastore.
func putKey(t *testing.T, datastore, key, value string) {
	db, err1 := bbolt.Open(filepath.Join(datastore, "member", "snap", "db"), 0o600, nil)
	entry, err2 := proto.Marshal(&mvccpb.KeyValue{Key: []byte(key), Value: []byte(value), CreateRevision: 2, ModRevision: 2, Version: 1})
	must(t, err1, err2)
	must(t, db.Update(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("key")).Put(mvcc.RevToBytes(mvcc.Revision{Main: 2}, mvcc.NewRevBytes()), entry)
	}), db.Close())
}

// newHost returns the settings file of a host whose files are in a folder of the test.
func (f *lostFleet) newHost(more string) string {
	root := f.t.TempDir()
	path := filepath.Join(root, "etc", "suffrage.yaml")
	text := strings.ReplaceAll("host: h1\ndir: ROOT/etc\ndata: ROOT/data\n"+more, "ROOT", root)
	must(f.t, os.Mkdir(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600))
	return path
}

// newSurvivor is h1 with its datastore and its CA.
func (f *lostFleet) newSurvivor() string {
	path := f.newHost("")
	r := f.restorer(path, founding.Own)
	e, _ := r.newInstaller(f.t.Context(), r.Options)
	_, err := e.CreateFleet(f.t.Context(), 3)
	must(f.t, err, member.Create(e.Settings.Member.DataDir, "h1", f.members, "old"))
	return path
}

// restorer is a new process, on a host without systemd.
func (f *lostFleet) restorer(path, from string) *restorer {
	load := func() settings.Settings {
		s, err := settings.Load(path)
		must(f.t, err)
		return s
	}
	finder := localk3s.Finder{Systemd: machinetest.Services{}, Root: f.t.TempDir()}
	r := &restorer{localHost: localHost{s: load(), hasConfig: true, finder: finder, hasAddress: func(a netip.Addr) bool { return a.String() == "127.0.0.1" }}}
	r.Config, r.From, r.Address = path, from, "127.0.0.1"
	r.Key = func() (bundle.Key, error) { return f.key, nil }
	r.newInstaller = func(_ context.Context, o install.Options) (*install.Installer, error) {
		return &install.Installer{Options: o, Settings: load(), HasConfig: true, Finder: finder, UID: os.Getuid(), GID: os.Getgid()}, nil
	}
	return r
}

// restore runs all steps but those that need systemd. It dies after the step killAfter, before that is
// recorded.
func (r *restorer) restore(ctx context.Context, killAfter string, ran *[]string) error {
	return r.confirmAndRestore(ctx, func(string) error { return nil }, killAfter, ran)
}

func (r *restorer) confirmAndRestore(ctx context.Context, confirm func(string) error, killAfter string, ran *[]string) error {
	unlock, err := r.lockWorkDir()
	if err != nil {
		return err
	}
	defer unlock()
	if err := r.resumeOrPlan(ctx); err != nil {
		return err
	}
	if !r.resumes {
		if err := confirm(r.confirmationPhrase()); err != nil {
			return err
		}
	}
	p := r.newProcedure()
	p.Steps = slices.DeleteFunc(p.Steps, func(s procedure.Step) bool { return s.Name == "fleet" })
	for i, step := range p.Steps {
		if step.Title == "" {
			continue
		}
		p.Steps[i].Do = func(ctx context.Context) (err error) {
			if *ran = append(*ran, step.Name); step.Name != "start" && step.Name != "accept" {
				err = step.Do(ctx)
			}
			if err == nil && step.Name == killAfter {
				err = errKilled
			}
			return err
		}
	}
	return r.checkAndRun(ctx, p)
}

func TestRestoreContinuesAfterEachStep(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	f := newLostFleet(t, "etcd")
	f.h2.Close()
	old, err := member.IdentityIn(f.members, "h1", "old")
	must(t, err)
	for from, newHost := range map[string]func() string{f.bundle: func() string { return f.newHost("") }, founding.Own: f.newSurvivor} {
		var names []string
		for _, step := range f.restorer(f.newHost(""), from).listSteps() {
			if step.Title != "" {
				names = append(names, step.Name)
			}
		}
		for i, name := range names {
			path, ran := newHost(), []string{}
			r := f.restorer(path, from)
			must(t, unfinished.CheckRestoreComplete(path))
			oldCA, _ := os.ReadFile(r.s.HostList().Authority)
			if err := r.restore(t.Context(), name, &ran); !errors.Is(err, errKilled) {
				t.Fatalf("from %s, until %s: %v", from, name, err)
			}
			if unfinished.CheckNoRestore(r.s) == nil {
				t.Errorf("after %s a plain init would make an empty cluster", name)
			}
			if err := unfinished.CheckRestoreComplete(path); err == nil || !strings.Contains(err.Error(), "sudo suffrage init --from "+from+" --config "+path+"\n") {
				t.Errorf("after %s, status says: %v", name, err)
			}
			if err := f.restorer(path, founding.Latest).restore(t.Context(), "", &ran); err == nil || !strings.Contains(err.Error(), "init --from "+from) {
				t.Errorf("after %s, with other data: %v", name, err)
			}
			r = f.restorer(path, from)
			r.Key = nil // it asks for no key and no confirmation again
			if err := r.confirmAndRestore(t.Context(), nil, "", &ran); err != nil {
				t.Fatalf("from %s, killed after %s: %v", from, name, err)
			}
			again := i
			if from == founding.Own && name == "copy" { // the old datastore is still in place
				again = 0
			}
			if want := slices.Concat(names[:i+1], names[again:]); !slices.Equal(ran, want) {
				t.Errorf("it ran %v, want %v", ran, want)
			}
			here, err1 := r.s.Standing()
			list, err2 := r.s.HostList().LoadList()
			ca, err3 := os.ReadFile(r.s.HostList().Authority)
			must(t, err1, err2, err3)
			if !here.Record.Made || here.Cluster != here.Record.ID || here.Cluster == old.Cluster || list.Voters != 1 || r.state.Voters != 3 || !MadeByRestore(here.Record) || bytes.Equal(ca, oldCA) {
				t.Errorf("from %s, killed after %s: %+v with %d voters, old CA %t", from, name, here, list.Voters, bytes.Equal(ca, oldCA))
			}
			if from == founding.Own && (len(here.Aside) != 1 || here.Aside[0].Cluster != old.Cluster) {
				t.Errorf("killed after %s, it kept %v", name, here.Aside)
			}
		}
	}
}

// digests has all files of the host with this settings file.
func digests(t *testing.T, config string) map[string][32]byte {
	all := map[string][32]byte{}
	must(t, filepath.WalkDir(filepath.Dir(filepath.Dir(config)), func(path string, _ fs.DirEntry, err error) error {
		data, _ := os.ReadFile(path) // a directory has none
		all[path] = sha256.Sum256(data)
		return err
	}))
	return all
}

func TestRefusedRestoreChangesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	f := newLostFleet(t, "etcd")
	path := f.newSurvivor()
	before := digests(t, path)
	confirm := func(string) error { return nil }
	refused := func(want string, change func(*restorer)) {
		t.Helper()
		r := f.restorer(path, f.bundle)
		change(r)
		if err := r.confirmAndRestore(t.Context(), confirm, "", new([]string)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
		if !maps.Equal(before, digests(t, path)) {
			t.Fatalf("%q changed the host", want)
		}
	}
	file := func(data []byte) func(*restorer) {
		return func(r *restorer) {
			r.From = filepath.Join(t.TempDir(), "file")
			must(t, os.WriteFile(r.From, data, 0o600))
		}
	}
	refused("etcd answers on h2", func(*restorer) {})
	f.h2.Close()
	whole, err := os.ReadFile(f.bundle)
	must(t, err)
	refused("damaged or incomplete", file(whole[:len(whole)-1]))
	refused("not a whole snapshot", file([]byte("a letter")))
	refused("contains no snapshot", func(r *restorer) { r.From = t.TempDir() })
	refused("key does not fit", func(r *restorer) { r.Key = func() (bundle.Key, error) { return newBundleKey(t), nil } })
	refused("another flavour", func(r *restorer) {
		k3s := newLostFleet(t, "k3s")
		r.From, r.Key = k3s.bundle, k3s.restorer(path, "").Key
	})
	refused("lacks 127.0.0.1", func(r *restorer) { r.s.Path = f.newHost("etcd: {endpoints: ['https://127.0.0.2:2379']}") })
	if os.Geteuid() == 0 {
		link := filepath.Join(t.TempDir(), "etcd")
		must(t, os.Symlink(t.TempDir(), link), os.Lchown(link, 1, 1))
		refused("a link that root did not make", func(r *restorer) { r.s.Member.DataDir = link })
	}
	refused("cannot be", func(r *restorer) { r.Address = "127.0.0.9" })
	refused("restore on h1; etcd is dead on h2,h3", func(r *restorer) { confirm = func(phrase string) error { return errors.New(phrase) } })
	refused("etcd answers on h2", func(r *restorer) { // it comes back while the owner types
		confirm = func(string) error {
			h2, err := net.Listen("tcp", f.h2.Addr().String())
			t.Cleanup(func() { h2.Close() })
			return err
		}
	})
}

// h4 was a standby when the bundle was saved, and may have got a vote later.
func TestEveryOldHostIsNamed(t *testing.T) {
	f := newLostFleet(t, "etcd")
	r := f.restorer(f.newHost(""), f.bundle)
	h4 := f.restorer(f.newHost(""), "")
	e, _ := h4.newInstaller(t.Context(), install.Options{Config: h4.Config, Address: "127.0.0.4"})
	e.Settings.Host = "h4"
	list, err1 := e.CreateFleet(t.Context(), 1)
	ca, err2 := os.ReadFile(e.Settings.HostList().Authority)
	must(t, err1, err2)
	r.state = unfinished.Restore{Host: "h1", Bundle: &bundle.Content{Files: map[string][]byte{bundle.HostList: list.Text(), bundle.CACert: ca}}}
	origin, err := backupfile.Inspect(t.Context(), r.state.Bundle, f.snapshotAfterRotation().Path)
	must(t, err)
	r.findOldHosts(origin)
	if got := r.confirmationPhrase(); got != "restore on h1; etcd is dead on h2,h3,h4" {
		t.Error(got)
	}
}

func TestBundleGrantsNoPower(t *testing.T) {
	old := "host: old\nagent: {reboot: true, period: 1s}\nmember: {quota: 8589934592, listen_peer: 'https://10.0.0.1:2380'}\naddress: {ip: [10.0.0.9/24]}\nsnapshots: {dir: /tmp, at: ['03:00']}\n"
	merged, err := mergeSettings("# comment\nhost: h1\nagent:\n  unit: suffrage-member.service\n", []byte(old))
	path := filepath.Join(t.TempDir(), "suffrage.yaml")
	must(t, err, os.WriteFile(path, merged, 0o600))
	s, err := settings.Read(path)
	must(t, err)
	got := fmt.Sprint(s.Host, " ", s.Agent.Unit, " ", s.Agent.Period, s.Member.Quota, s.Snapshots.At)
	if got != "h1 suffrage-member.service 1s 8589934592 [03:00]" || s.Agent.Reboot || len(s.Address.IP) > 0 || s.Member.ListenPeer+s.Snapshots.Dir != "" {
		t.Errorf("%s from\n%s", got, merged)
	}
}

func TestIntendedVoters(t *testing.T) {
	for had, want := range []int{1, 1, 3, 3, 3, 5, 5, 7, 7, 7} {
		if got := intendedVoters(snapshots.Origin{Members: append(make([]snapshots.Member, had), snapshots.Member{Learner: true})}); got != want {
			t.Errorf("%d voters and a learner give %d, want %d", had, got, want)
		}
	}
}
