package upgrade

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
)

var storeFile = flag.String("store", "", "switch the released fleet off before its upgrade, and keep its files in this archive")

// store switches all hosts off, and archives their directories. stored.json has their former place, and the keys of etcd.
func (f *fleet) store(archive string) {
	f.t.Helper()
	dir := filepath.Dir(f.Node("h1").Dir)
	stored, err := json.Marshal(map[string]any{"dir": dir, "keys": f.kept()})
	f.do(err)
	f.do(os.WriteFile(filepath.Join(dir, "stored.json"), stored, 0o600))
	for _, n := range f.Nodes {
		f.do(n.PowerOff(f.t.Context()))
	}

	cmd := exec.Command("tar", "--owner=0", "--group=0", "--exclude=*.log", "--sparse", "-C", dir, "-czf", archive, ".")
	if out, err := cmd.CombinedOutput(); err != nil {
		f.t.Fatalf("%s: %v: %s", cmd, err, out)
	}
}
