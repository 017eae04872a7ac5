package recovery

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/base/durable"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bootstrap/bootstraptest"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/member"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/owner/unfinished"
	"suffrage/snapshots"
)

// snapshotAfterRotation returns a snapshot that the token "second" opens.
func (f *lostFleet) snapshotAfterRotation() snapshots.Saved {
	dir := filepath.Join(f.t.TempDir(), "etcd")
	must(f.t, member.Create(dir, "h1", f.members, "old"))
	for _, token := range []string{"first", "second"} {
		bootstraptest.Rotate(f.t, filepath.Join(dir, "member", "snap", "db"), token)
	}
	saved, err := snapshots.Copy(f.t.Context(), dir, "h1", f.t.TempDir())
	must(f.t, err)
	return saved
}

type hostFiles map[string]string

// k3sRestorer restores the bundle on a host with K3s and these files.
func (f *lostFleet) k3sRestorer(files hostFiles) *restorer {
	r := f.restorer(f.newHost("flavour: k3s\nk3s:\n  data_dir: ROOT/k3s\n  config_dir: ROOT/config.yaml.d\n"), f.bundle)
	command := "k3s server --node-name h1 --data-dir " + r.s.K3s.DataDir
	r.finder = localk3s.Finder{Systemd: installedK3s{machinetest.Services{Commands: map[string]string{"k3s.service": command}}}}
	r.Address = ""
	root := filepath.Dir(r.s.K3s.DataDir)
	for name, content := range files {
		path := filepath.Join(root, name)
		must(f.t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(strings.ReplaceAll(content, "ROOT", root)), 0o600))
	}
	must(f.t, os.MkdirAll(unfinished.RestoreDir(r.s), 0o700))
	return r
}

// checkBundle makes the checks of "snapshot verify".
func (f *lostFleet) checkBundle() snapshots.Doubt {
	b, err := backupfile.Opener{Dir: f.t.TempDir(), Key: func() (bundle.Key, error) { return f.key, nil }}.Open(f.t.Context(), f.bundle)
	must(f.t, err)
	defer b.Close()
	doubt, err := b.CheckRestorable(f.t.Context())
	must(f.t, err)
	return doubt
}

// promotedHost got its vote before the rotation.
func promotedHost(config string) hostFiles {
	return hostFiles{
		"config.yaml": config, "k3s/server/token": "K10abc::server:first\n", "owners-token": "second\n",
		"config.yaml.d/suffrage-carried.yaml":    "token-file: ROOT/config.yaml.d/suffrage-carried/token.0",
		"config.yaml.d/suffrage-carried/token.0": "first",
	}
}

func TestK3sTokenOfARestore(t *testing.T) {
	f := newLostFleet(t, "k3s")
	must(t, f.h2.Close())
	snapshot, err := os.ReadFile(f.snapshotAfterRotation().Path)
	must(t, err)
	for _, tt := range []struct {
		name, bundled string
		files         hostFiles
		refusal       string
	}{
		{"a fresh host", "second", nil, ""},
		{"a stale bundle", "first", nil, "Set the token of that time"},
		{"a stale bundle, and the owner's token", "first", hostFiles{"config.yaml": "token: second"}, ""},
		{"a stale bundle on the server that rotated", "first", hostFiles{"k3s/server/token": "second"}, ""},
		{"a carried token hides the owner's", "first", promotedHost("token: second"), ""},
		{"a carried token hides the owner's file", "first", promotedHost("token-file: ROOT/owners-token"), ""},
		{"a later token in K3s's file", "second", hostFiles{"k3s/server/token": "third"}, ""},
		{"a later token in the settings", "second", hostFiles{"config.yaml": "token: third"}, "Take token out of /"},
		{"a missing token file", "second", hostFiles{"config.yaml": "token-file: ROOT/gone"}, "Take token-file out of /"},
	} {
		var file bytes.Buffer
		c := bundle.Content{Manifest: bundle.Manifest{Flavour: "k3s"}, Files: map[string][]byte{bundle.K3sToken: []byte(tt.bundled + "\n")}}
		must(t, bundle.Write(&file, f.key.Recipients(), c, bytes.NewReader(snapshot), int64(len(snapshot))))
		must(t, os.WriteFile(f.bundle, file.Bytes(), 0o600))
		if doubt := f.checkBundle(); (doubt == snapshots.NoToken) == (tt.bundled == "second") {
			t.Errorf("%s: verify has the doubt %q", tt.name, doubt)
		}
		r := f.k3sRestorer(tt.files)
		if _, err := r.planRestore(t.Context()); err != nil || tt.refusal != "" {
			if err == nil || tt.refusal == "" || !strings.Contains(err.Error(), tt.refusal) {
				t.Errorf("%s: %v, want %q", tt.name, err, tt.refusal)
			}
			continue
		}
		u, err1 := r.finder.Unit(t.Context(), "k3s.service")
		given, err2 := u.Settings(r.s.K3s.ConfigDir)
		token, err3 := r.chooseK3sToken(t.Context(), u, given)
		must(t, err1, err2, err3, r.installK3sToken(token, given))
		if starts := bootstrap.Tokens(u, r.s.K3s.ConfigDir, localk3s.TokenFile(r.s))[0]; token != "second" || starts != "second" {
			t.Errorf("%s: K3s restores with %q, and starts with %q", tt.name, token, starts)
		}
	}
}

