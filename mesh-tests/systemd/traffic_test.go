package systemd

import (
	"cmp"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// request is one line of a client pod's log.
type request struct {
	host, kind string
	began      time.Time
	took       time.Duration
	failure    string
}

const clock = "15:04:05.000"

func (r request) String() string {
	return fmt.Sprintf("%s %s on %s, %s: %s", r.began.UTC().Format(clock), r.kind, r.host, r.took.Round(time.Millisecond), r.failure)
}

// requestKinds are what each client pod sends, one request of a kind at a time.
var requestKinds = []string{"write", "write-new", "virtual-ip", "service"}

// slowRequest is the time after which a request is listed. No test asserts it, because the machine may be busy.
const slowRequest = 2 * time.Second

// traffic is the requests of all client pods, oldest first.
type traffic []request

// trafficSince reads the pods' logs on their hosts, so it needs no API server.
func (c cluster) trafficSince(since time.Time) (all traffic) {
	c.t.Helper()
	for name, m := range c.hosts {
		for line := range strings.Lines(m.run("sh", "-c", "cat /var/log/pods/default_client-*/client/*.log")) {
			// containerd writes the time, the stream and a flag before the pod's four fields.
			fields := strings.SplitN(line, " ", 7)
			if len(fields) < 7 || !strings.HasSuffix(line, "\n") {
				continue
			}
			began, _ := strconv.ParseInt(fields[3], 10, 64)
			took, _ := strconv.ParseInt(fields[5], 10, 64)
			if began >= since.UnixNano() {
				all = append(all, request{name, fields[4], time.Unix(0, began), time.Duration(took), strings.TrimSpace(fields[6])})
			}
		}
	}
	slices.SortFunc(all, func(a, b request) int { return a.began.Compare(b.began) })
	return all
}

// measure returns what pods saw from the start of a change until they are served as usual again.
func (c cluster) measure(what string, change func()) traffic {
	c.t.Helper()
	began := time.Now()
	change()
	c.awaitKubelets()
	c.awaitQuiet()
	seen := c.trafficSince(began)
	c.t.Logf("%s:%s\n  meanwhile:\n    %s", what, seen, strings.Join(c.eventsSince(began), "\n    "))
	return seen
}

// events matches the log lines that tell why a request failed or hung.
const events = `starts to transfer leadership|became leader at|Stopping k3s|Stopped k3s|Started kubelet|this host (has|gives|lost) the address|` +
	`cannot reset|Resetting endpoints|msg=order|pods may still be sent|without a last look`

// eventsSince lists the steps of operations, and the moves of etcd's leader and of the virtual IP, oldest first.
func (c cluster) eventsSince(since time.Time) (lines []string) {
	c.t.Helper()
	add := func(at time.Time, text string) {
		if at.After(since) {
			lines = append(lines, at.UTC().Format(clock)+" "+text)
		}
	}
	for _, op := range c.operations() {
		for _, step := range op.Steps {
			add(step.Begun, "step "+step.Name)
		}
	}
	for name, m := range c.hosts {
		for at, text := range m.loggedSince(since, events) {
			add(at, fmt.Sprintf("%s: %.160s", name, eventText.FindString(text)))
		}
	}
	slices.Sort(lines)
	return lines
}

// loggedSince yields the journal's lines that match, oldest first.
func (m *machine) loggedSince(since time.Time, pattern string) iter.Seq2[time.Time, string] {
	// journalctl fails if no line matches.
	out, _ := m.try("journalctl", "--quiet", "--output=short-unix", fmt.Sprint("--since=@", since.Unix()), "--grep", pattern)
	return func(yield func(time.Time, string) bool) {
		for line := range strings.Lines(out) {
			stamp, text, _ := strings.Cut(strings.TrimSpace(line), " ")
			if seconds, err := strconv.ParseFloat(stamp, 64); err == nil && !yield(time.UnixMicro(int64(seconds*1e6)), text) {
				return
			}
		}
	}
}

// withoutCutOff leaves out the writes on kept connections that were under way while a K3s server stopped. K3s stops its etcd
// together with its API server, and waits for no request.
func (c cluster) withoutCutOff(t traffic) traffic {
	for _, m := range c.hosts {
		var stopping time.Time
		for at, text := range m.loggedSince(t[0].began, `^Stopp(ing|ed) k3s\.service`) {
			if strings.Contains(text, "Stopping") {
				stopping = at
			} else if !stopping.IsZero() {
				t = t.where(func(r request) bool {
					return r.kind != "write" || r.began.After(at) || r.began.Add(r.took).Before(stopping)
				})
			}
		}
	}
	return t
}

var eventText = regexp.MustCompile("(" + events + ").*")

// awaitQuiet waits until each pod has sent 15 requests of each kind in a row without a failure.
// So no earlier request still hangs.
func (c cluster) awaitQuiet() {
	c.t.Helper()
	since := time.Now()
	c.await("all pods are served", func() error {
		seen := c.trafficSince(since)
		for _, name := range c.names {
			for _, kind := range requestKinds {
				own := seen.where(func(r request) bool { return r.host == name && r.kind == kind })
				last := own[max(0, len(own)-15):]
				if len(last) < 15 || len(last.failed()) > 0 {
					return fmt.Errorf("%s on %s: %s", kind, name, last)
				}
			}
		}
		return nil
	})
}

func (t traffic) where(is func(request) bool) traffic {
	return slices.DeleteFunc(slices.Clone(t), func(r request) bool { return !is(r) })
}

func (t traffic) ofKind(kinds ...string) traffic {
	return t.where(func(r request) bool { return slices.Contains(kinds, r.kind) })
}

// writes are those through the Service kubernetes.
func (t traffic) writes() traffic { return t.ofKind("write", "write-new") }

func (t traffic) failed() traffic { return t.where(func(r request) bool { return r.failure != "" }) }

// failedWrites counts those to the virtual IP too.
func (t traffic) failedWrites() int {
	return len(t.ofKind("write", "write-new", "virtual-ip").failed())
}

// median is the middle time of the requests that succeeded.
func (t traffic) median() time.Duration {
	done := t.where(func(r request) bool { return r.failure == "" })
	if len(done) == 0 {
		return 0
	}
	slices.SortFunc(done, func(a, b request) int { return cmp.Compare(a.took, b.took) })
	return done[len(done)/2].took
}

// mean is the average time of all requests.
func (t traffic) mean() (took time.Duration) {
	for _, r := range t {
		took += r.took / time.Duration(len(t))
	}
	return took.Round(time.Millisecond)
}

func (t traffic) longest() (took time.Duration) {
	for _, r := range t {
		took = max(took, r.took)
	}
	return took
}

// String gives the figures, and the first requests that failed or hung.
func (t traffic) String() string {
	figures := func(what string, of traffic) string {
		return fmt.Sprintf("\n  %d of %d %s failed, the longest took %s", len(of.failed()), len(of), what, of.longest().Round(time.Millisecond))
	}
	text := figures("writes", t.writes()) + figures("writes to the virtual IP", t.ofKind("virtual-ip")) + figures("requests to a Service", t.ofKind("service"))
	failed, slow := t.failed(), t.where(func(r request) bool { return r.failure == "" && r.took > slowRequest })
	for _, r := range slices.Concat(failed[:min(len(failed), 10)], slow[:min(len(slow), 3)]) {
		text += "\n    " + r.String()
	}
	return text
}
