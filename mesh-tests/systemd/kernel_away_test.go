package systemd

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/mesh-tests/kernel"
	"suffrage/mesh-tests/part"
	"suffrage/mesh-tests/scripted"
)

const (
	// night is how long the VM stays away.
	night = 20 * time.Second
	// suspends is more than one, because a hand-over that is too slow fails only sometimes.
	suspends = 3
	// quickWindow is a window of quickSettings. Absences that begin within one count as one.
	quickWindow = fitness.WindowSize * 200 * time.Millisecond
)

// slowHostDelay is what leader.md advises for a slow host. The emulated processor needs more than logind's 5 s.
const slowHostDelay = "[Login]\nInhibitDelayMaxSec=15\n"

// addVoterVM sets up the voters h1, h2 and the VM h3, in mode active.
func (f *fleet) addVoterVM(v *vm) {
	f.t.Helper()
	f.hosts["h3"] = v.machine
	threeVoters(f)

	f.hosts["h1"].succeed("suffrage", "mode", "active", "--yes")
}

// TestKernelAbsences sends a voter away in three ways. Its record has to show each absence.
func TestKernelAbsences(t *testing.T) {
	part.In(part.KernelAway)
	if ranWithKernel(t, scriptedProbes) {
		return
	}
	f, v := bootFleetWith(t, bootInstalled, []string{"h1", "h2"}, nil), assembleVM(t, "h3", mesh+"13", kernel.Hardware{})
	v.put("/etc/systemd/logind.conf.d/delay.conf", slowHostDelay)
	v.preinstall()
	v.power()

	script(t, func(s *scripted.Script) { s.Every = 100 * time.Millisecond }) // the VM has its copy already, and keeps the default
	f.addVoterVM(v)
	h1 := f.hosts["h1"]

	v.step("pause", []*machine{h1}, func(*testing.T) {
		time.Sleep(night) // its agent needs an answer from each peer first

		left := time.Now()
		v.pauseForNight()
		h1.awaitAbsence(v, fitness.Stalled, left)
	})

	// A controller may move the leader away from the slow VM too, and then its agent has nothing to hand over.
	for _, m := range f.hosts {
		m.run("systemctl", "stop", controllerUnit)
	}
	for n := 1; n <= suspends; n++ {
		v.step(fmt.Sprint("suspend ", n), []*machine{h1}, func(*testing.T) {
			h1.forgetAbsences(v)
			f.moveLeaderTo(v.machine)
			h1.succeed("suffrage", "lead", "h2") // it fails until h2 is measured, and so may take over
			f.moveLeaderTo(v.machine)

			asked := time.Now()
			left := v.suspendForNight()
			v.checkHandedOverBeforeSleep(asked)
			h1.awaitAbsence(v, fitness.Stalled, left)
		})
	}

	v.step("no clock", []*machine{h1}, func(*testing.T) {
		h1.forgetAbsences(v)
		time.Sleep(night) // the outage begins at the last disk probe, and would be forgotten too if that were older

		left := time.Now()
		v.guest.CutPower()
		time.Sleep(night)
		v.hardware.NoClock = true
		v.power()

		v.succeed("journalctl", "-b", "-q", "-u", agentUnit, "-g", "level=")
		v.must(v.guest.SetClock())
		h1.awaitAbsence(v, fitness.Restarted, left)
	})
}

