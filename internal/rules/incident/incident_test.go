package incident

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"suffrage/internal/rules/drastic/drastictest"
)

var (
	night   = time.Date(2027, 1, 3, 3, 12, 0, 0, time.UTC)
	morning = night.Add(5 * time.Hour)
)

// line is one of a log, so many seconds after 03:12.
type line struct {
	seconds float64
	text    string
}

func etcd(level, message string, fields ...string) string {
	s := fmt.Sprintf(`{"level":%q,"ts":"2027-01-03T03:12:00Z","caller":"a/b.go:1","msg":%q`, level, message)
	for pair := range slices.Chunk(fields, 2) {
		s += fmt.Sprintf(",%q:%q", pair[0], pair[1])
	}
	return s + "}"
}

func k3s(level, message string) string {
	return fmt.Sprintf(`time="2027-01-03T03:12:00Z" level=%s msg=%q`, level, message)
}

func fsync(took string) string { return etcd("warn", "slow fdatasync", "took", took) }

func request(took, request, response string) string {
	return etcd("warn", "apply request took too long", "took", took, "request", request, "response", response)
}

func peerGone(id string) string {
	return etcd("warn", "peer became inactive (message send to peer failed)", "peer-id", id)
}

const (
	leaseLost    = `E0103 03:12:00.000000     812 controllermanager.go:413] "leaderelection lost/stopped"`
	exited       = "k3s.service: Main process exited, code=exited, status=1/FAILURE"
	killed       = "k3s.service: Main process exited, code=killed, status=9/KILL"
	failed       = "k3s.service: Failed with result 'exit-code'."
	deactivated  = "k3s.service: Deactivated successfully."
	scheduled    = "k3s.service: Scheduled restart job, restart counter is at 1."
	unitStarting = "Starting k3s.service - Lightweight Kubernetes..."
	unitStarted  = "Started k3s.service - Lightweight Kubernetes."
	unitStopping = "Stopping k3s.service - Lightweight Kubernetes..."
	unitStopped  = "Stopped k3s.service - Lightweight Kubernetes."
	// kernel marks a line of the kernel, and booting is the first one of a boot.
	kernel   = "kernel: "
	booting  = kernel + "Linux version 6.1.0"
	podFails = `E0103 03:12:00.000000 812 pod_workers.go:1] "Error syncing pod, skipping" err="back-off 5m0s restarting failed container"`
	// kernelError marks one with the priority "err".
	kernelError = kernel + "<3>"
)

func klog(level, message string) string {
	return level + "0103 03:12:00.000000     812 a.go:1] " + message
}

// trace is the first line about a slow request to the API server.
func trace(url, took string) string {
	return klog("I", `Trace[1]: "Get" audit-id:a1,url:`+url+",verb:GET (03-Jan-2027 03:12:00.000) (total time: "+took+"):")
}

var (
	handlerTimeout = klog("E", "http: Handler timeout")
	leaseTimeout   = klog("E", `Put "https://127.0.0.1:6443/apis/a/v1/leases/h1?timeout=10s": context deadline exceeded`)
)

var (
	leaderLost    = etcd("info", "raft.node: a1 lost leader b2 at term 4")
	leaderElected = etcd("info", "raft.node: a1 elected leader b2 at term 5")
	slowRead      = request("4.2s", `key:"/registry/health" `, "size:6")
)

// crash is a process's last words at that time, and what systemd does then.
func crash(at float64, lastWords string) []line {
	return []line{{at, lastWords}, {at + 0.1, exited}, {at + 0.1, failed}, {at + 5, scheduled}, {at + 5, unitStopped}, {at + 5, unitStarting}}
}

// start is a start without trouble, which takes nine seconds.
func start(at float64) []line {
	return []line{
		{at, unitStarting}, {at, k3s("info", "Starting k3s v1.36.3+k3s1")}, {at + 9, k3s("info", "k3s is up and running")}, {at + 9, unitStarted},
	}
}

// every repeats a line.
func every(n int, from, step float64, text string) []line {
	return repeat(n, step, func(at float64) []line { return []line{{from + at, text}} })
}

func before(last []line, first ...line) []line { return append(first, last...) }

func repeat(n int, step float64, lines func(at float64) []line) (all []line) {
	for i := range n {
		all = append(all, lines(float64(i)*step)...)
	}
	return all
}

