package recovery

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bootstrap/bootstraptest"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/member"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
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
func (f *lostFleet) checkBundle() error {
	b, err := backupfile.Opener{Dir: f.t.TempDir(), Key: func() (bundle.Key, error) { return f.key, nil }}.Open(f.t.Context(), f.bundle)
	must(f.t, err)
	defer b.Close()
	return b.CheckRestorable(f.t.Context())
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
		if err := f.checkBundle(); (err == nil) != (tt.bundled == "second") {
			t.Errorf("%s: verify says %v", tt.name, err)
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

func TestEverySealedBundleRestores(t *testing.T) {
	f := newLostFleet(t, "k3s")
	must(t, f.h2.Close())
	saved := f.snapshotAfterRotation()
	for _, tt := range []struct {
		files   hostFiles
		refusal string
	}{
		{hostFiles{"k3s/server/token": "K10abc::server:second\n", "config.yaml": "token: first"}, ""},
		{promotedHost("token: second"), ""},
		{promotedHost("token: first"), "no K3s token on h1 opens the snapshot"},
		{hostFiles{"k3s/server/token": "second", "data/fleet/hosts.signed": "damaged"}, "the host list in the bundle"},
	} {
		tt.files["etc/roster.yaml"] = "hosts: []"
		s := f.k3sRestorer(tt.files).s
		s.Agent.Unit = "none" // it must not read this machine's K3s
		_, err := backupfile.ChangeRecipients(s, f.key.Recipients(), nil)
		must(t, err)
		var file bytes.Buffer
		if _, err := backupfile.WriteScheduledBundle(t.Context(), s, saved, &file); err != nil || tt.refusal != "" {
			if err == nil || tt.refusal == "" || !strings.Contains(err.Error(), tt.refusal) {
				t.Errorf("%v: %v, want %q", tt.files, err, tt.refusal)
			}
			continue
		}
		must(t, os.WriteFile(f.bundle, file.Bytes(), 0o600), f.checkBundle())
		_, err = f.k3sRestorer(nil).planRestore(t.Context())
		must(t, err)
	}
}

func TestWrongSettingsInABundleStopNoRestore(t *testing.T) {
	r := (&lostFleet{t: t}).k3sRestorer(nil)
	r.state.Bundle = &bundle.Content{Files: map[string][]byte{bundle.Settings: []byte("agent: {period: often}")}}
	must(t, os.Remove(r.Config), r.restoreSettings(t.Context()))
	if got, _ := os.ReadFile(r.Config); !machine.Exists(r.bundleSettingsFile()) || len(got) == 0 || bytes.Contains(got, []byte("often")) {
		t.Errorf("the settings are %q", got)
	}
}
