package systemd

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"suffrage/internal/rules/cause"
	"suffrage/mesh-tests/kernel"
	"suffrage/mesh-tests/part"
)

// shortage is a fault of the VM, and the words that name it.
type shortage struct {
	name, begin, end string
	// reads limits the disk to that many a second.
	reads int
	// isCrippling is true if the emulated host is then too slow for any answer. status can name it only afterwards.
	isCrippling bool
	named       string
}

const (
	startLoad = "systemd-run --unit load --collect -p OOMPolicy=continue "
	stopLoad  = "systemctl stop load"
	limitK3s  = "systemctl set-property --runtime k3s "
)

// The lists have an order: a finding lasts for a minute, and may hide one that comes earlier here.
var (
	hostShortages = []shortage{
		{
			name: "thrashing", begin: startLoad + "guest squeeze 30; sleep 30", end: stopLoad,
			reads: 400, isCrippling: true, named: "too little memory.* It thrashes",
		},
		{
			name:  "swapping",
			begin: "fallocate -l 600M /swap; chmod 600 /swap; mkswap /swap; swapon /swap; " + startLoad + "guest churn 400",
			end:   stopLoad + "; swapoff /swap",
			reads: 400, named: "too little memory.* It swaps in",
		},
		{
			name: "oom-kill", begin: startLoad + "sh -c 'while :; do guest churn 440; sleep 3; done'", end: stopLoad,
			isCrippling: true, named: "too little memory.* ran out of memory, and killed",
		},
	}
	cpuLimit     = shortage{name: "cpu-quota", begin: limitK3s + "CPUQuota=1%", end: limitK3s + "CPUQuota=", named: "A CPU limit throttled"}
	memoryLimits = []shortage{
		{name: "memory-high", begin: limitK3s + "MemoryHigh=12M", end: limitK3s + "MemoryHigh=", named: "holds it back at 12"},
		{name: "memory-max", begin: limitK3s + "MemoryMax=6M", end: limitK3s + "MemoryMax=", named: "killed .* at that limit"},
	}
)

// TestKernelShortages makes a K3s server short of memory and processor time. observe on that host has to name each
// shortage, and so has status on another. The agent runs in its sandbox, where it cannot see K3s's process.
func TestKernelShortages(t *testing.T) {
	part.In(part.KernelShortages)
	if ranWithKernel(t, realProbes) {
		return
	}
	nameShortages(t, "", "", slices.Concat([]shortage{cpuLimit}, hostShortages, memoryLimits))
}

// TestKernelShortagesWithoutPressure has a kernel that counts as little as a Raspberry Pi's.
func TestKernelShortagesWithoutPressure(t *testing.T) {
	part.In(part.KernelShortages)
	if ranWithKernel(t, realProbes) {
		return
	}
	nameShortages(t, "psi=0 cgroup_disable=memory", "-without-pressure", hostShortages)
}

// TestKernelOtherWriter lets a unit write to the slow disk of a K3s server. Suffrage is not set up, and no unit has IOAccounting=.
func TestKernelOtherWriter(t *testing.T) {
	part.In(part.KernelProbes)
	if ranWithKernel(t, realProbes) {
		return
	}
	f, v := bootVotingVM(t, kernel.Hardware{})
	numberedWrites(t, f.hosts["h1"].k3sEtcd())

	v.must(v.guest.LimitWrites(25))
	v.enter("systemd-run --unit backup sh -c 'while :; do dd if=/dev/zero of=/var/backup bs=1M count=4 conv=fsync status=none; done'")
	await(t, "observe names the unit", func() error {
		found := v.findings("observe", "--k3s", "--for", "30s")
		return checkNamed(t, found, `The unit backup.service wrote [\d.]+ MB/s to that disk, and K3s [\d.]+ MB/s`)
	})
}

// bootVotingVM returns three K3s servers, of which h3 is a VM with this hardware.
func bootVotingVM(t *testing.T, hardware kernel.Hardware) (*fleet, *vm) {
	f := bootK3s(t, "h1", "h2")
	h1, v := f.hosts["h1"], f.bootK3sVM("h3", hardware)
	await(t, "K3s gives the VM its vote", func() error {
		out, err := h1.try("suffrage", "observe", "--k3s", "--for", "1s", "-o", "json")
		if strings.Count(out, `"role": "voter"`) != len(f.names) {
			return errors.Join(err, errors.New(out))
		}
		return nil
	})
	return f, v
}

// joinVotingVM runs init and join on the servers of bootVotingVM.
func (f *fleet) joinVotingVM(v *vm) {
	lines := joinLines.FindAllString(f.hosts["h1"].enter("sudo suffrage init"), -1)
	f.hosts["h2"].enter(lines[0])
	v.succeed(strings.Fields(strings.TrimPrefix(lines[1], "sudo "))...) // the emulated agent can start too slowly for one run
}

