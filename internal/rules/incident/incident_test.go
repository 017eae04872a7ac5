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

func before(last []line, first ...line) []line { return append(first, last...) }

func repeat(n int, step float64, lines func(at float64) []line) (all []line) {
	for i := range n {
		all = append(all, lines(float64(i)*step)...)
	}
	return all
}

func read(o Options, lines []line) Past {
	o.Unit, o.Device = "k3s", "/dev/sda2"
	r := NewReader(o)
	for _, l := range lines {
		r.Add(night.Add(time.Duration(l.seconds*float64(time.Second))), l.text)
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
		"[] Requests to the datastore took up to 7.5 s between 03:12 and 03:13. The log does not show why.",
	},
	"two of three servers are off": {
		before(crash(11, leaseLost), line{0, peerGone("b2")}, line{0, peerGone("c3")}, line{6, leaderLost}, line{9, slowRead}),
		"[no-quorum] K3s exited at 03:12, while etcd had no leader and could not reach 2 peers.",
	},
	"a lost quorum that K3s survives": {
		[]line{{0, peerGone("b2")}, {6, leaderLost}, {7, peerGone("c3")}, {306, leaderElected}},
		"[no-quorum] etcd had no leader for 5 min at 03:12, and could not reach 2 peers.",
	},
	"many elections": {
		repeat(6, 60, func(at float64) []line { return []line{{at, leaderLost}, {at + 2, leaderElected}} }),
		"[] etcd elected a leader 6 times between 03:12 and 03:17.",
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
		[]line{{0, "Memory cgroup out of memory: Killed process 812 (k3s-server) total-vm:1kB"}, {0.2, killed}, {5, scheduled}},
		"[memory] K3s exited at 03:12, just after memory ran out.",
	},
	"somebody else kills it": {
		[]line{{0, slowRead}, {1, killed}},
		`[] K3s exited at 03:12. The log says: "code=killed, status=9/KILL".`,
	},
	"the host runs out of memory": {
		[]line{{0, "Out of memory: Killed process 99 (java) total-vm:1kB"}},
		"[memory] A process was killed for lack of memory at 03:12.",
	},
	"the datastore's disk fails": {
		[]line{{0, "I/O error, dev sda, sector 8 op 0x1:(WRITE)"}},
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
		"[damaged-data] K3s exited at 03:12, because its datastore is damaged. " +
			`The log says: "panic: freepages: failed to get all reachable pages".`,
	},
	"a laptop wakes up": {
		before(crash(3, leaseLost), line{-9000, leaderLost}, line{0, "PM: suspend exit"}, line{1, leaderElected}),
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

	"the owner stops it": {
		lines: []line{{0, unitStopping}, {1, leaderLost}, {1, leaseLost}, {2, exited}, {2, failed}, {2, unitStopped}, {900, unitStarting}},
	},
	"the owner stops it during its start": {
		lines: []line{{0, unitStarting}, {60, k3s("fatal", "context canceled")}, {61, exited}, {61, failed}, {61, unitStopped}},
	},
	"the host loses its power": {
		lines: []line{{0, unitStarted}, {5, leaderLost}, {3000, unitStarting}, {3030, leaderElected}},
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
			{0, "Memory cgroup out of memory: Killed process 99 (java) total-vm:1kB"}, {0, "I/O error, dev sdb, sector 8"},
			{0, "I/O error, dev sd, sector 8"}, {1, `E0103 03:12:00.000000 812 pod_workers.go:1] "Error syncing pod" err="leaderelection lost"`},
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

			newestFirst := slices.Clone(c.lines)
			slices.Reverse(newestFirst)
			if got := describe(read(Options{}, newestFirst)); got != c.want {
				t.Errorf("newest first: %s\nwant %s", got, c.want)
			}
		})
	}
}

func TestEveryIncidentHasANextStep(t *testing.T) {
	for name, c := range logs {
		for _, i := range read(Options{}, c.lines).Incidents {
			if readsLog := i.Remedy("h1", "k3s").Has("journalctl", "-e", "-u"); readsLog != (i.Cause == "") {
				t.Errorf("%s: the cause %q has the remedy %s", name, i.Cause, i.Remedy("h1", "k3s"))
			}
		}
	}

	got := Incident{Kind: Exit, Time: night}.Remedy("h1", "k3s.service").Plain()
	if want := "To read the log before it, run sudo journalctl -e -u k3s --until @1798945921"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestLastError(t *testing.T) {
	notAMember := "Failed to test etcd connection: this server is not a member of the etcd cluster"
	for want, lines := range map[string][]line{
		"bad flag":     append(crash(0, k3s("fatal", "bad flag")), line{6, k3s("error", "not ready")}),
		notAMember:     append(crash(0, leaseLost), line{9, k3s("info", notAMember)}),
		"cannot reach": {{0, unitStarting}, {1, k3s("error", "cannot reach")}},
		"":             append(crash(0, leaseLost), line{20, unitStarted}, line{30, k3s("error", "some pod")}),
	} {
		if got := read(Options{}, lines).LastError; got != want {
			t.Errorf("got %q, want %q", got, want)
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
	for r.Add(at, fsync("2s")) {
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

		all := describe(p) + p.LastError + fmt.Sprint(p.SlowRequests)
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
