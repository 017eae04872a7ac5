package recovery

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/host/container"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/show/view"
)

// maxShownSettings limits each list in the preview. A cluster may have 200 manifests.
const maxShownSettings = 40

// k3sSetupFile has the bundle's settings of K3s while the restore is open. They can be too large for the journal.
func (r *restorer) k3sSetupFile() string {
	return filepath.Join(unfinished.RestoreDir(r.s), bundle.K3sSetup)
}

// stageK3sOrigin reads what the backup tells of K3s.
func (r *restorer) stageK3sOrigin(ctx context.Context) (err error) {
	var setup []byte
	if b := r.state.Bundle; b != nil {
		setup = b.Files[bundle.K3sSetup]
		delete(b.Files, bundle.K3sSetup)
	}
	if r.k3s, err = readK3sOrigin(ctx, backupfile.DecodeK3sSetup(setup), r.snapshotFile()); err != nil {
		return err
	}
	return r.saveK3sSetup()
}

func (r *restorer) saveK3sSetup() error {
	setup, err := json.Marshal(r.k3s.K3sSetup)
	if err != nil {
		return err
	}
	return durable.WriteFile(r.k3sSetupFile(), setup, 0o600)
}

// k3sServer returns this host's K3s server, which a unit runs.
func (r *restorer) k3sServer(unit string) k3sconfig.Home {
	return k3sconfig.Home{Config: r.s.K3s.ConfigDir, DataDir: r.s.K3s.DataDir, Server: func(ctx context.Context) (k3sconfig.Unit, error) {
		return r.finder.Unit(ctx, unit)
	}}
}

// readK3sVersion returns the version that a unit would start, or "" if that cannot be found out.
func (r *restorer) readK3sVersion(ctx context.Context, unit string) string {
	h := standby.Host{Root: r.finder.Root, Systemd: r.finder.Systemd, Unit: unit, K3s: &standby.K3s{}}
	version, _ := h.K3sVersion()(ctx) // a K3s that does not run says so itself in the restore
	return version
}

// isSurvivor reports whether K3s on this host is a server of the backup's cluster. Its settings are newer than the
// backup's. The CA still tells after a reset, and etcd's ID after a rotation of the CA.
func (r *restorer) isSurvivor(record map[string]bootstrap.File) bool {
	if r.s.Distro().Embedded {
		here, err := r.s.Standing()
		if err == nil && here.Fence != "" { // a standby has lost what came with its vote
			return false
		}
		if b := r.state.Bundle; b != nil && err == nil && here.Cluster != "" && here.Cluster == b.ClusterID {
			return true
		}
	}
	ca, err := os.ReadFile(filepath.Join(r.s.K3s.DataDir, "server", "tls", "server-ca.crt"))
	return err == nil && record != nil && bytes.Equal(record["ServerCA"].Content, ca)
}

// planK3sSettings decides whether the K3s that a unit runs gets the backup's settings, and notes them for the preview.
func (r *restorer) planK3sSettings(ctx context.Context, u k3sconfig.Unit, records bootstrap.Records) error {
	record := r.readRecord(u, records)
	r.k3s.takeAgentToken(record)
	isSurvivor := r.isSurvivor(record)
	r.state.AddsK3sSettings = r.k3s.Shared != nil && !isSurvivor
	return cmp.Or(r.checkAgentToken(u, record), r.saveK3sSetup(), r.compareK3sSettings(ctx, u.Name, isSurvivor))
}