func read(o Options, lines []line) Past {
	o.Unit, o.Device = "k3s", "/dev/sda2"
	var log []Line
	boot, booted := 0, -1e6
	for _, l := range lines {
		from := Process
		switch {
		case l.text == booting:
			from = Kernel
			boot, booted = boot+1, l.seconds-1
		case strings.HasPrefix(l.text, kernel):
			from = Kernel
		case strings.Contains(l.text, "k3s.service"):
			from = Systemd
		}
		at := night.Add(time.Duration(l.seconds * float64(time.Second)))
		text, isError := strings.CutPrefix(l.text, kernelError)
		log = append(log, Line{
			Boot: fmt.Sprint(boot), At: at, From: from, Text: strings.TrimPrefix(text, kernel),
			Uptime: time.Duration(l.seconds-booted) * time.Second, IsError: isError,
		})
	}

	r := NewReader(o)
	for _, l := range slices.Backward(log) {
		r.Add(l)
	}
	return r.Past()
}

func describe(p Past) string {
	var sentences []string
	for _, i := range p.Incidents {
		sentences = append(sentences, fmt.Sprintf("[%s] %s", i.Cause, i.Describe("K3s", morning)))
	}
	return strings.Join(sentences, " ")
}

const notAMember = "Failed to test etcd connection: this server is not a member of the etcd cluster"

const unexplained = `[] K3s exited at 03:12. The log says: "leaderelection lost".`

