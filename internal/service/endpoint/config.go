package endpoint

import (
	"errors"
	"net/netip"
	"strconv"

	"suffrage/internal/base/config"
)

// Config is the section "endpoint" of the settings file. It is empty by default, because only the
// owner may open a port that leads into etcd.
type Config struct {
	// Listen is where clients of this host find the datastore, such as
	// 127.0.0.1:2379. It has to be a loopback address, and nothing else may have
	// it: a member that listens on 127.0.0.1 or on all addresses, or K3s's own etcd.
	// Empty: there is no local endpoint.
	Listen string `yaml:"listen"`
	// ClientPort is the port on this host's own address for the clients of suffrage client add, also
	// from other machines. 0: none.
	ClientPort int `yaml:"client_port"`
	// Kubernetes is where clients of this host find a Kubernetes API server, such as
	// 127.0.0.1:16443. K3s itself uses 127.0.0.1:6444. Empty: nowhere.
	Kubernetes string `yaml:"kubernetes"`
}

// Validate gives a config.Problem per key.
func (c Config) Validate() error {
	var errs []error
	for _, l := range []struct{ key, at, example string }{{"listen", c.Listen, "127.0.0.1:2379"}, {"kubernetes", c.Kubernetes, "127.0.0.1:16443"}} {
		if at, err := netip.ParseAddrPort(l.at); l.at != "" && (err != nil || !at.Addr().IsLoopback() || at.Port() == 0) {
			errs = append(errs, config.Problem{Key: l.key, Found: strconv.Quote(l.at), Allowed: "a loopback address and a port, such as " + l.example + ", or nothing for no endpoint"})
		}
	}
	if c.ClientPort != 0 && (c.ClientPort < 1024 || c.ClientPort > 65535) { // the agent is not root
		errs = append(errs, config.Problem{Key: "client_port", Found: strconv.Itoa(c.ClientPort), Allowed: "1024 to 65535, such as 2479, or 0 for none"})
	}
	return errors.Join(errs...)
}