// compareK3sSettings notes for the preview how the K3s that a unit runs differs from that of the backup.
func (r *restorer) compareK3sSettings(ctx context.Context, unit string, isSurvivor bool) error {
	if note := r.k3s.describeVersion(r.readK3sVersion(ctx, unit)); note != "" {
		r.k3sNotes = append(r.k3sNotes, wrapFirstLine(note))
	}

	var told []string
	if r.k3s.Shared != nil && (!isSurvivor || !r.k3s.lacksSettings) {
		c, err := r.k3sServer(unit).CompareSaved(ctx, *r.k3s.Shared, !isSurvivor)
		if err != nil {
			return err
		}
		if isSurvivor {
			r.noteSettings("K3s keeps its present settings. The backup has others:", slices.Concat(c.Lacking, c.Differing))
			return nil
		}
		told, r.state.K3sLacksS3 = slices.Concat(c.Lacking, c.Differing), c.LacksS3
		r.noteSettings("K3s gets these settings:", c.Lacking)
		r.noteSettings("YOUR OWN VALUES STAY, but K3s may fail with them. To get the backup's, cancel now, and remove yours:", c.Differing)
		r.noteSettings("The backup could not save these. Set them yourself, with their files:", c.Unsaved)
		r.noteOwnSettings(ctx, unit)
		if c.LacksNodeIP {
			r.k3sNotes = append(r.k3sNotes, view.Wrap("The cluster is dual-stack, so K3s exits unless this host has default routes for "+
				"IPv4 and IPv6. Otherwise cancel now, and set node-ip to both addresses in "+r.k3sConfigFile()+".", ""))
		}
	}
	if r.k3s.shown == nil {
		return nil
	}
	return r.noteShownSettings(ctx, unit, told, isSurvivor)
}

// noteOwnSettings names the settings that belonged to the old server's host, unless this host has them too.
func (r *restorer) noteOwnSettings(ctx context.Context, unit string) {
	var here []string
	if u, err := r.finder.Unit(ctx, unit); err == nil { // CompareSaved has read both
		if b, err := u.Bundle(r.s.K3s.ConfigDir, r.s.K3s.DataDir); err == nil {
			here = b.Facts().Own
		}
	}
	lacking := slices.DeleteFunc(slices.Clone(r.k3s.Own), func(key string) bool {
		return slices.Contains(here, key) || strings.HasPrefix(key, "datastore-") // Suffrage sets those
	})
	r.noteSettings("These settings belonged to the old host, so they are in no backup:", lacking)
}

// noteShownSettings tells what the data show of settings that the backup lacks. The preview already has the lines in told.
func (r *restorer) noteShownSettings(ctx context.Context, unit string, told []string, isSurvivor bool) error {
	c, err := r.k3sServer(unit).CompareSaved(ctx, *r.k3s.shown, r.state.AddsK3sSettings)
	if err != nil {
		return err
	}
	isTold := func(line string) bool { return slices.Contains(told, line) }
	lacking, differing := slices.DeleteFunc(c.Lacking, isTold), slices.DeleteFunc(c.Differing, isTold)
	if isSurvivor {
		r.noteSettings("K3s keeps its present settings. The data show others:", slices.Concat(lacking, differing))
		return nil
	}

	note := "This backup has no settings of K3s."
	if !r.k3s.lacksSettings {
		note = "This backup is from a host without an API server, so it may lack settings of K3s."
	}
	if r.k3s.cipher != "" {
		note += " Its Secrets are encrypted with " + r.k3s.cipher + "."
	}
	r.k3sNotes = append(r.k3sNotes, view.Wrap(note, ""))
	r.noteSettings("K3S MAY FAIL WITHOUT THESE SETTINGS, which the data show. Cancel now, and add them to "+r.k3sConfigFile()+":", lacking)
	r.noteSettings("The data show other values than this host has:", differing)
	r.noteSettings("The old servers also had these, but the data lack their values:", c.Unsaved)
	return nil
}

func (r *restorer) k3sConfigFile() string { return strings.TrimSuffix(r.s.K3s.ConfigDir, ".d") }

// wrapFirstLine leaves the other lines whole, because they are commands.
func wrapFirstLine(note string) string {
	first, _, _ := strings.Cut(note, "\n")
	return view.Wrap(first, "") + note[len(first):]
}