func TestEverySealedBundleRestoresOrIsSuspect(t *testing.T) {
	f := newLostFleet(t, "k3s")
	must(t, f.h2.Close())
	saved := f.snapshotAfterRotation()
	for _, tt := range []struct {
		files   hostFiles
		doubt   snapshots.Doubt
		refusal string
	}{
		{files: hostFiles{"k3s/server/token": "K10abc::server:second\n", "config.yaml": "token: first"}},
		{files: promotedHost("token: second")},
		{files: hostFiles{"k3s/server/token": "second", "config.yaml": "disable: [unreadable"}},
		{files: promotedHost("token: first"), doubt: snapshots.NoToken},
		{files: hostFiles{"k3s/server/token": "second", "data/fleet/hosts.signed": "damaged"}, refusal: "the host list in the bundle"},
	} {
		doubt, err := f.sealBundle(tt.files, saved)
		if err != nil || tt.refusal != "" {
			if err == nil || tt.refusal == "" || !strings.Contains(err.Error(), tt.refusal) {
				t.Errorf("%v: %v, want %q", tt.files, err, tt.refusal)
			}
			continue
		}
		if verified := f.checkBundle(); doubt != tt.doubt || verified != tt.doubt {
			t.Errorf("%v: its doubt is %q, and %q when it is verified", tt.files, doubt, verified)
		}

		var fresh hostFiles
		if doubt != "" {
			fresh = hostFiles{"config.yaml": "token: second"}
		}
		preview, err := f.k3sRestorer(fresh).planRestore(t.Context())
		if must(t, err); strings.Contains(preview, "not proven") != (doubt != "") {
			t.Errorf("%v:\n%s", tt.files, preview)
		}
	}
}

// sealBundle replaces the fleet's bundle by one that the agent of a K3s server with these files writes.
func (f *lostFleet) sealBundle(files hostFiles, saved snapshots.Saved) (snapshots.Doubt, error) {
	files["etc/roster.yaml"] = "hosts: []"
	old := f.k3sRestorer(files)
	machinetest.UseManager(f.t, old.finder.Systemd)
	_, err := backupfile.ChangeRecipients(old.s, f.key.Recipients(), nil)
	must(f.t, err)
	var file bytes.Buffer
	doubt, err := backupfile.WriteScheduledBundle(f.t.Context(), old.s, saved, &file)
	must(f.t, os.WriteFile(f.bundle, file.Bytes(), 0o600))
	return doubt, err
}

func TestWrongSettingsInABundleStopNoRestore(t *testing.T) {
	r := (&lostFleet{t: t}).k3sRestorer(nil)
	r.state.Bundle = &bundle.Content{Files: map[string][]byte{bundle.Settings: []byte("agent: {period: often}")}}
	must(t, os.Remove(r.Config), r.restoreSettings(t.Context()))
	if got, _ := os.ReadFile(r.Config); !durable.Exists(r.bundleSettingsFile()) || len(got) == 0 || bytes.Contains(got, []byte("often")) {
		t.Errorf("the settings are %q", got)
	}
}
