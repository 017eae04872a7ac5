package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"suffrage/fitness"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/text"
)

// maxPEM bounds a key, a certificate or a bundle of them, in bytes.
const maxPEM = 1 << 20

// Config says how to reach an etcd cluster.
type Config struct {
	// Endpoints are client URLs of voters. One that answers is enough: the
	// others are found in the member list.
	Endpoints []string `yaml:"endpoints"`
	// CA is the file with the authorities that signed the members' server
	// certificates. Empty: the system's.
	CA string `yaml:"ca"`
	// Cert and Key are the files of the client certificate; both or neither.
	// They are read again for every observation, so a renewed one is used at once.
	Cert string `yaml:"cert"`
	Key  string `yaml:"key"`
	// User is a user of etcd's authentication, and PasswordFile holds its password; both or neither.
	User         string `yaml:"user"`
	PasswordFile string `yaml:"password_file"`
	// Timeout is for one request to a member on a LAN, 100ms to 1m. Slow links add their round
	// trips to it. If it is too low, a busy member looks dead. If it is too high, a round with
	// a dead member outlasts the sample period.
	Timeout fitness.Duration `yaml:"timeout"`
	// Metrics are the members' metrics pages, such as http://10.0.0.1:2381/metrics, where
	// their client URLs serve none. Only a fleet without agents uses them. Each page says
	// which member it is of.
	Metrics []string `yaml:"metrics"`
}

// DefaultConfig returns the defaults. It has no endpoints, because no address is right everywhere.
func DefaultConfig() Config {
	return Config{Timeout: fitness.Duration(2 * time.Second), Metrics: []string{}}
}

// Validate returns one config.Problem for each wrong setting.
func (c Config) Validate() error {
	var errs []error
	if len(c.Endpoints) == 0 {
		errs = append(errs, config.Problem{Key: "endpoints", Found: "none", Allowed: "at least one client URL of a voter, such as https://10.0.0.1:2379"})
	}
	if len(c.Endpoints) > maxMembers {
		errs = append(errs, config.Problem{Key: "endpoints", Found: fmt.Sprintf("%d", len(c.Endpoints)), Allowed: fmt.Sprintf("at most %d", maxMembers)})
	}
	for i, e := range c.Endpoints {
		if _, err := Endpoint(e); err != nil {
			found := e
			if at := strings.LastIndex(e, "@"); at >= 0 { // a password may be before it
				found = "…" + e[at:]
			}
			errs = append(errs, config.Problem{Key: fmt.Sprintf("endpoints[%d]", i), Found: fmt.Sprintf("%.200q", found), Allowed: err.Error()})
		}
	}
	if (c.Cert == "") != (c.Key == "") {
		errs = append(errs, config.Problem{Key: "cert", Found: "only one of cert and key", Allowed: "both, or neither"})
	}
	if (c.User == "") != (c.PasswordFile == "") {
		errs = append(errs, config.Problem{Key: "user", Found: "only one of user and password_file", Allowed: "both, or neither"})
	}
	for i, page := range c.Metrics {
		if u, err := url.Parse(page); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
			errs = append(errs, config.Problem{Key: fmt.Sprintf("metrics[%d]", i), Found: "something else", Allowed: "a URL such as http://10.0.0.1:2381/metrics"})
		}
	}
	if t := c.Timeout.Std(); t < 100*time.Millisecond || t > time.Minute {
		errs = append(errs, config.Problem{Key: "timeout", Found: c.Timeout.String(), Allowed: "100ms to 1m"})
	}
	return errors.Join(errs...)
}

// TLS reads the certificate files. Each error names the file and what is wrong.
func (c Config) TLS() (*tls.Config, error) {
	t := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"h2"}}
	if c.CA != "" {
		data, err := readPEM(c.CA)
		if err != nil {
			return nil, fmt.Errorf("etcd: read CA: %w", err)
		}
		t.RootCAs = x509.NewCertPool()
		if !t.RootCAs.AppendCertsFromPEM(data) {
			return nil, fmt.Errorf("etcd: read CA: %s holds no certificate: it must be PEM, beginning with -----BEGIN CERTIFICATE-----", c.CA)
		}
	}
	if c.Cert != "" {
		cert, err := readPEM(c.Cert)
		if err != nil {
			return nil, fmt.Errorf("etcd: read client certificate: %w", err)
		}
		key, err := readPEM(c.Key)
		if err != nil {
			return nil, fmt.Errorf("etcd: read client key: %w", err)
		}
		pair, err := tls.X509KeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("etcd: client certificate %s with key %s: %w: use a certificate and a key that were made together", c.Cert, c.Key, err)
		}
		t.Certificates = []tls.Certificate{pair}
		// Send the certificate even to a server that does not list its CA. The server's
		// refusal then says that it is wrong, and not that it is missing.
		t.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return t, nil
}

// readPEM reads a regular file of at most maxPEM bytes, and cleans up what editors and copying do to PEM
// text.
func readPEM(path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	data, err := durable.ReadAll(f, maxPEM)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text.PEM(data), nil
}

// Client returns a long-lived client for marks, the record and the election. It moves between the endpoints
// by itself, so observations never use it.
func (c Config) Client() (*clientv3.Client, error) {
	if _, err := c.TLS(); err != nil {
		return nil, err
	}
	if c.User != "" {
		if _, err := (account{c.User, c.PasswordFile}).readPassword(); err != nil {
			return nil, err
		}
	}
	// Voters are reached directly, whatever HTTPS_PROXY says.
	dial := append(c.LoginOptions(), grpc.WithNoProxy(), grpc.WithContextDialer(newClientDialer(c.Timeout.Std())))
	if len(c.Endpoints) > 0 && strings.HasPrefix(c.Endpoints[0], "https:") { // the client goes by the first
		dial = append(dial, grpc.WithTransportCredentials(c.Credentials()))
	}
	cl, err := clientv3.New(clientv3.Config{
		Endpoints: c.Endpoints,
		// It limits only the first renewal of a session, which a follower passes on to the leader.
		DialTimeout: c.Timeout.Std() + rtt.Quorum.Longest(),
		// Without these a client stays with a frozen member for minutes.
		DialKeepAliveTime:    keepAlive,
		DialKeepAliveTimeout: c.Timeout.Std(),
		// A write may take etcd's own 5 s + 2·E. Callers bound their calls; the
		// client's logger would only repeat what they are told.
		Logger:      zap.NewNop(),
		DialOptions: append(dial, fixedWindows...),
	})
	if err != nil {
		return nil, fmt.Errorf("etcd: client for %s: %w", strings.Join(c.Endpoints, ", "), err)
	}
	cl.KV = retryingKV{cl.KV, c.Timeout.Std() / 2}
	return cl, nil
}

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
