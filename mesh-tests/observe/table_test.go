package observe

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/cause/causetest"
	"suffrage/mesh-tests/lab"
)

var rewrite = flag.Bool("rewrite", false, "record the evidence for the tests of internal/rules/cause")

const recordings = "../../internal/rules/cause/testdata"

// needEtcd returns etcd's program, or skips the test.
func needEtcd(t *testing.T) string {
	etcd := os.Getenv("SUFFRAGE_ETCD_36")
	if etcd == "" {
		t.Skip("SUFFRAGE_ETCD_36 names no program; `make observe-test` builds it and runs this")
	}
	lab.Need(t)
	if _, err := os.ReadFile("/proc/pressure/cpu"); err != nil {
		t.Skip("the kernel does not count CPU pressure: start it with psi=1")
	}
	return etcd
}

// TestObserveNamesEachCause gives each fault to the leader and to a follower, and observes from that host and from a healthy follower.
func TestObserveNamesEachCause(t *testing.T) {
	etcd := needEtcd(t)
	for _, f := range faults {
		for role, leader := range map[string]int{"leader": sick, "follower": 2} {
			t.Run(f.name+"-"+role, func(t *testing.T) {
				var withDisk []int
				if f.cause == cause.SlowDisk || f.cause == cause.DiskStalls {
					withDisk = []int{sick}
				}
				c := newCluster(t, etcd, withDisk)
				c.lead(leader)
				c.write()
				if f.before != nil {
					f.before(c)
				}
				var runs sync.WaitGroup
				defer runs.Wait()
				for view, host := range map[string]int{"sick": sick, "healthy": 1} {
					cell := causetest.Cell{Sick: c.hosts[sick].Name, Cause: f.cause}
					runs.Go(func() { c.measureCell(f.name+"-"+role+"-from-"+view, cell, host, 20*time.Second) })
				}
				if f.during != nil {
					time.Sleep(4 * time.Second)
					f.during(c)
				}
			})
		}
	}
}

// TestObserveFindsNothingInAHealthyCluster needs an idle machine. Its ten runs take the command's whole minute, two at a time.
func TestObserveFindsNothingInAHealthyCluster(t *testing.T) {
	c := newCluster(t, needEtcd(t), nil)
	c.lead(1)
	c.write()
	for first := 1; first <= 10; first += 2 {
		var runs sync.WaitGroup
		for _, n := range []int{first, first + 1} {
			runs.Go(func() { c.measureCell(fmt.Sprintf("healthy-%02d", n), causetest.Cell{}, 1+n%servers, 0) })
		}
		runs.Wait()
	}
}

func (c *cluster) measureCell(name string, cell causetest.Cell, host int, measureFor time.Duration) {
	begun := time.Now()
	o, err := c.observe(host, measureFor)
	if err != nil {
		c.t.Error(err)
		return
	}
	answer, _, _ := strings.Cut(o.Screen, "\n\n")
	c.t.Logf("%s, after %.0f s:\n%s", name, time.Since(begun).Seconds(), answer)
	cell.From, cell.Evidence = c.hosts[host].Name, o.Evidence
	if err := cell.Check(); err != nil {
		c.t.Errorf("%s: %v", name, err)
	}
	if *rewrite {
		if err := cell.Save(recordings + "/" + name + ".json"); err != nil {
			c.t.Error(err)
		}
	}
}
