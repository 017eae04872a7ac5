package main

import (
	"os/exec"
	"strings"
	"testing"
)

func TestWithoutAptThePackagesAreNamed(t *testing.T) {
	for packages, want := range map[string]string{"": "", "jq nftables": "\n  jq\n  nftables\n"} {
		cmd := exec.Command("bash", strings.Fields(root+"/mesh-tests/tools/apt.sh "+packages)...)
		cmd.Env = []string{"PATH=" + t.TempDir()}
		out, err := cmd.CombinedOutput()
		if _, named, _ := strings.Cut(string(out), "Debian calls them:"); named != want || (err == nil) != (packages == "") {
			t.Errorf("apt.sh %s: %v:\n%s", packages, err, out)
		}
	}
}
