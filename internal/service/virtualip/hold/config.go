package hold

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"

	"suffrage/internal/base/config"
)

// Config is the section "address" of the settings file. It can also be written in short, as one
// address or a list of them.
type Config struct {
	// IP are the addresses that one host of the fleet holds, each with the prefix of its network, such
	// as 192.168.50.10/24. The prefix only finds the interface.
	IP []string `yaml:"ip" config:"short"`
	// Interface is its name, if the prefix does not find it.
	Interface string `yaml:"interface"`
	// Serves are TCP ports. Only a host on which HTTP or HTTPS answers at each of them holds the
	// addresses.
	Serves []int `yaml:"serves"`
	// Metrics is where /metrics is served.
	Metrics string `yaml:"metrics"`
}

// DefaultConfig has no address.
func DefaultConfig() Config {
	return Config{IP: []string{}, Serves: []int{}, Metrics: "127.0.0.1:7405"}
}

// Addresses returns the entries of IP that can be parsed.
func (c Config) Addresses() (all []netip.Prefix) {
	for _, text := range c.IP {
		if p, err := netip.ParsePrefix(text); err == nil {
			all = append(all, p)
		}
	}
	return all
}

// Validate returns a config.Problem for each key with a wrong value.
func (c Config) Validate() error {
	var errs []error
	bad := func(key, found, allowed string) {
		errs = append(errs, config.Problem{Key: key, Found: found, Allowed: allowed})
	}
	seen := map[netip.Addr]bool{}
	for i, text := range c.IP {
		key := fmt.Sprintf("ip[%d]", i)
		p, err := netip.ParsePrefix(text)
		a := p.Addr()
		switch {
		case err != nil || a.Is4In6() || p.IsSingleIP() && c.Interface == "":
			bad(key, strconv.Quote(text), "an IP address with the prefix of its network, such as 192.168.50.10/24 or fd00::10/64")
		case !a.IsGlobalUnicast() || !p.IsSingleIP() && a == p.Masked().Addr():
			bad(key, strconv.Quote(text), "the address of one host in that network")
		case seen[a]:
			bad(key, strconv.Quote(text)+" again", "each address once")
		}
		seen[a] = true
	}
	for i, port := range c.Serves {
		if port < 1 || port > 65535 {
			bad(fmt.Sprintf("serves[%d]", i), strconv.Itoa(port), "a TCP port, 1 to 65535")
		}
	}
	if at, err := netip.ParseAddrPort(c.Metrics); err != nil || at.Port() == 0 {
		bad("metrics", strconv.Quote(c.Metrics), "an IP address and a port, such as 127.0.0.1:7405")
	}
	if len(c.IP) == 0 && (c.Interface != "" || len(c.Serves) > 0) {
		bad("ip", "nothing", "the address that one host of the fleet holds, such as 192.168.50.10/24")
	}
	return errors.Join(errs...)
}