func nameShortages(t *testing.T, parameters, suffix string, shortages []shortage) {
	f, v := bootVotingVM(t, kernel.Hardware{Parameters: parameters})
	f.joinVotingVM(v)
	h1 := f.hosts["h1"]

	for _, s := range shortages {
		v.step(s.name, []*machine{h1}, func(t *testing.T) {
			v.succeed("suffrage", "observe", "--k3s", "--for", "1s")
			v.must(v.guest.LimitReads(s.reads))
			v.enter(s.begin)
			end := sync.OnceFunc(func() {
				v.must(v.guest.LimitReads(0))
				v.enter(s.end)
			})
			defer end()

			await(t, "observe names it", func() error {
				return checkNamed(t, v.observeAndCapture(s.name+suffix, "k3s.service", "--k3s"), s.named)
			})
			if s.isCrippling {
				end()
			}
			await(t, "status names it", func() error { return checkNamed(t, h1.findings("status"), s.named) })
		})
	}
}

func checkNamed(t *testing.T, found []cause.Finding, pattern string) error {
	var all []string
	for _, f := range found {
		words := f.Summary + " " + f.Evidence + " " + f.Remedy
		if f.Host == "h3" && regexp.MustCompile(pattern).MatchString(words) {
			t.Log(words)
			return nil
		}
		all = append(all, words)
	}
	t.Logf("so far: %q", all)
	return fmt.Errorf("none of %q says %q", all, pattern)
}

// TestKernelHealthy expects no finding on a healthy VM. The reader of a large file causes much memory pressure.
func TestKernelHealthy(t *testing.T) {
	part.In(part.KernelProbes)
	if ranWithKernel(t, realProbes) {
		return
	}
	v := bootVM(t, "h1", mesh+"11", kernel.Hardware{OwnTime: true})
	v.enter("sudo suffrage init --address " + v.address)
	const dir = "/etc/suffrage/"
	flags := []string{"--endpoints", "https://" + v.address + ":2379",
		"--cacert", dir + "ca.crt", "--cert", dir + "host.crt", "--key", dir + "host.key"}

	for _, c := range []struct{ name, begin string }{
		{"healthy", "sleep 30"}, // until then the agent takes etcd's pauses for its start
		{"large-file", "fallocate -l 700M /large; " + startLoad + "sh -c 'while :; do cat /large >/dev/null; done'; sleep 5"},
	} {
		v.step(c.name, nil, func(t *testing.T) {
			v.enter(c.begin)
			if found := v.observeAndCapture(c.name, memberUnit, flags...); len(found) > 0 {
				t.Errorf("observe finds: %+v", found)
			}
			if found := v.findings("status"); len(found) > 0 {
				t.Errorf("status finds: %+v", found)
			}
		})
	}
}

// findings runs observe or status. Both also fail if they find something.
func (m *machine) findings(args ...string) []cause.Finding {
	m.t.Helper()
	var report struct{ Findings []cause.Finding }
	out, err := m.try(slices.Concat([]string{"suffrage"}, args, []string{"-o", "json"})...)
	if json.Unmarshal([]byte(out), &report) != nil {
		return []cause.Finding{{Summary: fmt.Sprint("no report: ", out, err)}}
	}
	return report.Findings
}

// observeAndCapture runs observe between two captures of the kernel's counters.
func (v *vm) observeAndCapture(name, unit string, flags ...string) []cause.Finding {
	v.t.Helper()
	older := v.captureCounters("older", unit)
	found := v.findings(append([]string{"observe", "--for", "15s"}, flags...)...)
	v.keep("internal/host/pressure/testdata/"+name+".txt", older+v.captureCounters("newer", unit))
	return found
}

// aboutPaging matches the lines that are kept of the kernel's long lists.
var aboutPaging = regexp.MustCompile(`(?m)^(pswp|pgmajfault|workingset_|oom_kill|Mem|Swap).*\n`)

// captureCounters returns one line for each file: its path below dir, and its quoted content.
func (v *vm) captureCounters(dir, unit string) string {
	v.t.Helper()
	patterns := []string{"/proc/uptime", "/proc/stat", "/proc/vmstat", "/proc/meminfo", "/proc/pressure/*", "/proc/self/cgroup",
		"/sys/fs/cgroup/*.slice/memory.events"}
	for file := range strings.FieldsSeq("cpu.stat memory.current memory.events memory.high memory.max memory.pressure memory.stat") {
		patterns = append(patterns, "/sys/fs/cgroup/system.slice/"+unit+"/"+file)
	}
	files, err := v.guest.Capture(patterns...)
	v.must(err)

	var lines strings.Builder
	for _, path := range slices.Sorted(maps.Keys(files)) {
		content := files[path]
		if path == "/proc/stat" {
			content = content[:strings.Index(content, "\n")+1]
		} else if strings.Count(content, "\n") > 20 {
			content = strings.Join(aboutPaging.FindAllString(content, -1), "")
		}
		fmt.Fprintf(&lines, "%s%s %q\n", dir, path, content)
	}
	return lines.String()
}
