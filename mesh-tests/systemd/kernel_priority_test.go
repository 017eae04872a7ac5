package systemd

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/mesh-tests/kernel"
	"suffrage/mesh-tests/pages"
	"suffrage/mesh-tests/part"
)

const (
	// busyPods saturates the VM from the slice in which the kubelet runs pods.
	busyPods = startLoad + "--slice kubepods.slice sh -c 'for n in $(seq 16); do while :; do :; done & done; wait'"
	// weighPods takes the weight of all pods. For each core of its host the kubelet sets 39: getCPUWeight in pkg/kubelet/cm.
	weighPods = "systemctl set-property --runtime kubepods.slice CPUWeight=%d"
	// podsOfEightCores leaves K3s the share of the VM that it has of a host with eight cores.
	podsOfEightCores = 313
)

// TestKernelPriority saturates a K3s server with pods, and types the manual's remedy. K3s must then wait much less for the CPU.
func TestKernelPriority(t *testing.T) {
	part.In(part.KernelStarved)
	if ranWithKernel(t, realProbes) {
		return
	}
	f, v := bootVotingVM(t, kernel.Hardware{})
	client := f.hosts["h1"].k3sEtcd()
	client.SetEndpoints("https://" + v.address + ":2379")
	v.measureWaits("while it warms up", client)
	v.measureWaits("without pods", client)

	v.enter(busyPods)
	v.enter(fmt.Sprintf(weighPods, 39))
	v.measureWaits("with busy pods of one core", client)
	v.enter(fmt.Sprintf(weighPods, podsOfEightCores))
	before := v.measureWaits("with busy pods", client)

	v.enter(limitK3s + "CPUWeight=1000")
	withUnitWeight := v.measureWaits("with a weight on K3s's unit", client)
	v.enter(limitK3s + "CPUWeight=")

	process := v.show("k3s", "MainPID")
	for _, c := range pages.Of(t, t.Name(), "docs/4-operate/no-spare.md") {
		v.enter(c.Text)
	}
	after := v.measureWaits("after the remedy", client)
	if 2*after > min(before, withUnitWeight) {
		t.Errorf("for each write K3s waited %v for the CPU, %v with a weight on its unit, and %v after the remedy: want at most half",
			before, withUnitWeight, after)
	}
	if now := v.show("k3s", "MainPID"); now != process {
		t.Errorf("K3s was process %s, and is %s", process, now)
	}

	const weightFile = "/sys/fs/cgroup/system.slice/cpu.weight"
	weight := v.run("cat", weightFile)
	v.enter(stopLoad + "; sync")
	v.cut()
	if now := v.run("cat", weightFile); now != weight {
		t.Errorf("the weight was %s, and is %s after a boot", strings.TrimSpace(weight), now)
	}
}

// measureWaits writes through the VM's etcd for half a minute, and logs how long that takes. It returns how long K3s has waited for
// the CPU for each write, by the VM's kernel.
func (v *vm) measureWaits(when string, client *clientv3.Client) time.Duration {
	v.t.Helper()
	const duration, rest = 30 * time.Second, 20 * time.Millisecond
	waitedBefore := v.readCPUWait()

	var took []time.Duration
	var sum time.Duration
	for end := time.Now().Add(duration); time.Now().Before(end); time.Sleep(rest) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(v.t.Context(), lasting)
		_, err := client.Put(ctx, "/measured", "x")
		cancel()
		v.must(err)
		took = append(took, time.Since(began))
		sum += took[len(took)-1]
	}

	n := len(took)
	waited := (v.readCPUWait() - waitedBefore) / time.Duration(n)
	slices.Sort(took)
	v.t.Logf("%s: %d writes, mean %v, median %v, 99th percentile %v; for each, K3s waited %v for the CPU",
		when, n, sum/time.Duration(n), took[n/2], took[n*99/100], waited)
	return waited
}

// fullPressure finds the microseconds in which a control group wanted to run, and none of its threads did.
var fullPressure = regexp.MustCompile(`full .* total=(\d+)`)

func (v *vm) readCPUWait() time.Duration {
	v.t.Helper()
	const path = "/sys/fs/cgroup/system.slice/k3s.service/cpu.pressure"
	files, err := v.guest.Capture(path)
	v.must(err)
	found := fullPressure.FindStringSubmatch(files[path])
	if found == nil {
		v.t.Fatalf("%s has no total: %q", path, files[path])
	}
	microseconds, err := strconv.ParseInt(found[1], 10, 64)
	v.must(err)
	return time.Duration(microseconds) * time.Microsecond
}
