package agent

import (
	"log"
	"net"
	"net/netip"

	"suffrage/internal/base/serve"
)

// perHost is how many connections one host of the roster may have: for its pings, its
// controller and its commands, and those that a crash left open.
const perHost = 32

// limitAPI gives each host of the roster a limit of its own, so that strangers with many addresses cannot displace it. It has
// to go by the address, because TLS tells only later who connects. An overlay network may show a host under another
// address, and then it counts as a stranger. Tailscale without a network device shows all hosts as 127.0.0.1.
func (a *Agent) limitAPI(errorLog *log.Logger) net.Listener {
	poolOf := func(client netip.Addr) serve.Pool {
		if h, isKnown := a.roster.Load().ByAddress(client); isKnown {
			return serve.Pool{Name: h.Name, Limit: perHost}
		}
		return serve.Everybody
	}
	return serve.LimitPools(a.api, poolOf, func(client net.Addr) {
		errorLog.Printf("connection from %s: closed, there are too many from there, or from addresses that are not in the host list", client)
	})
}
