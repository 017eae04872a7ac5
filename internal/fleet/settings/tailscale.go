package settings

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"suffrage/internal/base/config"
	"suffrage/internal/host/tailnet"
)

// Tailscale is the section controller.page.tailscale: a second address of the web UI, where tailscaled
// identifies each caller. Its keys are never shared, because every host could then list itself.
type Tailscale struct {
	// Listen is this host's Tailscale address and a port. Empty: off.
	Listen string `yaml:"listen"`
	// Viewers may look, and Operators may also make changes. Both list logins and tags.
	Viewers   []string `yaml:"viewers"`
	Operators []string `yaml:"operators"`
}

// Validate gives a config.Problem per key.
func (c Tailscale) Validate() error {
	errs := []error{validateCallers("viewers", c.Viewers), validateCallers("operators", c.Operators)}
	// On any other network a caller could choose its own address, and with it a name.
	if a, _ := netip.ParseAddrPort(c.Listen); c.Listen != "" && (!tailnet.IsAddress(a.Addr()) || a.Port() == 0) {
		errs = append(errs, config.Problem{Key: "listen", Found: strconv.Quote(c.Listen),
			Allowed: "this host's address from `tailscale ip` and a port, such as 100.64.0.1:7403"})
	}
	return errors.Join(errs...)
}

func validateCallers(key string, names []string) error {
	for i, name := range names {
		if name == "" || strings.ContainsAny(name, "*, ") || strings.Contains(name, "group:") {
			return config.Problem{Key: fmt.Sprintf("%s[%d]", key, i), Found: strconv.Quote(name),
				Allowed: "one login such as anna@example.com, or one tag such as tag:ci, but no group or pattern"}
		}
	}
	return nil
}