// TestKernelNights pauses a voter's VM again and again, as a laptop does that sleeps. A standby has to get its vote.
func TestKernelNights(t *testing.T) {
	part.In(part.KernelAway)
	if ranWithKernel(t, scriptedProbes) {
		return
	}
	f, v := bootFleetWith(t, bootQuick, []string{"h1", "h2"}, nil), bootVM(t, "h3", mesh+"13", kernel.Hardware{})
	v.putQuickSettings()
	f.addVoterVM(v)
	h1, h4 := f.hosts["h1"], bootQuick(t, "h4", mesh+"14")
	h4.enter(hint(t, h1.enter("sudo suffrage host invite"), joinLine))
	h1.run("suffrage", "mode", "dry-run", "--yes") // or one night could count as a window of lost pings
	h1.run("suffrage", "host", "eligible", "h3", "h4")

	for range 3 {
		left := time.Now()
		v.pauseForNight()
		h1.awaitAbsence(v, fitness.Stalled, left)
		time.Sleep(quickWindow)
	}

	h1.run("suffrage", "mode", "active", "--yes")
	var op membership.Operation
	await(t, "an operation ends", func() error {
		all := says[[]membership.Operation](h1, "suffrage", "operations", "list")
		if len(all) == 0 || all[0].Open() {
			return errors.New(h1.statusText())
		}
		op = all[0]
		return nil
	})

	t.Log(op.Why)
	if op.Out != "h3" || op.Outcome != membership.Completed || !strings.Contains(op.Why, "absent") {
		t.Errorf("h3 has not lost its vote for its absences:\n%s", h1.run("suffrage", "operations", "show", op.ID))
	}
}

// pauseForNight stops all clocks of the VM, and corrects its time afterwards, as the tools of a hypervisor do.
func (v *vm) pauseForNight() {
	v.t.Helper()
	v.must(v.guest.Pause())
	time.Sleep(night)
	v.must(v.guest.Continue())
	v.must(v.guest.SetClock())
}

// suspendForNight goes through systemd-logind, as a laptop does whose lid is closed. left is when the VM fell asleep.
func (v *vm) suspendForNight() (left time.Time) {
	v.t.Helper()
	v.enter("echo deep >/sys/power/mem_sleep; systemctl --no-block suspend")
	eventually(v.t, "the VM sleeps", v.guest.IsSuspended)

	left = time.Now()
	time.Sleep(night)
	v.must(v.guest.Wake())
	return left
}

// checkHandedOverBeforeSleep does not accept a hand-over that ends only after the VM has woken.
func (v *vm) checkHandedOverBeforeSleep(asked time.Time) {
	v.t.Helper()
	journal := v.run("journalctl", fmt.Sprint("--since=@", asked.Unix()), "-o", "short-precise")

	awake, _, hasSlept := strings.Cut(journal, "PM: suspend entry")
	handOver := regexp.MustCompile(`.*another voter leads now.*`).FindString(awake)
	if !hasSlept || handOver == "" {
		v.t.Errorf("the leader has not handed over before it slept:\n%s", journal)
	}
	v.t.Logf("asked to sleep at %s: %s", asked.Format(time.TimeOnly), handOver)
}

// forgetAbsences keeps the next absence of the VM from being joined with earlier ones of the same window.
func (m *machine) forgetAbsences(v *vm) {
	m.t.Helper()
	m.succeed("suffrage", "clear-quarantine", v.name)
}

// awaitAbsence waits until the VM's record has an absence of about a night or more, which began when the VM left.
func (m *machine) awaitAbsence(v *vm, cause fitness.Cause, left time.Time) {
	m.t.Helper()
	m.awaitHost(v.name, "the record has the absence", func(h membership.Host) error {
		i := slices.IndexFunc(h.Absences, func(a fitness.Absence) bool {
			beganThen, isLong := a.From.Sub(left).Abs() < night*3/4, a.To.Sub(a.From) > night*3/4
			return a.Cause == cause && beganThen && isLong && a.To.Before(time.Now())
		})
		if i < 0 {
			return fmt.Errorf("%s left at %s, and has the absences %+v", v.name, left, h.Absences)
		}
		m.t.Logf("%s left at %s: %+v", v.name, left.Format(time.TimeOnly), h.Absences[i])
		return nil
	})
}

// moveLeaderTo asks each voter, because only the leader can do that.
func (f *fleet) moveLeaderTo(to *machine) {
	to.t.Helper()
	status, err := to.ownEtcd().Status(to.t.Context(), "https://"+to.address+":2379")
	to.must(err)

	await(to.t, to.name+" leads", func() (err error) {
		for _, m := range f.hosts {
			if _, err = m.ownEtcd().MoveLeader(to.t.Context(), status.Header.MemberId); err == nil {
				break
			}
		}
		return err
	})
}
