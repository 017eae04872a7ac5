package journal

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/rules/incident"
)

// busyLines are in the mix of a busy server with a slow disk and failing pods. Each format gets a number.
var busyLines = []string{
	`{"level":"warn","ts":"2027-01-03T03:12:00.000000Z","caller":"txn/util.go:93","msg":"apply request took too long","took":"1.%dms",` +
		`"expected-duration":"100ms","prefix":"read-only range ","request":"key:\"/registry/pods/shop/web\" limit:1 ","response":"size:4711"}`,
	`{"level":"info","ts":"2027-01-03T03:12:00.000000Z","caller":"traceutil/trace.go:172","msg":"trace[%d] range","detail":"{range_begin:` +
		`/registry/pods/shop/web; response_count:1;}","duration":"612ms","steps":["trace[1] 'agreement among raft nodes' (duration: 611ms)"]}`,
	`{"level":"warn","ts":"2027-01-03T03:12:00.000000Z","caller":"v3rpc/interceptor.go:202","msg":"request stats","time spent":"612.%dms",` +
		`"remote":"127.0.0.1:40112","response type":"/etcdserverpb.KV/Txn","request count":1,"request size":412,"response size":40}`,
	`E0103 03:12:00.000000     812 pod_workers.go:1301] "Error syncing pod, skipping" err="failed to \"StartContainer\" for \"web\" with ` +
		`CrashLoopBackOff: \"back-off 5m0s restarting failed container=web pod=web-%d_shop\"" pod="shop/web"`,
	`E0103 03:12:00.000000     812 log.go:32] "PullImage from image service failed" err="failed to resolve reference: Head ` +
		`\"https://registry.example/v2/web/manifests/%d\": dial tcp 192.0.2.1:443: i/o timeout" image="registry.example/web"`,
	`I0103 03:12:00.000000     812 scope.go:117] "RemoveContainer" containerID="%064x"`,
	`W0103 03:12:00.000000     812 reflector.go:569] failed to list *v1.PartialObjectMetadata: the server could not find resource %d`,
	`time="2027-01-03T03:12:00Z" level=info msg="Handling backend connection request [node-%d]"`,
	`time="2027-01-03T03:12:00Z" level=error msg="Failed to sync the chart shop/web: job %d has failed: container \"helm\" exited"`,
}

// BenchmarkAgainstJournalctl reads two days from real journal files. A million lines take 1 GB in TMPDIR. It compares the processor
// time, with that of its own journalctl, against "journalctl -u k3s".
func BenchmarkAgainstJournalctl(b *testing.B) {
	for _, lines := range []int{20_000, 1_000_000} {
		b.Run(fmt.Sprint(lines), func(b *testing.B) {
			newJournalFiles(b).writeBusyDays(lines)
			var ours, theirs time.Duration
			for b.Loop() {
				ours += timeOf(b, func() {
					p := Read(b.Context(), Query{Unit: "k3s", TimeLimit: time.Hour})
					if n := len(p.Incidents); p.Partial || n == 0 || p.Incidents[n-1].Reason != "oldest" {
						b.Fatalf("it has missed the oldest exit: %+v", p)
					}
				})
				theirs += timeOf(b, func() {
					if err := exec.Command("journalctl", "--no-pager", "-u", "k3s").Run(); err != nil {
						b.Fatal(err)
					}
				})
			}
			b.ReportMetric(theirs.Seconds()/float64(b.N), "journalctl-CPU-s")
			b.ReportMetric(float64(ours)/float64(theirs), "times-journalctl")
		})
	}
}

// timeOf returns the processor time of some work, with that of its child processes.
func timeOf(b *testing.B, work func()) time.Duration {
	before := usedTime(b, unix.RUSAGE_SELF) + usedTime(b, unix.RUSAGE_CHILDREN)
	work()
	return usedTime(b, unix.RUSAGE_SELF) + usedTime(b, unix.RUSAGE_CHILDREN) - before
}

func usedTime(b *testing.B, who int) time.Duration {
	var usage unix.Rusage
	if err := unix.Getrusage(who, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// writeBusyDays begins with an exit. One line in ten is the kernel's.
func (j *journalFiles) writeBusyDays(lines int) {
	const period, linesInFile = incident.Period - 2*time.Hour, 100_000
	j.bootIn1970(period + time.Minute)
	j.setClock()
	j.crash("oldest")

	for i := range lines {
		j.goTo(period - period/time.Duration(lines)*time.Duration(i) + time.Second)
		if kind := i % (len(busyLines) + 1); kind < len(busyLines) {
			j.k3s(fmt.Sprintf(busyLines[kind], i))
		} else {
			j.kernel(fmt.Sprintf("cni0: port 7(veth%08x) entered forwarding state", i))
		}

		if (i+1)%linesInFile == 0 {
			j.endFile()
		}
	}
	if j.export.Len() > 0 {
		j.endFile()
	}
}
