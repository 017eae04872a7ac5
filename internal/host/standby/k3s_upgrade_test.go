package standby

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/host/standby/standbytest"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

func TestNewerProgramIsToldWithItsRestart(t *testing.T) {
	const program = "/usr/local/bin/k3s"
	for present, restart := range map[string]string{
		"server": "once all other voters answer, on h4: sudo systemctl restart k3s.service",
		"agent":  "on h4: sudo systemctl restart k3s-agent.service",
	} {
		r := swappedRig(t, standbytest.OtherRole(present), present)
		want := func(when string, isTold bool) {
			t.Helper()
			all, err := r.FindUnappliedChanges(t.Context())
			if err != nil || (len(all) == 1) != isTold || len(r.CheckUnappliedChanges(t.Context())) != len(all) {
				t.Fatalf("%s, %s: got %+v, %v", present, when, all, err)
			}
			if isTold && (all[0].Code != distro.RestartPending || all[0].Next != restart) {
				t.Errorf("%s, %s: got %+v", present, when, all)
			}
			said, err := r.ExplainFencedUnit(t.Context())
			if err != nil || strings.Contains(said, program+" on h4 is newer") != isTold {
				t.Errorf("%s, %s: the refused unit's journal has %s, %v", present, when, said, err)
			}
		}
		written := readWriteTime(r.Path(program))
		want("K3s is off", false)

		r.Units.Running[standbytest.RoleUnits[present]], r.Units.Started = true, written.Add(-time.Second)
		want("after the installer", true)
		r.Now = func() time.Time { return written.Add(-time.Millisecond) }
		want("a date in the future", false)

		r.Now, r.Units.Started = time.Now, written
		want("after the restart", false)
		r.Must(os.Chmod(r.Path(program), 0o700))
		want("with another mode", false)
	}
}

func TestProcessAgeIgnoresTheWallClock(t *testing.T) {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		t.Fatal(err)
	}
	started := time.Duration(now.Nano()) - time.Hour
	age, isKnown := readProcessAge(host.Properties{"ExecMainStartTimestampMonotonic": {strconv.FormatInt(started.Microseconds(), 10)}})
	if !isKnown || age.Truncate(time.Hour) != time.Hour {
		t.Errorf("got %v, %t", age, isKnown)
	}
}
