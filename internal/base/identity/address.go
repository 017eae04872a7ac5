package identity

import (
	"fmt"
	"net/netip"
	"strings"

	"suffrage/internal/base/config"
	"suffrage/internal/base/text"
)

// oneAddress is what a host's address may be.
const oneAddress = "one IP address of the mesh (100.64.0.1, fd7a::1)"

// ParseAddress reads a host's address as people copy it: with the length of its network (/24), in
// brackets, or with the agent's usual port. With another port it could be that of something else.
func ParseAddress(s string) (netip.Addr, error) {
	s = strings.TrimSpace(s)
	if a, err := netip.ParseAddr(strings.Trim(s, "[]")); err == nil {
		return a, nil
	}
	if p, err := netip.ParsePrefix(s); err == nil && (p.IsSingleIP() || p != p.Masked()) {
		return p.Addr(), nil
	}
	if p, err := netip.ParseAddrPort(s); err == nil && p.Port() == DefaultPort {
		return p.Addr(), nil
	}
	return netip.Addr{}, config.Problem{Found: fmt.Sprintf("%q", text.Clip(s, maxShown)), Allowed: oneAddress + ", without a port"}
}

// address is one in a file.
type address struct{ netip.Addr }

func (a *address) UnmarshalText(b []byte) (err error) {
	a.Addr, err = ParseAddress(string(b))
	return err
}
