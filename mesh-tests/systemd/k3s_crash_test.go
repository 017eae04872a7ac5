package systemd

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/service/crashloop"
	"suffrage/membership/host"
	"suffrage/mesh-tests/part"
)

// bootedUnit reads the journal of its booted host, and not that of the machine that runs the test.
type bootedUnit struct {
	host.Systemd
	on *k3sHost
}

func (u bootedUnit) Log(_ context.Context, since time.Time) (string, error) {
	return u.on.try("journalctl", "--output=cat", "--unit="+u.Name, fmt.Sprintf("--since=@%d", since.Unix()))
}

// systemd counts the restarts after a crash, and also those after a start that a check has refused.
func TestK3sCrashLoop(t *testing.T) {
	part.In(part.HostsUnits)
	if ranBeside(t) {
		return
	}
	h := newK3sHost(t)
	h.put("/etc/crash.sh", `echo 'level=fatal msg="the token is wrong"'; sleep 1; exit 1`)
	w := crashloop.Watcher{Unit: bootedUnit{h.unit, h}, Host: "h1", Name: h.unit.Name, ConfigDir: filepath.Join(h.data, "config.yaml.d")}
	problem := func() string {
		found, err := w.Problems(t.Context())
		if h.must(err); len(found) == 0 {
			return ""
		}
		return found[0].Text
	}
	for _, line := range []string{"ExecStart=\nExecStart=", "ExecStartPre="} {
		h.put("/etc/systemd/system/k3s.service.d/crash.conf", "[Service]\n"+line+"/bin/sh /etc/crash.sh\n")
		h.run("systemctl", "daemon-reload")
		h.run("systemctl", "start", "--no-block", "k3s.service")
		eventually(t, "the loop is named with its cause", func() bool { return strings.HasSuffix(problem(), "error: the token is wrong") })
		h.run("systemctl", "stop", "k3s.service")
		if got := problem(); got != "" {
			t.Errorf("after a stop: %s", got)
		}
	}
}
