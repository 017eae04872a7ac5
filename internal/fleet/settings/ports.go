package settings

// ExposedPorts returns the TCP ports on which a setting makes this host listen for other machines, by the key of that
// setting. Ports that come from the host list are not among them.
func (s Settings) ExposedPorts() map[string]uint16 {
	ports := map[string]uint16{}
	for _, l := range s.listeners() {
		if at := parseBindAddress(l.at); at.Port() != 0 && !at.Addr().IsLoopback() {
			ports[l.key] = at.Port()
		}
	}
	if s.Agent.ExposeMetrics {
		ports["agent.expose_metrics"] = MetricsPort
	}
	return ports
}
