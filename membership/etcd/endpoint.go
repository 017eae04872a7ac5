package etcd

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"suffrage/internal/base/advice"
)

// Endpoint normalizes a client URL. It accepts capitals, spaces around it and a slash at the end. The error
// says what to write instead.
func Endpoint(s string) (string, error) {
	s = strings.TrimSpace(s)
	scheme, host, found := strings.Cut(s, "://")
	if !found {
		host = strings.Trim(s, "/")
		return "", fmt.Errorf("https:// in front of it, or http:// where etcd has no TLS: https://%s", withPort(host))
	}
	scheme = strings.ToLower(scheme)
	if scheme != "https" && scheme != "http" {
		return "", errors.New("https://ADDRESS:PORT, or http://ADDRESS:PORT where etcd has no TLS")
	}
	if strings.Contains(host, "@") {
		return "", advice.Errorf("an address without user and password (use etcd.user, or --user of `%s`)", advice.Run("suffrage observe"))
	}
	host, path, _ := strings.Cut(host, "/")
	name, port, err := net.SplitHostPort(host)
	n, portErr := strconv.ParseUint(port, 10, 16)
	switch _, urlErr := url.Parse(scheme + "://" + host); {
	case host == "" || err == nil && name == "":
		return "", fmt.Errorf("an address: %s://ADDRESS:2379", scheme)
	case strings.Count(host, ":") > 1 && !strings.HasPrefix(host, "["):
		return "", fmt.Errorf("an IPv6 address in brackets: %s://[ADDRESS]:2379", scheme)
	case err != nil || port == "":
		return "", fmt.Errorf("the port, too, which is usually 2379: %s://%s", scheme, withPort(host))
	case portErr != nil || n == 0:
		return "", errors.New("a port of 1 to 65535")
	case strings.Trim(path, "/") != "":
		return "", fmt.Errorf("nothing behind the port: %s://%s", scheme, host)
	case urlErr != nil:
		return "", fmt.Errorf("%s://ADDRESS:PORT", scheme)
	}
	if !strings.HasPrefix(host, "[") { // the zone of an IPv6 address has letter case
		host = strings.ToLower(host)
	}
	return scheme + "://" + host, nil
}

// withPort adds etcd's usual client port to a host that has none.
func withPort(host string) string {
	if _, port, err := net.SplitHostPort(host); err == nil && port != "" {
		return host
	}
	return net.JoinHostPort(strings.Trim(host, "[]:"), "2379")
}

// Endpoints normalizes a list of client URLs. It keeps invalid ones, so that Config.Validate reports them.
func Endpoints(all []string) []string {
	out := make([]string, len(all))
	for i, s := range all {
		out[i] = s
		if e, err := Endpoint(s); err == nil {
			out[i] = e
		}
	}
	return out
}

// parseEndpoint normalizes and parses a client URL.
func parseEndpoint(s string) (*url.URL, error) {
	e, err := Endpoint(s)
	if err != nil {
		return nil, fmt.Errorf("%.200q is no client URL of etcd; write %w", s, err)
	}
	return url.Parse(e)
}
