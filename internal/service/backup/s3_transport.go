package backup

import (
	"bufio"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"suffrage/internal/base/config"
	"suffrage/internal/host/secret"
)

// ParseProxy reads the value of s3_proxy. Without one the environment decides. Its error does not quote the value.
func ParseProxy(value string) (func(*http.Request) (*url.URL, error), error) {
	switch value {
	case "":
		return http.ProxyFromEnvironment, nil
	case secret.NoProxy:
		return nil, nil
	}
	u, err := url.Parse(value)
	if err != nil || u.Host == "" || !slices.Contains([]string{"http", "https", "socks5", "socks5h"}, u.Scheme) {
		return nil, fmt.Errorf("%s is no URL of a proxy: write http://HOST:PORT, the same with https or socks5, or %s", secret.KeyS3Proxy, secret.NoProxy)
	}
	return http.ProxyURL(u), nil
}

var errProxyRefuses = errors.New("the proxy refuses the connection")

func (s *S3) newTransport() (*http.Transport, error) {
	t, err := minio.DefaultTransport(true) // a proxy may need TLS where the server does not
	if err != nil {
		return nil, err
	}
	if t.Proxy, err = ParseProxy(s.secrets.S3Proxy.Reveal()); err != nil {
		return nil, err
	}
	t.OnProxyConnectResponse = func(_ context.Context, _ *url.URL, _ *http.Request, res *http.Response) error {
		if res.StatusCode != http.StatusOK {
			return fmt.Errorf("%w with %s", errProxyRefuses, res.Status)
		}
		return nil
	}
	t.ResponseHeaderTimeout = max(t.ResponseHeaderTimeout, s.config.S3Timeout.Std())
	t.TLSClientConfig.InsecureSkipVerify = s.config.S3SkipVerify
	switch {
	case s.config.S3SkipVerify:
	case s.config.S3CA != "":
		t.TLSClientConfig.RootCAs, err = trustedCAs(s.config.S3CA)
	case s.inherited.CA != "":
		t.TLSClientConfig.RootCAs = systemCAs()
		t.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(s.inherited.CA))
	}
	return t, err
}

var errWebPage = errors.New("the server answers with a web page")

// listChecker refuses a web page in place of a list. The library would read it as an empty bucket.
type listChecker struct{ http.RoundTripper }

func (c listChecker) RoundTrip(req *http.Request) (*http.Response, error) {
	res, err := c.RoundTripper.RoundTrip(req)
	if err != nil || res.StatusCode != http.StatusOK || !req.URL.Query().Has("list-type") {
		return res, err
	}
	body := bufio.NewReader(res.Body)
	if start, _ := body.Peek(512); strings.HasPrefix(http.DetectContentType(start), "text/html") {
		res.Body.Close()
		return nil, errWebPage
	}
	res.Body = struct {
		io.Reader
		io.Closer
	}{body, res.Body}
	return res, nil
}

// trustedCAs are the host's own, and those in a file.
func trustedCAs(path string) (*x509.CertPool, error) {
	data, err := config.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("snapshots.s3_ca: %w. The agent sees no home directory, so keep the file in /etc/suffrage", err)
	}
	pool := systemCAs()
	if !pool.AppendCertsFromPEM(data) {
		return nil, fmt.Errorf("snapshots.s3_ca: %s has no certificate: name a file with BEGIN CERTIFICATE in it", path)
	}
	return pool, nil
}

func systemCAs() *x509.CertPool {
	if pool, err := x509.SystemCertPool(); err == nil {
		return pool
	}
	return x509.NewCertPool()
}
