// Package tailnet asks this host's tailscaled who is behind an address, and in which mode it runs.
package tailnet

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"tailscale.com/client/local"
	"tailscale.com/client/tailscale/apitype"
	"tailscale.com/net/tsaddr"

	"suffrage/internal/base/httpclient"
)

const (
	// tailscaled answers from its memory.
	whoisTimeout = 5 * time.Second
	maxAnswer    = 1 << 20
)

// IsAddress reports whether Tailscale gives such addresses to devices.
func IsAddress(a netip.Addr) bool {
	return tsaddr.CGNATRange().Contains(a) || tsaddr.TailscaleULARange().Contains(a)
}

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

// Whois asks the tailscaled behind a socket which device has an address. It sends no port, because tailscaled
// would then also match the connections that it forwards.
func Whois(ctx context.Context, socket string, address netip.Addr) (Caller, error) {
	ctx, cancel := context.WithTimeout(ctx, whoisTimeout)
	defer cancel()
	client := local.Client{OmitAuth: true, Transport: boundedTransport{socket}}
	answer, err := client.WhoIs(ctx, address.WithZone("").String())
	_, tooLong := errors.AsType[*http.MaxBytesError](err)
	switch {
	case errors.Is(err, local.ErrPeerNotFound):
		return Caller{}, nil
	case tooLong:
		return Caller{}, fmt.Errorf("the answer of tailscaled at %s is longer than %d bytes", socket, maxAnswer)
	case err != nil:
		return Caller{}, fmt.Errorf("ask tailscaled at %s: %w", socket, err)
	}
	return callerOf(answer), nil
}

// boundedTransport restricts Tailscale's client. By itself, that reads answers of any length, follows redirects, and
// copies a whole answer into its error.
type boundedTransport struct{ socket string }

func (t boundedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := httpclient.NewTransport(httpclient.Options{Dial: httpclient.DialSocket(t.socket), SingleUse: true}).RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("no answer: %w", err) // the client runs systemctl if it sees a bare dial error
	}
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNotFound {
		return nil, errors.Join(fmt.Errorf("it answers %s", resp.Status), resp.Body.Close())
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxAnswer)
	return resp, nil
}

func callerOf(a *apitype.WhoIsResponse) (c Caller) {
	if a == nil || a.Node == nil {
		return c
	}
	c.Device, _, _ = strings.Cut(a.Node.Name, ".")
	switch {
	case a.Node.Expired || a.Node.UnsignedPeerAPIOnly: // the latter is from outside the tailnet, such as a server of Funnel
	case len(a.Node.Tags) > 0: // a tagged device does not act for the user who has registered it
		c.Names = a.Node.Tags
	case a.UserProfile != nil && a.UserProfile.LoginName != "":
		c.Names = []string{a.UserProfile.LoginName}
	}
	return c
}
