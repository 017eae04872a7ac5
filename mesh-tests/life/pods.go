package life

import (
	"fmt"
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
	l.put(server, file, l.lab.Workloads, 0o600)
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
