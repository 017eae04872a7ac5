package view

import (
	"fmt"
	"io"
	"strings"

	"suffrage/internal/base/advice"
)

// printFormerServers writes which pods have stayed on former servers, and the commands that move them. A second
// CoreDNS starts before the drain ends the first.
func (s Status) printFormerServers(w io.Writer) {
	if len(s.FormerServers) == 0 {
		return
	}
	fmt.Fprintln(w, "\nformer servers still run these pods:")
	var hosts []string
	hasDNS := false
	for _, former := range s.FormerServers {
		fmt.Fprintln(w, wrapOn(w, former.Host+": "+former.Pods, "  "))
		hosts = append(hosts, former.Host)
		hasDNS = hasDNS || strings.Contains(former.Pods, "kube-system/coredns-")
	}
	commands := []advice.Command{advice.Run("kubectl cordon %s", hosts)}
	if hasDNS {
		commands = append(commands, advice.Run("kubectl -n kube-system scale deploy coredns --current-replicas=1 --replicas=2"),
			advice.Run("kubectl -n kube-system rollout status deploy coredns"))
	}
	fmt.Fprintln(w, "before you switch these hosts off, read docs/3-activate/mode.md and run:")
	for _, c := range append(commands, advice.Run("kubectl drain %s --ignore-daemonsets", hosts)) {
		fmt.Fprintf(w, "  %s\n", c)
	}
}
