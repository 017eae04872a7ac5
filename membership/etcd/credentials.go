package etcd

import (
	"context"
	"errors"
	"net"

	"google.golang.org/grpc/credentials"
)

// Credentials returns TLS credentials for a long-lived client. They read the certificate files for each
// connection, so a renewed certificate is used at once.
func (c Config) Credentials() credentials.TransportCredentials { return reloadingCredentials{c} }

// reloadingCredentials read the certificate files again at each handshake.
type reloadingCredentials struct{ cfg Config }

func (r reloadingCredentials) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	t, err := r.cfg.TLS()
	if err != nil {
		return nil, nil, err
	}
	return credentials.NewTLS(t).ClientHandshake(ctx, authority, conn)
}

func (r reloadingCredentials) ServerHandshake(net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("etcd: these are a client's credentials")
}

func (r reloadingCredentials) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}
func (r reloadingCredentials) Clone() credentials.TransportCredentials { return r }
func (r reloadingCredentials) OverrideServerName(string) error         { return nil }
