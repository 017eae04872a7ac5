package etcd

import "context"

// Follows reports whether the member on a host answers that it does not lead. It asks only that member,
// so on its own host it takes no round trip. hostOf maps an address to its host.
func Follows(ctx context.Context, cfg Config, host string, hostOf func(address string) string) bool {
	t, err := cfg.TLS()
	if err != nil {
		return false
	}
	for _, endpoint := range cfg.Endpoints {
		if name := hostOf(hostname(endpoint)); name == "" || name != host {
			continue
		}
		if conn, s, err := dialStatus(cfg.WithLogin(ctx), t, endpoint); err == nil {
			conn.Close()
			return s.Leader != s.Header.GetMemberId()
		}
	}
	return false
}
