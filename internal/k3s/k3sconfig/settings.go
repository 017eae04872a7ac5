package k3sconfig

import (
	"fmt"
	"math"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"suffrage/internal/base/durable"
)

// Settings has the values of K3s's flags by their long names, in the order in which K3s reads them. If a flag
// takes one value, the last one counts.
type Settings map[string][]Setting

// Setting is one value of a flag. From is its file, or CommandLine. Variable is set if it comes from a variable.
// Alias is the flag's short name, if the owner used that.
type Setting struct{ Value, From, Variable, Alias string }

// CommandLine is Setting.From for a flag on the command line.
const CommandLine = "the command line"

// maxFileSize limits the settings files that are read, in bytes.
const maxFileSize = 64 << 10

func readSmallFile(path string) ([]byte, error) { return durable.ReadFile(path, maxFileSize) }

// Last returns a flag's last value, which is the one that counts, or a zero Setting.
func (s Settings) Last(flag string) Setting {
	if n := len(s[flag]); n > 0 {
		return s[flag][n-1]
	}
	return Setting{}
}

// On reports whether a switch is on. With a value that is neither true nor false
// K3s does not start.
func (s Settings) On(flag string) (bool, error) {
	if len(s[flag]) == 0 {
		return false, nil
	}
	last := s.Last(flag)
	on, err := strconv.ParseBool(last.Value)
	if err != nil {
		return false, fmt.Errorf("host: K3s's settings: %s: %s is %q: want true or false", last.From, flag, last.Value)
	}
	return on, nil
}

// Overriding returns the drop-in in dir that names another server to join than Suffrage's file
// (joinDropIn), because its name is later.
func (s Settings) Overriding(dir string) (flag string, by Setting) {
	if by := s.Last("server"); filepath.Dir(by.From) == filepath.Clean(dir) && filepath.Base(by.From) > joinDropIn {
		return "server", by
	}
	return "", Setting{}
}

// Port returns the port at which a server accepts new nodes, or "" if the settings name none.
func (s Settings) Port() string {
	for _, flag := range []string{"supervisor-port", "https-listen-port"} {
		if port := s.Last(flag).Value; port != "" && port != "0" {
			return port
		}
	}
	return ""
}

// Advertises reports whether the settings give the API server this address. Behind NAT no interface has it.
func (s Settings) Advertises(addr netip.Addr) bool {
	return slices.ContainsFunc(slices.Concat(s["advertise-address"], s["node-external-ip"]), func(v Setting) bool {
		return slices.Contains(strings.Split(v.Value, ","), addr.String())
	})
}

// maxElectionMillis is the longest election timeout with which etcd starts.
const maxElectionMillis = 50_000

// ElectionTimeout returns the election timeout that etcd-arg sets, or 0.
func (s Settings) ElectionTimeout() time.Duration {
	return time.Duration(s.etcdNumber("election-timeout", 1, maxElectionMillis)) * time.Millisecond
}

// Quota returns the quota in bytes that etcd-arg sets, or 0.
func (s Settings) Quota() int64 { return max(s.QuotaArgument(), 0) }

// QuotaArgument returns the quota as etcd reads it: 0 is its default, and a negative number is no limit.
func (s Settings) QuotaArgument() int64 {
	return s.etcdNumber("quota-backend-bytes", math.MinInt64, math.MaxInt64)
}

// etcdNumber returns a number from least to most that etcd-arg sets, or 0. K3s splits each argument at
// the first "=", and the last one counts (ToConfigFile in pkg/daemons/executor).
func (s Settings) etcdNumber(name string, least, most int64) (number int64) {
	for _, arg := range s["etcd-arg"] {
		key, value, _ := strings.Cut(strings.TrimLeft(arg.Value, "-"), "=")
		if n, err := strconv.ParseInt(value, 10, 64); key == name && err == nil && n >= least && n <= most {
			number = n
		}
	}
	return number
}

// DefaultPort is the default of K3s's --https-listen-port.
const DefaultPort = "6443"

const (
	// DisableAPI is the setting that tells the grades apart.
	DisableAPI = "disable-apiserver"
	// DisableAgent makes a server run without a kubelet.
	DisableAgent = "disable-agent"
)
