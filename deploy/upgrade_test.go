package deploy

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"suffrage/internal/base/version"
)

// Functions stand in for systemctl and for the installed program, whose controller runs.
func TestPackageUpgradesOnlyFromTheLastRelease(t *testing.T) {
	text, err := os.ReadFile("package/before-install.sh")
	if err != nil {
		t.Fatal(err)
	}
	const standIns = `systemctl() { :; }; suffrage() { [ -n "$0" ] && echo "suffrage version $0"; }` + "\n"
	script := standIns + strings.Replace(string(text), "/run/systemd/system", "/", 1)

	for installed, isAdmitted := range map[string]bool{
		"0.3.0-dev b39428a": true, "0.3.0": true, "0.3.1": true, version.Next + "-dev 0123abc": true, "0.10.0": true, "1.0.0": true,
		"0.3.0-dev e02aca2": false, "0.3.0-dev b39428a modified": false, "0.3.0-dev": false, "0.3.0-rc.1": false,
		"0.2.0-dev e338c08": false, "0.2.0": false, "": false,
	} {
		out, err := exec.CommandContext(t.Context(), "sh", "-c", script, installed).CombinedOutput()
		if (err == nil) != isAdmitted || strings.Contains(string(out), "systemctl stop suffrage-controller") == isAdmitted {
			t.Errorf("beside %q: %v\n%s", installed, err, out)
		}
	}
}