// noteSettings adds a list to the preview, unless it is empty.
func (r *restorer) noteSettings(title string, lines []string) {
	if len(lines) == 0 {
		return
	}
	note := view.Wrap(title, "")
	for _, line := range lines[:min(len(lines), maxShownSettings)] {
		note += "\n  " + text.Line(line)
	}
	if more := len(lines) - maxShownSettings; more > 0 {
		note += fmt.Sprintf("\n  and %d more", more)
	}
	r.k3sNotes = append(r.k3sNotes, note)
}

// addK3sSettings gives K3s the settings of the bundle that it lacks. Without a K3s here, they go into a folder for the owner.
func (r *restorer) addK3sSettings(ctx context.Context) error {
	data, err := os.ReadFile(r.k3sSetupFile())
	if err != nil {
		return err
	}
	shared := backupfile.DecodeK3sSetup(data).Shared
	if shared == nil {
		return advice.Errorf("%s is damaged: to start again, run: %s", r.k3sSetupFile(), advice.Sudo("rm -r %s", unfinished.RestoreDir(r.s)))
	}
	k := k3sconfig.Home{Config: filepath.Join(r.spareK3sDir(), "config.yaml.d"), DataDir: r.spareK3sDir()}
	if unit := r.k3sUnit(); unit != "" {
		k = r.k3sServer(unit)
	}
	if err := k.AddSaved(ctx, *shared, r.state.K3sUnit == ""); err != nil {
		return err
	}
	return r.passCarriedVariables(ctx)
}

// passCarriedVariables lets K3s's unit read the variables of the backup. K3s starts before Suffrage's other drop-ins exist. In
// Docker the entry point reads them.
func (r *restorer) passCarriedVariables(ctx context.Context) error {
	if r.k3sUnit() == "" || container.Inside() || !durable.Exists(r.s.K3s.ConfigDir, additions.CarriedVariables) {
		return nil
	}
	dropIn := filepath.Join("/", r.finder.Root, standby.DropInPath(r.k3sUnit(), guest.CarriedDropIn))
	if err := durable.MkdirPublic(filepath.Dir(dropIn)); err != nil {
		return err
	}
	if err := durable.WriteFile(dropIn, []byte(guest.RenderCarriedDropIn(r.s.K3s.ConfigDir)), 0o644); err != nil {
		return err
	}
	return r.finder.Systemd.Reload(ctx)
}

// spareK3sDir gets K3s's settings on a host without K3s.
func (r *restorer) spareK3sDir() string { return r.s.Data + "-k3s" }

// describeK3sSettings says how further servers get the settings, and how to turn S3 on.
func (r *restorer) describeK3sSettings(w io.Writer) {
	say := func(what, line string) { fmt.Fprintf(w, "%s\n  %s\n\n", view.Wrap(what, ""), line) }
	carried := filepath.Join(r.s.K3s.ConfigDir, string(additions.Carried))
	switch {
	case !r.state.AddsK3sSettings:
	case r.k3sUnit() == "":
		say("K3s's settings and manifests are in "+r.spareK3sDir()+". Copy that folder to the same place on each K3s server. "+
			"Before K3s starts there, copy this file to "+r.s.K3s.ConfigDir+":",
			filepath.Join(r.spareK3sDir(), "config.yaml.d", string(additions.Carried)))
	case len(r.k3sServer("").CarriedPaths()) > 0:
		say("Each new server needs K3s's settings too. Before K3s starts there, copy these to the same place:",
			strings.TrimSuffix(carried, ".yaml")+"*")
	}
	for _, dir := range []string{r.s.K3s.ConfigDir, filepath.Join(r.spareK3sDir(), "config.yaml.d")} {
		if file := filepath.Join(dir, additions.CarriedVariables); durable.Exists(file) {
			say("K3s refuses a new server without the variables in this file. Export them before you run K3s's installer there:", file)
		}
	}
	if r.state.K3sLacksS3 && r.state.K3sUnit != "" {
		say("K3s's own snapshots to S3 are off, because K3s would delete the older ones there. Unless this is a rehearsal, "+
			"add this line to "+r.k3sConfigFile()+" on each server, and restart K3s:", "etcd-s3: true")
	}
}
