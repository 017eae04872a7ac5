package agent

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"

	"suffrage/fitness"
	"suffrage/internal/base/config"
	"suffrage/internal/service/agent/reportcheck"
	"suffrage/internal/service/fleetlock"
	"suffrage/membership/host"
)

// Config is the section "agent" of the settings file.
type Config struct {
	// Listen is the address and port of the API and the pings. Empty means the host's own
	// address and port in the roster, where its peers look for it.
	Listen string `yaml:"listen"`
	// Metrics is where /metrics, /livez and /readyz are served, without TLS. Keep it on
	// loopback, or behind a proxy that checks its users.
	Metrics string `yaml:"metrics"`
	// ExposeMetrics serves the metrics of all services of this host on its address in the fleet.
	// A written file omits false, which would override the fleet's value.
	ExposeMetrics bool `yaml:"expose_metrics,omitempty"`
	// Period is the time between two samples of a signal, 10ms to 1m. It must be equal on all
	// hosts. A window has 100 samples and a plan needs two windows, so 3s means ten minutes.
	Period fitness.Duration `yaml:"period"`
	// PingTimeout is when a ping counts as lost: up to 20 periods. It must be well above a
	// tenth of the election timeout. Otherwise a slow ping cannot be told from a lost one.
	PingTimeout fitness.Duration `yaml:"ping_timeout"`
	// Dir is where the disk probes write, below 3 MiB. It must be on the datastore's
	// filesystem, or they measure another disk. Empty means the directory "agent" under data,
	// and the probes then follow the datastore to another filesystem.
	Dir string `yaml:"dir"`
	// MemberMetrics is the metrics page of the etcd member on this host, if it has one. If
	// nothing listens there, the host is a standby. In place of 127.0.0.1 the agent also
	// tries ::1, where K3s listens if the cluster names IPv6 first.
	MemberMetrics string `yaml:"member_metrics"`
	// Zone is the failure domain: hosts of one zone fail together (a room, a
	// power strip, a provider's zone). Empty means unknown.
	Zone string `yaml:"zone"`
	// TailscaleSocket is the socket of Tailscale's daemon. The agent asks it whether a peer is
	// reached directly or through a relay. A host without Tailscale needs none.
	TailscaleSocket string `yaml:"tailscale_socket"`
	// Unit is what starts and stops this host's etcd server. It is the name of a systemd
	// service, or the absolute path of a unix socket that answers as docs/reference/protocol.md says. If
	// it is empty, the agent controls no server and refuses all orders.
	Unit string `yaml:"unit"`
	// Reboot allows `suffrage host reboot` to reboot this host. The agent does it only while
	// etcd says that this host is in maintenance. The agent also needs a permission, which
	// `suffrage config set --local` gives it.
	Reboot bool `yaml:"reboot"`
	// Fleetlock is where the agent answers systems that update themselves and ask before they
	// reboot, such as Fedora CoreOS with Zincati. They speak the FleetLock protocol, which has no
	// authentication. So only loopback addresses are allowed, such as 127.0.0.1:7406, and every
	// request is about this host. Empty means that it does not answer.
	Fleetlock string `yaml:"fleetlock"`
}

// DefaultConfig has the values for an empty section.
func DefaultConfig() Config {
	return Config{
		Metrics:         "127.0.0.1:7401",
		Period:          fitness.Duration(3 * time.Second),
		PingTimeout:     fitness.Duration(2500 * time.Millisecond),
		MemberMetrics:   "http://127.0.0.1:2381/metrics",
		TailscaleSocket: "/var/run/tailscale/tailscaled.sock",
	}
}

// maxSocket is the longest path of a unix socket, in bytes.
const maxSocket = 107

// Validate gives one config.Problem for each wrong key.
func (c Config) Validate() error {
	var errs config.Problems
	if c.Listen != "" {
		if _, err := netip.ParseAddrPort(c.Listen); err != nil {
			errs.Add("listen", strconv.Quote(c.Listen), "an IP address and a port, such as 100.64.0.1:7400, or nothing for those in the host list")
		}
	}
	if _, port, err := net.SplitHostPort(c.Metrics); err != nil || port == "" {
		errs.Add("metrics", strconv.Quote(c.Metrics), "an address and a port, such as 127.0.0.1:7401")
	}
	if p := c.Period.Std(); p < reportcheck.MinPeriod || p > reportcheck.MaxPeriod {
		errs.Add("period", p.String(), fmt.Sprintf("%v to %v", reportcheck.MinPeriod, reportcheck.MaxPeriod))
	} else if t := c.PingTimeout.Std(); t < reportcheck.MinPeriod || t > reportcheck.MaxPeriod || t > 20*p {
		// A Pinger can have far more than 20 pings under way.
		errs.Add("ping_timeout", t.String(), fmt.Sprintf("%v to %v: at most 20 times agent.period (%v)", reportcheck.MinPeriod, min(reportcheck.MaxPeriod, 20*p), p))
	}
	if c.Dir != "" && !filepath.IsAbs(c.Dir) {
		errs.Add("dir", strconv.Quote(c.Dir), "an absolute path on the datastore's filesystem")
	}
	if u, err := url.Parse(c.MemberMetrics); err != nil || u.Scheme != "http" || u.Host == "" {
		errs.Add("member_metrics", strconv.Quote(c.MemberMetrics), "a URL such as http://127.0.0.1:2381/metrics")
	}
	if !reportcheck.IsZone(c.zone()) {
		errs.Add("zone", fmt.Sprintf("%.80q", c.Zone), fmt.Sprintf("one line of up to %d printable characters", reportcheck.MaxZone))
	}
	if !filepath.IsAbs(c.TailscaleSocket) {
		errs.Add("tailscale_socket", strconv.Quote(c.TailscaleSocket), "an absolute path")
	}
	if c.Unit != "" && !host.SystemdUnit.MatchString(c.Unit) && (!filepath.IsAbs(c.Unit) || len(c.Unit) > maxSocket) {
		errs.Add("unit", fmt.Sprintf("%.300q", c.Unit), fmt.Sprintf("nothing, a systemd service such as suffrage-member.service, or a unix socket's absolute path of at most %d bytes", maxSocket))
	}
	if c.Fleetlock != "" {
		if _, err := fleetlock.Address(c.Fleetlock); err != nil {
			errs.Add("fleetlock", strconv.Quote(c.Fleetlock), "nothing, or "+err.Error())
		}
	}
	return errors.Join(errs...)
}

// invisibleInZone replaces what keyboards of some languages put between letters and words.
var invisibleInZone = strings.NewReplacer("\u00a0", " ", "\u3000", " ", "\u200c", "", "\u200d", "")

// zone returns the name that the agent reports. Names that look the same have to be the same zone, and one editor
// writes "ü" as one character, another as two.
func (c Config) zone() string { return norm.NFC.String(invisibleInZone.Replace(c.Zone)) }
