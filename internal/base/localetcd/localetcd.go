// Package localetcd finds the etcd of this host. K3s puts its etcd on 127.0.0.1, or on ::1 if the cluster names IPv6
// first (Control.Loopback in its pkg/daemons/config). A K3s agent does not have that setting, and only root may
// read it on a server. So this package asks both addresses.
package localetcd

import (
	"context"
	"net"
)

const ipv4, ipv6, clientPort = "127.0.0.1", "::1", "2379"

// Dial connects to one of etcd's ports. In place of 127.0.0.1 it takes ::1 if only that accepts the connection.
// An error is that of the given address.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, network, address)
	host, port, splitErr := net.SplitHostPort(address)
	if err == nil || splitErr != nil || host != ipv4 {
		return conn, err
	}
	if conn, otherErr := dialer.DialContext(ctx, network, net.JoinHostPort(ipv6, port)); otherErr == nil {
		return conn, nil
	}
	return nil, err
}

// Endpoint returns the client URL at which etcd listens on this host. If none does, it returns that of IPv4.
func Endpoint(ctx context.Context) string {
	address := net.JoinHostPort(ipv4, clientPort)
	if conn, err := Dial(ctx, "tcp", address); err == nil {
		address = conn.RemoteAddr().String()
		conn.Close()
	}
	return "https://" + address
}

// Endpoints returns both client URLs, for a caller that has to notice an etcd that starts later.
func Endpoints() []string {
	return []string{"https://" + net.JoinHostPort(ipv4, clientPort), "https://" + net.JoinHostPort(ipv6, clientPort)}
}
