// Package tailnet asks this host's tailscaled who is behind an address.
package tailnet

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/httpclient"
)

const (
	// tailscaled answers from its memory.
	whoisTimeout = 5 * time.Second
	maxAnswer    = 1 << 20
)

var (
	ipv4Range = netip.MustParsePrefix("100.64.0.0/10")
	ipv6Range = netip.MustParsePrefix("fd7a:115c:a1e0::/48")
)

// IsAddress reports whether Tailscale gives such addresses to devices.
func IsAddress(a netip.Addr) bool { return ipv4Range.Contains(a) || ipv6Range.Contains(a) }

// Caller is a device of the tailnet.
type Caller struct {
	Device string `json:"device"`
	// Names are its tags, or else its user's login. There are none if tailscaled does not vouch for the device.
	Names []string `json:"names"`
}

// IsTagged reports whether the names are tags, and not a person's login.
func (c Caller) IsTagged() bool { return len(c.Names) > 0 && strings.HasPrefix(c.Names[0], "tag:") }

// ListedAs returns the caller's first name that is in the list, or "".
func (c Caller) ListedAs(list []string) string {
	for _, name := range c.Names {
		if slices.Contains(list, name) {
			return name
		}
	}
	return ""
}

// whoisAnswer is the part of tailscaled's answer that identifies a device.
type whoisAnswer struct {
	Node struct {
		Name    string
		Tags    []string
		Expired bool
		// UnsignedPeerAPIOnly marks a device from outside the tailnet, such as a server of Funnel.
		UnsignedPeerAPIOnly bool
	}
	UserProfile struct{ LoginName string }
}

// Whois asks the tailscaled behind a socket which device has an address. It sends no port, because tailscaled
// would then also match the connections that it forwards.
func Whois(ctx context.Context, socket string, address netip.Addr) (Caller, error) {
	url := "http://local-tailscaled.sock/localapi/v0/whois?addr=" + address.WithZone("").String()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return Caller{}, err
	}
	resp, err := httpclient.New(whoisTimeout, httpclient.Options{Dial: httpclient.DialSocket(socket), SingleUse: true}).Do(req)
	if err != nil {
		return Caller{}, fmt.Errorf("ask tailscaled: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return Caller{}, nil
	}
	if resp.StatusCode != http.StatusOK {
		return Caller{}, fmt.Errorf("tailscaled at %s answers %s", socket, resp.Status)
	}
	var answer whoisAnswer
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&answer); err != nil {
		return Caller{}, fmt.Errorf("read the answer of tailscaled at %s: %w", socket, err)
	}
	return answer.caller(), nil
}

func (a whoisAnswer) caller() (c Caller) {
	c.Device, _, _ = strings.Cut(a.Node.Name, ".")
	switch {
	case a.Node.Expired || a.Node.UnsignedPeerAPIOnly:
	case len(a.Node.Tags) > 0: // a tagged device does not act for the user who has registered it
		c.Names = a.Node.Tags
	case a.UserProfile.LoginName != "":
		c.Names = []string{a.UserProfile.LoginName}
	}
	return c
}