var logs = map[string]struct {
	lines []line
	want  string
}{
	"a stalled disk": {
		before(crash(1, leaseLost), line{0, fsync("11.04s")}, line{0, slowRead}),
		"[disk-stalls] K3s exited at 03:12, just after an fsync of 11 s on /dev/sda2.",
	},
	"an fsync that returns after the last words": {
		[]line{{0, leaseLost}, {4, fsync("14s")}, {4.1, exited}},
		"[disk-stalls] K3s exited at 03:12, just after an fsync of 14 s on /dev/sda2.",
	},
	"an fsync that outlasts K3s": {
		[]line{{0, slowRead}, {1, leaseLost}, {19, exited}},
		`[] K3s exited at 03:12, and needed 18 s to end, as when a disk hangs. The log says: "leaderelection lost".`,
	},
	"a short fsync explains no exit": {
		before(crash(9, leaseLost), line{0, fsync("1.1s")}),
		unexplained + " [disk-stalls] An fsync on /dev/sda2 took 1.1 s at 03:12.",
	},
	"an old fsync explains no exit": {
		before(crash(0, leaseLost), line{-300, fsync("9s")}),
		unexplained + " [disk-stalls] An fsync on /dev/sda2 took 9 s at 03:07.",
	},
	"an fsync explains no wrong setting": {
		before(crash(1, k3s("fatal", "invalid cluster-cidr")), line{0, fsync("4s")}),
		`[] K3s exited at 03:12. The log says: "invalid cluster-cidr". [disk-stalls] An fsync on /dev/sda2 took 4 s at 03:12.`,
	},
	"stalls without an exit": {
		[]line{{0, fsync("2s")}, {200, fsync("3.25s")}},
		"[disk-stalls] 2 fsyncs on /dev/sda2 took up to 3.2 s between 03:12 and 03:15.",
	},
	"slow requests show no cause": {
		before(crash(1, leaseLost), line{0, slowRead}),
		`[] K3s exited at 03:12, just after requests to the datastore took up to 4.2 s. The log says: "leaderelection lost".`,
	},
	"slow SQL of both forms": {
		[]line{
			{0, k3s("info", "Slow SQL (started: 2027-01-03 03:12:00 +0000 UTC m=+9.1) (total time: 2.5s): SELECT")},
			{90, k3s("warning", "Slow SQL: SELECT") + " duration=7.5s name=List"},
		},
		"[] Requests to the datastore took up to 7.5 s between 03:12 and 03:13. " +
			`The log says: "Slow SQL (started: 2027-01-03 03:12:00 +0000 UTC m=+9.1) (total time: 2.5s): SELECT", and then "Slow SQL: SELECT".`,
	},
	"two of three servers are off": {
		before(crash(11, leaseLost), line{0, peerGone("b2")}, line{0, peerGone("c3")}, line{6, leaderLost}, line{9, slowRead}),
		"[no-quorum] K3s exited at 03:12, while etcd had no leader and could not reach 2 peers.",
	},
	"a lost quorum that K3s survives": {
		slices.Concat([]line{{0, peerGone("b2")}, {6, leaderLost}, {7, peerGone("c3")}},
			every(29, 10, 10, slowRead), []line{{306, leaderElected}}),
		"[no-quorum] etcd had no leader for 5 min at 03:12, and could not reach 2 peers.",
	},
	"many elections": {
		repeat(6, 60, func(at float64) []line { return []line{{at, leaderLost}, {at + 2, leaderElected}} }),
		"[] etcd elected a leader 6 times between 03:12 and 03:17. " +
			`The log says: "etcd: raft.node: a1 lost leader b2 at term 4", and then "etcd: raft.node: a1 elected leader b2 at term 5".`,
	},
	"a full disk, again and again": {
		repeat(20, 7, func(at float64) []line {
			return crash(at, etcd("fatal", "failed to commit tx", "error", "write db: no space left on device"))
		}),
		"[disk-full] K3s exited 20 times between 03:12 and 03:14, because no space was left on /dev/sda2. " +
			`The log says: "etcd: failed to commit tx: write db: no space left on device".`,
	},
	"another disk is full": {
		crash(0, k3s("fatal", "mkdir /run/k3s: no space left on device")),
		`[disk-full] K3s exited at 03:12, because no space was left. The log says: "mkdir /run/k3s: no space left on device".`,
	},
	"inotify's limit is no full disk": {
		crash(0, k3s("fatal", "inotify_add_watch: no space left on device")),
		`[] K3s exited at 03:12. The log says: "inotify_add_watch: no space left on device".`,
	},
	"the kernel kills K3s": {
		[]line{{0, kernel + "Memory cgroup out of memory: Killed process 812 (k3s-server) total-vm:1kB"}, {0.2, killed}, {5, scheduled}},
		"[memory] K3s exited at 03:12, just after memory ran out.",
	},
	"somebody else kills it": {
		[]line{{0, slowRead}, {1, killed}},
		`[] K3s exited at 03:12. The log says: "code=killed, status=9/KILL". Before that: "etcd: apply request took too long".`,
	},
	"the host runs out of memory": {
		[]line{{0, kernel + "Out of memory: Killed process 99 (java) total-vm:1kB"}},
		"[memory] A process was killed for lack of memory at 03:12.",
	},
	"the datastore's disk fails": {
		[]line{{0, kernel + "I/O error, dev sda, sector 8 op 0x1:(WRITE)"}},
		"[disk-fails] The disk had I/O errors on /dev/sda2 at 03:12.",
	},
	"a full database": {
		[]line{{0, etcd("warn", "message exceeded backend quota; raising alarm")}},
		"[database-full] etcd's database was full at 03:12.",
	},
	"a database that was full before the journal began": {
		[]line{{0, k3s("warning", "Errors present on etcd cluster: memberID:1 alarm:NOSPACE")},
			{90, etcd("warn", "failed to apply request", "error", "etcdserver: no space")}},
		"[database-full] etcd's database was full between 03:12 and 03:13.",
	},
	"the kubelet gives up": {
		crash(0, `E0103 03:12:00.000000 812 kubelet.go:1] "Failed to start ContainerManager" err="no cpuset"`),
		`[] K3s exited at 03:12. The log says: "'Failed to start ContainerManager' err='no cpuset'".`,
	},
	"damaged data": {
		crash(0, "panic: freepages: failed to get all reachable pages"),
		"[damaged-data] K3s exited at 03:12, because its datastore was damaged. " +
			`The log says: "panic: freepages: failed to get all reachable pages".`,
	},
	"a laptop wakes up": {
		before(crash(3, leaseLost), line{-9000, leaderLost}, line{0, kernel + "PM: suspend exit"}, line{1, leaderElected}),
		"[sleep] K3s exited at 03:12, just after the host woke up.",
	},
	"a newer K3s gives up with status 0": {
		[]line{
			{0, k3s("error", `Shutdown request received: "containerd exited: exit status 2"`)}, {1, k3s("fatal", "context canceled")},
			{2, deactivated}, {7, scheduled},
		},
		`[] K3s exited at 03:12. The log says: "containerd exited: exit status 2".`,
	},
	"repeats differ in their ports": {
		repeat(2, 7, func(at float64) []line { return crash(at, k3s("fatal", fmt.Sprintf("read tcp :4%.0f: reset", at))) }),
		`[] K3s exited 2 times at 03:12. The log says: "read tcp :40: reset".`,
	},
	"the owner stops it after a crash": {
		[]line{{0, leaseLost}, {0, exited}, {3, unitStopped}},
		unexplained,
	},

	"last words that no table has": {
		before(crash(1, "Error: failed to run Kubelet: swap is on"), line{0, k3s("info", "Running kubelet")}),
		`[] K3s exited at 03:12. The log says: "code=exited, status=1/FAILURE". ` +
			`Before that: "Running kubelet", and then "Error: failed to run Kubelet: swap is on".`,
	},
	"a dump begins with its reason": {
		before(crash(0, "gs 0x0"), line{0, k3s("info", "Hello")}, line{0, "SIGILL: illegal instruction"}, line{0, "goroutine 1:"}),
		`[] K3s exited at 03:12. The log says: "code=exited, status=1/FAILURE". Before that: "SIGILL: illegal instruction", and then "gs 0x0".`,
	},
	"systemd cannot run the program": {
		before(crash(0, "k3s.service: Failed at step EXEC spawning /bin/k3s: Permission denied"),
			line{0, unitStarting}, line{0, "k3s.service: Found left-over process 9 (containerd-shim) in control group"}),
		`[] K3s exited at 03:12. The log says: "code=exited, status=1/FAILURE". ` +
			`Before that: "Failed at step EXEC spawning /bin/k3s: Permission denied".`,
	},
	"systemd gets no process": {
		[]line{{0, "k3s.service: Failed to load environment files: No such file or directory"}, {0, failed}, {5, scheduled}},
		`[] K3s exited at 03:12. The log says: "Failed with result 'exit-code'". ` +
			`Before that: "Failed to load environment files: No such file or directory".`,
	},
	"systemd ends a start": {
		before(crash(2, k3s("info", "Bye")), line{0, "k3s.service: start operation timed out. Terminating."}, line{1, k3s("info", "Stop")}),
		`[] K3s exited at 03:12. The log says: "code=exited, status=1/FAILURE". ` +
			`Before that: "start operation timed out. Terminating", and then "Bye".`,
	},
	"the real error comes long before the exit": {
		slices.Concat(every(2, 0, 1, k3s("error", "range on /a: no such table: kine")),
			every(1, 2, 1, k3s("error", "range on /b: no such table: kine")), every(9, 3, 1, podFails), crash(31, k3s("fatal", "timed out"))),
		`[] K3s exited at 03:12. The log says: "timed out". This error came 3 times: "range on /b: no such table: kine".`,
	},
	"so does a known one": {
		append(every(6, 0, 1, k3s("error", "range: database disk image is malformed")), crash(31, k3s("fatal", "timed out"))...),
		`[damaged-data] K3s exited at 03:12, because its datastore was damaged. The log says: "timed out". ` +
			`This error came 6 times: "range: database disk image is malformed".`,
	},
	"a quote has nothing of the previous process": {
		slices.Concat(every(3, 0, 1, k3s("error", "old")), []line{{5, unitStopping}, {6, unitStopped}}, start(7), crash(20, leaseLost)),
		unexplained,
	},
	"a start that never ends": {
		append(start(0)[:2], every(40, 30, 30, k3s("info", "Waiting to retrieve agent configuration"))...),
		`[] K3s was not ready for 20 min after its start at 03:12. The log says: "Waiting to retrieve agent configuration".`,
	},
	"the check that fails": {
		append(start(0)[:2], line{600, k3s("info", `/readyz failed: ("[+]ping ok\n[-]rbac failed: withheld\n[+]a/b-c ok\n")`)}),
		`[] K3s was not ready for 10 min after its start at 03:12. The log says: "/readyz failed: ('[-]rbac failed: withheld\n')".`,
	},
	"a start with a new address": {
		slices.Concat(start(0)[:2], every(20, 30, 30, k3s("info", notAMember)), []line{{601, exited}, {601, unitStopped}}),
		"[not-a-member] K3s was not ready for 10 min after its start at 03:12, because etcd's member list lacks its name or its address. " +
			`This error came 4 times: "` + notAMember + `".`,
	},
	"a host that keeps going down": {
		repeat(19, 150, func(at float64) []line { return before(start(at+12), line{at, booting}) }),
		"[host-down] The host went down 18 times between 03:12 and 03:54. Each time its journal ends without a shutdown.",
	},
	"one long stall": {
		[]line{{0, k3s("warning", "Slow SQL: INSERT") + " duration=9.2s"}},
		`[] Requests to the datastore took up to 9.2 s at 03:12. The log says: "Slow SQL: INSERT".`,
	},
	"many late writes": {
		every(150, 0, 0.6, etcd("warn", "request stats", "time spent", "612ms", "response type", "/etcdserverpb.KV/Txn")),
		`[] Requests to the datastore took up to 600 ms between 03:12 and 03:13. The log says: "etcd: request stats".`,
	},

	"the API server gives requests up": {
		every(61, 0, 20, handlerTimeout),
		`[] Requests to the API server timed out between 03:12 and 03:32. This error came 7 times: "http: Handler timeout".`,
	},
	"the kubelet gives its requests up": {
		every(5, 0, 10, leaseTimeout),
		"[] Requests to the API server timed out at 03:12. " +
			`This error came 5 times: "Put 'https://127.0.0.1:6443/apis/a/v1/leases/h1?timeout=10s': context deadline exceeded".`,
	},
	"one fsync does not tell twenty minutes of timeouts": {
		slices.Concat(every(30, 0, 20, handlerTimeout), []line{{590, fsync("1.1s")}}, every(31, 600, 20, handlerTimeout)),
		`[] Requests to the API server timed out between 03:12 and 03:32. This error came 7 times: "http: Handler timeout". ` +
			"[disk-stalls] An fsync on /dev/sda2 took 1.1 s at 03:21.",
	},
	"a stall tells its timeouts": {
		append(every(6, 0, 6, handlerTimeout), line{40, fsync("40s")}),
		"[disk-stalls] An fsync on /dev/sda2 took 40 s at 03:12.",
	},
	"the API server is slow": {
		every(10, 0, 30, trace("/api/v1/pods", "7250ms")),
		"[] Requests to the API server took up to 7.2 s between 03:12 and 03:16. " +
			`The log says: "Trace[1]: 'Get' audit-id:a1,url:/api/v1/pods,verb:GET (03-Jan-2027 03:12:00.000)".`,
	},
	"the host hangs, and its owner pulls the plug": {
		slices.Concat(start(-900), repeat(60, 120, func(at float64) []line {
			return []line{
				{at, kernel + "nfs: server nas not responding, still trying"},
				{at + 1, kernelError + "INFO: task a:1 blocked for more than 122 seconds."},
				{at + 1, kernelError + "      Not tainted 6.1.0 #1"},
			}
		}), []line{{9000, booting}}, start(9010)),
		`[] The kernel reported trouble between 03:12 and 05:10. The log says: "nfs: server nas not responding, still trying". ` +
			`Its last line: "INFO: task a:1 blocked for more than 122 seconds".`,
	},
	"an error of the kernel that no table has": {
		[]line{{0, kernelError + "xhci_hcd 0000:01:00.0: HC died; cleaning up"}},
		`[] The kernel reported trouble at 03:12. The log says: "xhci_hcd 0000:01:00.0: HC died; cleaning up".`,
	},
	"one with a low priority": {
		[]line{{0, kernel + "nvme nvme0: I/O 5 QID 1 timeout, aborting"}},
		`[] The kernel reported trouble at 03:12. The log says: "nvme nvme0: I/O 5 QID 1 timeout, aborting".`,
	},
	"too little power during a boot": {
		[]line{{0, booting}, {9, kernel + "hwmon hwmon1: Undervoltage detected!"}},
		`[] The kernel reported trouble at 03:12. The log says: "hwmon hwmon1: Undervoltage detected!".`,
	},
	"the kernel's other lines about a disk error": {
		[]line{{0, kernelError + "I/O error, dev sda, sector 8"}, {1, kernelError + "Aborting journal on device sda2-8."}},
		"[disk-fails] The disk had I/O errors on /dev/sda2 at 03:12.",
	},

	"the noise of a boot": {
		lines: slices.Concat(
			[]line{{0, booting}, {1, kernelError + "x86/cpu: SGX disabled by BIOS"}, {2, kernel + "mce: [Hardware Error]: CPU 0"}},
			start(9), []line{{60, kernelError + "usb 1-1: device descriptor read/64, error -71"}}),
	},
	"the kernel's errors about pods": {
		lines: []line{
			{0, kernelError + "Memory cgroup out of memory: Killed process 99 (java)"}, {1, kernelError + "IPVS: rr: no destination available"},
			{2, kernelError + "Buffer I/O error on dev sdb, logical block 0"}, {2, kernelError + "EXT4-fs (sdb): Remounting filesystem read-only"},
			{3, kernel + "traps: app[9] general protection fault ip:1 sp:2"}, {4, kernel + "cni0: port 1(veth1) entered forwarding state"},
		},
	},
	"clients that go away": {
		lines: repeat(3, 70, func(at float64) []line { return every(40, at, 0.01, handlerTimeout) }),
	},
	"timeouts of a start": {
		lines: append(start(0), every(25, 10, 5, leaseTimeout)...),
	},
	"timeouts while the leader's host reboots": {
		lines: append([]line{{0, peerGone("b2")}, {6, leaderLost}, {11, leaderElected}}, every(6, 11, 5, leaseTimeout)...),
	},
	"timeouts of others, and a refused request": {
		lines: repeat(9, 20, func(at float64) []line {
			return []line{
				{at, klog("E", `Get "https://registry.example/v2/": i/o timeout`)},
				{at, klog("E", `failed calling webhook: Post "https://hook.a.svc:443/apis/x?timeout=10s": context deadline exceeded`)},
				{at, klog("E", `Get "https://127.0.0.1:6443/api/v1/nodes?timeout=10s": connection refused`)},
			}
		}),
	},
	"somebody follows logs, and lists much": {
		lines: append(every(20, 0, 30, trace("/api/v1/namespaces/a/pods/b/log", "90000ms")),
			every(20, 900, 30, trace("/api/v1/pods", "1200ms"))...),
	},
	"the owner stops it": {
		lines: []line{{0, unitStopping}, {1, leaderLost}, {1, leaseLost}, {2, exited}, {2, failed}, {2, unitStopped}, {900, unitStarting}},
	},
	"the owner stops it during its start": {
		lines: []line{{0, unitStarting}, {60, k3s("fatal", "context canceled")}, {61, exited}, {61, failed}, {61, unitStopped}},
	},
	"the host loses its power": {
		lines: []line{{0, unitStarted}, {5, leaderLost}, {3000, unitStarting}, {3030, leaderElected}},
	},
	"one power cut among reboots": {
		lines: slices.Concat(start(0), []line{{60, unitStopping}, {61, unitStopped}, {90, booting}}, start(99), []line{{200, booting}},
			start(209), []line{{300, unitStopping}, {400, booting}}, start(409)),
	},
	"boots in which K3s does not run": {
		lines: repeat(4, 150, func(at float64) []line {
			return []line{{at, booting}, {at + 9, unitStarting}, {at + 9, "fenced"}, {at + 9, "k3s.service: Skipped due to 'exec-condition'."}}
		}),
	},
	"usual errors for hours": {
		lines: slices.Concat(start(0), every(900, 10, 12, podFails), every(900, 11000, 12, k3s("error", "Failed to sync a chart"))),
	},
	"a late answer now and then, and a defragmentation": {
		lines: append(every(50, 0, 300, request("700ms", "", "")),
			line{15000, etcd("warn", "request stats", "time spent", "9s", "response type", "/etcdserverpb.Maintenance/Defragment")}),
	},
	"a normal start": {
		lines: []line{{0, unitStarting}, {2, peerGone("b2")}, {9, fsync("1.4s")}, {10, slowRead}, {80, slowRead}, {90, unitStarted}},
	},
	"the leader's host reboots": {
		lines: []line{{0, peerGone("b2")}, {6, leaderLost}, {11, leaderElected}, {11, slowRead}},
	},
	"the owner restarts the other servers": {
		lines: repeat(8, 90, func(at float64) []line {
			return []line{{at, leaderLost}, {at, leaderElected}, {at + 1, peerGone("b2")}, {at + 2, slowRead}}
		}),
	},
	"pods have trouble": {
		lines: []line{
			{0, kernel + "Memory cgroup out of memory: Killed process 99 (java) total-vm:1kB"}, {0, kernel + "I/O error, dev sdb, sector 8"},
			{0, kernel + "I/O error, dev sd, sector 8"},
			{1, `E0103 03:12:00.000000 812 pod_workers.go:1] "Error syncing pod" err="leaderelection lost"`},
			{2, `I0103 03:12:00.000000 812 a.go:1] ` + fsync("9s")},
		},
	},
}

