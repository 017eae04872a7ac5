package systemd

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/rules/cause"
	"suffrage/mesh-tests/kernel"
)

const startLoad = "systemd-run --unit load --collect -p OOMPolicy=continue "

// TestKernelHealthy expects no finding on a healthy VM. The reader of a large file causes much memory pressure.
func TestKernelHealthy(t *testing.T) {
	if ranWithKernel(t, realProbes) {
		return
	}
	v := assembleVM(t, "h1", mesh+"11", kernel.Hardware{OwnTime: true})
	v.preinstall()
	v.power()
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
