package view

import (
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/membership"
)

// DefragPreview is a table of the databases that are about to be defragmented.
func DefragPreview(v membership.View, hosts []string, agents bool) string {
	rows := [][]string{{"HOST", "SIZE", "IN USE", "DISK FREE"}}
	for _, h := range v.Hosts {
		i := slices.IndexFunc(v.Members, func(m membership.Member) bool { return m.Host == h.Name })
		if i >= 0 && slices.Contains(hosts, h.Name) {
			rows = append(rows, []string{h.Name, knownSize(v.Members[i].DBSize), knownSize(v.Members[i].DBInUse), knownSize(h.Facts.DiskFree)})
		}
	}
	var w strings.Builder
	Table(&w, rows)
	if !agents {
		w.WriteString("\n" + Wrap("Without agents Suffrage cannot see the disks. Check with df that each host has room for the size in use, and 200 MiB more.", "") + "\n")
	}
	return w.String() + "\n"
}

// knownSize is a size in bytes. 0 means unknown.
func knownSize(n int64) string {
	if n == 0 {
		return "-"
	}
	return fitness.Figure(n).Text("B")
}
