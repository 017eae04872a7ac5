package host

import (
	"net"
	"net/netip"
	"net/url"

	"golang.org/x/net/http/httpproxy"
)

// Proxied returns the variable that makes K3s's etcd reach a peer through a proxy, or a zero Setting. K3s joins
// both spellings of NO_PROXY (setNoProxyEnv in pkg/server/server.go).
func (u K3sUnit) Proxied(peer netip.Addr) (Setting, error) {
	e, err := u.readEnvironment()
	if err != nil {
		return Setting{}, err
	}
	proxy := e["HTTPS_PROXY"]
	if proxy.Value == "" {
		proxy = e["https_proxy"]
	}
	c := httpproxy.Config{HTTPSProxy: proxy.Value, NoProxy: e["NO_PROXY"].Value + "," + e["no_proxy"].Value}
	through, err := c.ProxyFunc()(&url.URL{Scheme: "https", Host: net.JoinHostPort(peer.String(), "2380")})
	if err != nil || through == nil {
		return Setting{}, err
	}
	return proxy, nil
}