func TestIncidents(t *testing.T) {
	for name, c := range logs {
		t.Run(name, func(t *testing.T) {
			past := read(Options{}, c.lines)
			if got := describe(past); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func TestEveryIncidentHasANextStep(t *testing.T) {
	for name, c := range logs {
		for _, i := range read(Options{}, c.lines).Incidents {
			remedy := i.Remedy("h1", "k3s")
			readsLog := remedy.Has("journalctl", "-e", "-u") || remedy.Has("journalctl", "-e", "_TRANSPORT=kernel")
			if readsLog != (i.Cause == "") || drastictest.Find(remedy.Plain()) != "" {
				t.Errorf("%s: the cause %q has the remedy %s", name, i.Cause, remedy)
			}
		}
	}

	got := Incident{Kind: Exit, Time: night}.Remedy("h1", "k3s.service").Plain()
	if want := "To read the log before it, run sudo journalctl -e -u k3s --until @1798945921"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestLastError(t *testing.T) {
	for want, lines := range map[string][]line{
		"bad flag":                      append(crash(0, k3s("fatal", "bad flag")), line{6, k3s("error", "not ready")}),
		notAMember:                      append(crash(0, leaseLost), line{9, k3s("info", notAMember)}),
		"etcdserver: request timed out": {{0, unitStarting}, {1, k3s("error", "etcdserver: request timed out")}},
		"cannot reach":                  {{0, unitStarting}, {1, k3s("error", "cannot reach")}},
		"":                              append(crash(0, leaseLost), line{20, unitStarted}, line{30, k3s("error", "some pod")}),
	} {
		if got := read(Options{}, lines).LastError; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestLastQuote(t *testing.T) {
	exit := before(crash(1, k3s("fatal", "timed out")), line{0, k3s("error", "locked")})
	for want, lines := range map[string][]line{
		"locked":  append(slices.Clone(exit), line{9, k3s("info", "waiting")}),
		"waiting": append(slices.Clone(exit), line{900, k3s("info", "waiting")}),
		"serving": append(start(0), line{900, k3s("info", "serving")}),
	} {
		if got := read(Options{}, lines).LastQuote; got == nil || !slices.Equal(got.LastLines, []string{want}) {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}

func TestALongReasonKeepsBothEnds(t *testing.T) {
	const start = "Failed to test data store connection: this server is not a member of the etcd cluster"
	got := read(Options{}, []line{{0, k3s("info", start+strings.Repeat(" peer", 99)+" the end")}}).LastError
	if !strings.HasPrefix(got, start) || !strings.HasSuffix(got, "the end") {
		t.Error(got)
	}
}

func TestReasonsShowNoSecretAndStayText(t *testing.T) {
	reason := "token K10" + strings.Repeat("ab", 32) + "::server:abc, hunter2 \x1b[2J\u202e\nat postgres://u:p@db/k3s"
	hide := func(s string) string { return strings.ReplaceAll(s, "hunter2", "[own]") }

	got := read(Options{Hide: hide}, crash(0, k3s("fatal", reason))).Incidents[0].Reason
	if want := "token [hidden] [own] [2J at postgres://[hidden]db/k3s"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestQuotesShowNoSecretAndNoStoredObject(t *testing.T) {
	const txn = `error in txn request_put:<key:"/registry/secrets/a" value:"k8s\"swordfish" > as hunter2: locked`
	const sql = "Slow SQL: INSERT : [[/registry/secrets/a [115 119 111 114 100 102 105 115 104]]] password=swordfish \x1b[2J"
	hide := func(s string) string { return strings.ReplaceAll(s, "hunter2", "[own]") }

	got := read(Options{Hide: hide}, append(every(2, 0, 1, k3s("error", txn)), crash(3, k3s("info", sql))...)).Incidents[0].Quote
	want := &Quote{
		Repeated: `error in txn request_put:<key:"/registry/secrets/a" [hidden] > as [own]: locked`, Repeats: 2,
		LastLines: []string{"Slow SQL: INSERT : [[/registry/secrets/a [hidden]]] password=[hidden] [2J"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestOnePowerCutIsKnown(t *testing.T) {
	if got, want := read(Options{}, logs["one power cut among reboots"].lines).PowerCut, night.Add(108*time.Second); !got.Equal(want) {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := read(Options{}, logs["a host that keeps going down"].lines).PowerCut; !got.IsZero() {
		t.Errorf("many are no power cut: %s", got)
	}
}

func TestThePresentBootIsTheLastWhateverItsClockSays(t *testing.T) {
	r := NewReader(Options{Unit: "k3s", Boot: "now"})
	r.Add(Line{Boot: "earlier", At: morning, From: Systemd, Text: unitStopped})
	r.Add(Line{Boot: "now", At: night, From: Process, Text: k3s("info", "Hello")})
	if p := r.Past(); !p.PowerCut.IsZero() {
		t.Errorf("the boot that runs has ended at %s", p.PowerCut)
	}
}

func TestSlowRequests(t *testing.T) {
	const reports = `key:"/registry/audit.example/reports/a\000" range_end:"/registry/audit.example/reports0" limit:500 `
	got := read(Options{Now: night}, []line{
		{-3600, request("9s", reports, "")},
		{-2, request("300ms", reports, "range_response_count:500 size:7000")},
		{-1, request("400ms", reports, "range_response_count:100 size:1000")},
		{0, request("200ms", `header:<ID:1 > txn:<compare:<target:MOD key:"/registry/secrets/a/b" mod_revision:5 >>`, "size:16")},
	}).SlowRequests

	const ms = time.Millisecond
	want := []SlowRequests{
		{
			Prefix: "/registry/audit.example/reports/", Count: 2, Reads: 2, Lists: 2, Keys: 600, Bytes: 8000,
			Total: 700 * ms, Longest: 400 * ms, Newest: night.Add(-time.Second),
		},
		{Prefix: "/registry/secrets/", Count: 1, Bytes: 16, Total: 200 * ms, Longest: 200 * ms, Newest: night},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestAFullReaderKeepsTheNewest(t *testing.T) {
	r := NewReader(Options{Unit: "k3s"})
	at := morning
	for r.Add(Line{At: at, Text: fsync("2s")}) {
		at = at.Add(-time.Hour)
	}

	p := r.Past()
	if !p.Partial || len(p.Incidents) != maxIncidents {
		t.Fatalf("partial: %v, with %d incidents", p.Partial, len(p.Incidents))
	}
	if !p.Incidents[0].Time.Equal(morning) || !p.Since.Equal(at.Add(time.Hour)) {
		t.Errorf("the newest is of %s, and it has read back to %s", p.Incidents[0].Time, p.Since)
	}
}

func TestIsOnDisk(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"/dev/sda2", "sda"}: true, {"/dev/sda2", "sda2"}: true, {"/dev/nvme0n1p2", "nvme0n1"}: true,
		{"/dev/sdaa1", "sda"}: false, {"/dev/nvme0n10", "nvme0n1"}: false, {"", "sda"}: false,
	} {
		if got := isOnDisk(pair[0], pair[1]); got != want {
			t.Errorf("%v: %v", pair, got)
		}
	}
}

func TestFormatTime(t *testing.T) {
	for days, want := range []string{"04:12", "04:12 yesterday", "04:12 on 3 Jan"} {
		now := morning.AddDate(0, 0, days).In(time.FixedZone("east", 3600))
		if got := FormatTime(night, now); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// Whatever a log has, the answer is short printable text without a token.
func FuzzLog(f *testing.F) {
	for _, c := range logs {
		var texts []string
		for _, l := range c.lines[:min(len(c.lines), 8)] {
			texts = append(texts, l.text)
		}
		f.Add(strings.Join(texts, "\n"), int16(3))
	}

	token := "K10" + strings.Repeat("5e", 32)
	f.Add("panic: TOKEN \x1b]0;\x07\xff", int16(-1))

	f.Fuzz(func(t *testing.T, log string, step int16) {
		var lines []line
		for i, text := range strings.Split(strings.ReplaceAll(log, "TOKEN", " "+token), "\n") {
			lines = append(lines, line{float64(i * int(step)), text})
		}
		p := read(Options{}, lines)

		all := describe(p) + p.LastError + p.LastQuote.Describe("") + fmt.Sprint(p.SlowRequests)
		if !utf8.ValidString(all) || strings.ContainsFunc(all, unicode.IsControl) {
			t.Errorf("%q is no plain text", all)
		}
		if strings.Contains(all, " "+token) {
			t.Errorf("%q has the token", all)
		}

		for _, i := range p.Incidents {
			if len(i.Reason) > maxReason || i.Until.Before(i.Time) {
				t.Errorf("%+v", i)
			}
		}
	})
}
