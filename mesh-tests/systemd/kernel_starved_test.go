package systemd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
	"suffrage/mesh-tests/kernel"
	"suffrage/mesh-tests/part"
)

// TestKernelStarvedGuest pauses a voter's whole VM in bursts, as a busy machine does. The fleet has the default settings. It has
// to name the VM as starved, without blaming its disk or its link, and has to move the leader away from it.
func TestKernelStarvedGuest(t *testing.T) {
	part.In(part.KernelStarved)
	if ranWithKernel(t, realProbes) {
		return
	}
	f, v := bootVotingVM(t, kernel.Hardware{Cores: 2}) // K3s and Suffrage would saturate one emulated core
	f.joinVotingVM(v)
	v.succeed("systemctl", "stop", controllerUnit)
	h1 := f.hosts["h1"]
	h1.succeed("suffrage", "host", "eligible", "h1", "h2", "h3")
	h1.succeed("suffrage", "mode", "lead", "--yes")
	h1.awaitStalls(v.name, "are short", func(r fitness.Reading) bool { return max(r.Lately[0], r.Lately[1]) < r.Limit.Candidate })

	defer v.pauseInBursts(longBursts)()
	h1.awaitStalls(v.name, "are long", func(r fitness.Reading) bool { return min(r.Lately[0], r.Lately[1]) > r.Limit.Candidate })
	h1.awaitStatusNamesStarved(v.name)

	f.moveK3sLeaderTo(v.machine)
	f.awaitLeaderLeaves(v.machine)
}

// awaitStalls waits for the means of a host's newest stalls. The p99 would not tell a pause from the slow start of an emulated VM.
func (m *machine) awaitStalls(host, what string, are func(fitness.Reading) bool) {
	m.t.Helper()
	await(m.t, "the stalls of "+host+" "+what, func() error {
		var explanation struct{ Readings []fitness.Reading }
		out, _ := m.try("suffrage", "explain", host, "-o", "json") // its exit code tells whether the host is fit
		if err := json.Unmarshal([]byte(out), &explanation); err != nil {
			return err
		}
		r := lists.Find(explanation.Readings, func(r fitness.Reading) bool { return r.Signal == fitness.Stall })
		if r == nil || r.Lately == [2]fitness.Figure{} || !are(*r) {
			return fmt.Errorf("the reading is %+v", r)
		}
		m.t.Logf("the stalls of %s %s: %v s", host, what, r.Lately)
		return nil
	})
}

// pauseInBursts stops the VM and all its clocks again and again. It corrects the VM's time now and then, as a hypervisor's tools do.
func (v *vm) pauseInBursts(b bursts) (end func()) {
	report := func(err error) {
		if err != nil {
			v.t.Error(err)
		}
	}
	count := 0
	return v.repeat(b.still+b.running, func(context.Context) {
		err := v.guest.Pause()
		time.Sleep(b.still)
		report(errors.Join(err, v.guest.Continue()))
		if count++; count%10 == 0 {
			report(v.guest.SetClock())
		}
	})
}
