package cost_test

import (
	"os"
	"os/exec"
	"slices"
	"time"
)

// compareCommands logs the CPU time of two commands beside that of etcdctl's. They take turns, so that they share the machine's load.
func (f *fleet) compareCommands() {
	const runs = 15
	etcdctl := []string{
		os.Getenv("SUFFRAGE_ETCDCTL"), "--endpoints", "https://" + address(1) + ":2379",
		"--cacert", f.path(1, "ca.crt"), "--cert", f.path(1, "host.crt"), "--key", f.path(1, "host.key"),
	}
	for _, pair := range []struct{ ours, theirs []string }{
		{[]string{"--help"}, []string{"--help"}},
		{[]string{"status", "--config", f.path(1, "suffrage.yaml")}, []string{"endpoint", "status", "--cluster"}},
	} {
		var ours, theirs []time.Duration
		for range runs {
			ours = append(ours, f.measureCPU(append([]string{f.program}, pair.ours...)))
			theirs = append(theirs, f.measureCPU(slices.Concat(etcdctl, pair.theirs)))
		}
		slices.Sort(ours)
		slices.Sort(theirs)
		a, b := ours[runs/2], theirs[runs/2]
		f.t.Logf("%s takes %v of CPU time, which is %.1f times that of etcdctl", pair.ours[0], a.Round(time.Millisecond), a.Seconds()/b.Seconds())
	}
}

func (f *fleet) measureCPU(args []string) time.Duration {
	c := exec.Command(args[0], args[1:]...)
	if out, err := c.CombinedOutput(); err != nil {
		f.t.Fatalf("%s: %v\n%s", c, err, out)
	}
	return c.ProcessState.UserTime() + c.ProcessState.SystemTime()
}
