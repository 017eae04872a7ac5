package life

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The pods of a real K3s. The stand-in runs none.

// podReplacement is how long Kubernetes may take to replace a pod of a lost host. It waits for about six minutes.
const podReplacement = 10 * time.Minute

func (l *life) startWorkloads(server *host) {
	if !l.lab.RealK3s {
		return
	}
	const file = "/root/workloads.yaml"
	manifests := l.lab.Workloads
	if l.setup.has(installer) {
		manifests = l.lab.Writers
	}
	l.put(server, file, manifests, 0o600)
	l.podsChecked = time.Now()
	l.must(within(kubernetesStart, func() error {
		_, err := server.sh("kubectl apply -f " + file)
		return err
	}))
}

// checkDNS waits until the pod on each host of the fleet has got a new answer from CoreDNS.
func (l *life) checkDNS() {
	if !l.lab.RealK3s {
		return
	}
	since := time.Now()
	for _, h := range l.members() {
		if err := within(podReplacement, func() error { return h.findLookupAfter(since) }); err != nil {
			l.fail("the pod on %s gets no answer from CoreDNS: %v", h.Name(), err)
			return
		}
	}
}

// findLookupAfter fails unless the last lookup of the host's pod began after that time, and succeeded.
func (h *host) findLookupAfter(since time.Time) error {
	last, err := h.sh("tail -qn1 /var/log/pods/default_client-dns-*/client/*.log")
	if err != nil {
		return err
	}
	for line := range strings.Lines(last) {
		// containerd writes three fields. The pod adds the start, the kind and the duration, and then any error.
		if fields := strings.Fields(line); len(fields) == 6 {
			if began, _ := strconv.ParseInt(fields[3], 10, 64); began > since.UnixNano() {
				return nil
			}
		}
	}
	return fmt.Errorf("its log ends with: %s", last)
}

// checkPodWrites waits until the pod on each host has written through the API server. Unless the test has stopped the
// cluster, some pod must have written every now and then since the last check.
func (l *life) checkPodWrites() {
	if !l.setup.has(installer) {
		return
	}

	var all []podWrite
	since := time.Now()
	for _, h := range l.runningK3sHosts() {
		var writes []podWrite
		err := within(kubernetesStart, func() error {
			log, err := h.sh("cat /var/log/pods/default_client-write-*/client/*.log")
			writes = parsePodWrites(log, l.podsChecked)
			isNew := func(w podWrite) bool { return w.failure == "" && w.began.After(since) }
			return cmp.Or(err, failIf(!slices.ContainsFunc(writes, isNew), "its log ends with: %s", lastLines(log, 1)))
		})
		if err != nil {
			l.giveUp(k3sWorks, "the pod on %s cannot write: %v", h.Name(), err)
		}
		all = append(all, writes...)
	}

	failed, gap := summarizePodWrites(all, l.podsChecked)
	l.podsChecked = time.Now()
	l.note("%d of %d writes of pods have failed, and the longest time without one was %s", failed, len(all), gap.Round(time.Second/10))
	if gap > maxGap && !l.ownOutage {
		l.violate(quorumKept, "no pod could write for %s", gap.Round(time.Second))
	}
}

// podWrite is one line of the log of a pod that writes.
type podWrite struct {
	began   time.Time
	failure string
}

func parsePodWrites(log string, since time.Time) (writes []podWrite) {
	for line := range strings.Lines(log) {
		// containerd writes three fields. The pod adds the start, the kind and the duration, and then any error.
		fields := strings.Fields(line)
		if len(fields) < 6 || !strings.HasSuffix(line, "\n") {
			continue
		}
		began, err := strconv.ParseInt(fields[3], 10, 64)
		if err == nil && began >= since.UnixNano() {
			writes = append(writes, podWrite{time.Unix(0, began), strings.Join(fields[6:], " ")})
		}
	}
	return writes
}

// summarizePodWrites counts the failed writes, and finds the longest time before or between the others.
func summarizePodWrites(writes []podWrite, since time.Time) (failed int, gap time.Duration) {
	slices.SortFunc(writes, func(a, b podWrite) int { return a.began.Compare(b.began) })
	for _, w := range writes {
		if w.failure != "" {
			failed++
			continue
		}
		gap, since = max(gap, w.began.Sub(since)), w.began
	}
	return failed, gap
}
