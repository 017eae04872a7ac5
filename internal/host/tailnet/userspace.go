package tailnet

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"

	"tailscale.com/client/local"
	"tailscale.com/net/tsaddr"
)

// In userspace mode tailscaled has no network device. It connects each caller of the tailnet to the same port on loopback, where
// that caller looks like a local user.

// MayBeUserspace reports whether tailscaled has a socket here, but no network device. It opens no Unix socket.
func MayBeUserspace(socket string) bool {
	if _, err := os.Stat(socket); errors.Is(err, fs.ErrNotExist) {
		return false
	}
	devices, err := net.Interfaces()
	return err != nil || !slices.ContainsFunc(devices, isTailscaleDevice)
}

// isTailscaleDevice knows a device with another name by its IPv6 address. Carriers give out Tailscale's IPv4 addresses too.
func isTailscaleDevice(device net.Interface) bool {
	if strings.HasPrefix(device.Name, "tailscale") {
		return true
	}
	addresses, err := device.Addrs()
	return err == nil && slices.ContainsFunc(addresses, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && tsaddr.TailscaleULARange().Contains(prefix.Addr())
	})
}

// IsUserspace asks the tailscaled behind a socket whether it runs in userspace mode. It is false if none listens there.
func IsUserspace(ctx context.Context, socket string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, whoisTimeout)
	defer cancel()
	client := local.Client{OmitAuth: true, Transport: boundedTransport{socket}}
	status, err := client.StatusWithoutPeers(ctx)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("ask tailscaled at %s: %w", socket, err)
	}
	return status == nil || !status.TUN, nil
}
