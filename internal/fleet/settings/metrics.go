package settings

import (
	"fmt"
	"net/netip"
)

// MetricsPort is the port of agent.expose_metrics. It is the same on all hosts, so that Prometheus can find them.
const MetricsPort = 7407

// MetricsAddress returns where the agent exposes this host's metrics, or "" if it does not. The fleet may have
// switched that on, so it never takes a port that the host's own file gives to something else.
func (s Settings) MetricsAddress() (string, error) {
	if !s.Agent.ExposeMetrics {
		return "", nil
	}
	roster, err := s.HostList().Load()
	if err != nil {
		return "", err
	}
	h, listed := roster.ByName(s.Host)
	if !listed {
		return "", fmt.Errorf("host %q is not in %s", s.Host, s.RosterFile())
	}
	at := netip.AddrPortFrom(h.Address, MetricsPort).String()
	for _, l := range s.listeners() {
		if collide(l.at, at) {
			return "", fmt.Errorf("%s has port %d", l.key, MetricsPort)
		}
	}
	return at, nil
}
