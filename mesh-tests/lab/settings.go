package lab

import (
	"cmp"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/demo"
	"suffrage/membership"
)

// Period is the time between two samples, unless a Plan has another: windows are of two and a half seconds
// instead of five minutes.
const Period = 25 * time.Millisecond

// diskLimit is the limit for fsyncs with LooseDiskLimits. A bucket of etcd's histogram ends there.
const diskLimit = 32 * time.Millisecond

// All hosts share one machine's memory. Whatever else a settings file has is left to its default,
// as on real hosts.
const (
	quota     = 256 << 20
	stallTime = fitness.Duration(15 * time.Second)
	soak      = fitness.Duration(3 * time.Second)
)

// settings is the content of a host's settings file.
func (p Plan) settings(f *demo.Fleet, h demo.Host) (any, error) {
	type section = map[string]any
	endpoint := ""
	if p.Endpoints {
		endpoint = endpointAddress
	}
	pingTimeout, lease := "500ms", section{"duration": "15s", "renew": "1s"}
	if p.Uplinks != nil { // the lab's short timeouts are for fast links
		pingTimeout, lease = "1s", section{"duration": "1m", "renew": "5s"}
	}
	limits := section{"storage_quota": quota}
	if !p.Scripted {
		limits["memory_used_max"] = 1
	}
	if p.LooseDiskLimits {
		limits["wal_fsync"], limits["backend_commit"] = diskLimit.String(), "1s"
	}
	s := section{
		"host": h.Name,
		"dir":  h.Dir,
		"data": h.Path(demo.DataDir),
		"agent": section{
			"zone": h.Zone, "unit": h.Path(demo.UnitSocket), "period": cmp.Or(p.Period, Period).String(), "ping_timeout": pingTimeout,
		},
		"member": section{"initial_cluster": f.InitialCluster(), "quota": cmp.Or(p.Quota, quota)},
		"etcd":   section{"endpoints": f.ClientURLs()},
		"controller": section{
			"mode": cmp.Or(p.Mode, membership.Active), "round": "500ms", "soak": cmp.Or(p.Soak, soak), "stall_time": cmp.Or(p.StallTime, stallTime),
			"lease":  lease,
			"limits": limits,
		},
		"endpoint":  section{"listen": endpoint},
		"snapshots": section{"at": []string{}}, // none comes between by the hour of the day
	}
	if slices.Contains(p.ClientHosts, h.Name) {
		s["endpoint"] = section{"listen": endpoint, "client_port": 2479}
	}
	if p.Address != nil { // the released version does not know it
		s["address"] = p.Address
	}
	return s, nil
}
