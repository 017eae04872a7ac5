package upgrade

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/demo"
	"suffrage/mesh-tests/lab"
)

// The standby runs this version, with spellings in its settings that a3dc12c9 refuses. The released controller
// still takes its reports, and the released agents take the shared settings. Then the standby is downgraded, as
// docs/4-operate/upgrade.md has it.
func TestNewSpellingsBesideTheRelease(t *testing.T) {
	lab.Need(t)
	if released(t); release != seventh {
		return // it is the last one that refuses them, and it knows all the shared keys below
	}
	f := begin(t)
	f.pin("h1", "h2", "h3")
	standby := f.Node("h4")
	f.editSettings(standby, "agent: {zone: Küche}\nmember: {quota: 1Gi}\nsnapshots: {at: ['3:00']}")
	f.install(standby, f.new, "agent")
	f.waitForZone(f.Node("h1"), "h4", "k?che-"+fmt.Sprintf("%.4x", sha256.Sum256([]byte("küche"))))
	f.owner("pause", "--reason", "upgrade", "--by", "anna") // a controller records its inputs when its decision changes
	f.wait("the released controller has decided with the standby's report", func() error { return f.findInRecords("k?che-") })
	f.waitForZone(standby, "h4", "Küche")

	_, err := standby.Suffrage(t.Context(), "config", "set", "--by", "anna",
		"controller.limits.storage_quota", "1.5Gi", "snapshots.at", "4:30")
	f.do(err)
	f.wait("a released agent has accepted the shared settings", func() error {
		const want = `{"values":{"controller.limits.storage_quota":"1536MiB","snapshots.at":"04:30"}}`
		got, err := os.ReadFile(filepath.Join(f.Node("h1").Dir, demo.DataDir, "fleet", "settings.json"))
		if err == nil && string(got) != want {
			err = fmt.Errorf("it has %s, want %s", got, want)
		}
		return err
	})

	said, err := standby.Run(t.Context(), f.old, "config", "check", "--config", filepath.Join(standby.Dir, demo.ConfigFile))
	if said = fmt.Sprintln(said, err); err == nil || !strings.Contains(said, "member.quota") {
		t.Errorf("the released program does not name what it refuses: %s", said)
	}
	f.editSettings(standby, "agent: {zone: Kueche}\nmember: {quota: 1GiB}\nsnapshots: {at: ['03:00']}")
	f.install(standby, f.old, "agent")
	f.waitForZone(standby, "h4", "Kueche")
}

// editSettings merges YAML into a host's own file.
func (f *fleet) editSettings(n *lab.Node, changes string) {
	f.t.Helper()
	file := filepath.Join(n.Dir, demo.ConfigFile)
	text, err := os.ReadFile(file)
	f.do(err)

	var settings, changed map[string]any
	f.do(yaml.Unmarshal(text, &settings))
	f.do(yaml.Unmarshal([]byte(changes), &changed))
	merge(settings, changed)

	text, err = yaml.Marshal(settings)
	f.do(err)
	f.do(os.WriteFile(file, text, 0o644))
}

// findInRecords looks for a text in the inputs that the controllers have recorded.
func (f *fleet) findInRecords(text string) error {
	for _, dir := range f.records() {
		files, err := filepath.Glob(filepath.Join(dir, "*.inputs.json"))
		f.do(err)
		for _, file := range files {
			if inputs, err := os.ReadFile(file); err == nil && strings.Contains(string(inputs), text) {
				return nil
			}
		}
	}
	return fmt.Errorf("no recorded inputs have %q", text)
}

// waitForZone waits until status on a node shows this zone for a host.
func (f *fleet) waitForZone(n *lab.Node, host, zone string) {
	f.t.Helper()
	f.wait(n.Name+" sees "+host+" in the zone "+zone, func() error {
		said, err := n.Suffrage(f.t.Context(), "status", "-o", "json")
		var status struct{ Hosts []struct{ Host, Zone string } }
		if err == nil {
			err = json.Unmarshal([]byte(said), &status)
		}
		for _, h := range status.Hosts {
			if h.Host == host && h.Zone == zone {
				return nil
			}
		}
		return fmt.Errorf("status has %+v, %v", status.Hosts, err)
	})
}
