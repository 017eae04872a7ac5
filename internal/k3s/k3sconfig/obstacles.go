package k3sconfig

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
)

// Obstacle is a reason why K3s's server would not join as Suffrage tells it to.
type Obstacle struct{ Found, Help string }

// Obstacles returns all reasons to refuse a start of this unit. The order to start and
// "suffrage standby check" both use it, so a host that passes the check is not refused in a swap.
// configDir and dataDir are k3s.config_dir and k3s.data_dir. joins says that the host has no datastore.
func (u Unit) Obstacles(ctx context.Context, configDir, dataDir string, joins bool) (out []Obstacle, err error) {
	r, err := u.readAllSources(configDir)
	if err != nil {
		return nil, err
	}
	s := r.settings
	command, err := u.Command()
	if err != nil {
		return nil, err
	}
	if len(command) > 0 && !slices.Contains(command, ServerRole) {
		out = append(out, Obstacle{u.Name + " does not start a server with flags that Suffrage can read", "let its ExecStart= run 'k3s server' without a shell or script"})
	}
	for _, e := range FindCommandLineErrors(command, configDir, dataDir) {
		out = append(out, Obstacle{"the command line of " + u.Name + " has " + e.Found, e.Help})
	}
	out = append(out, r.rejected...)
	if at, want := s.Last("config"), strings.TrimSuffix(configDir, ".d"); at.Variable != "" && filepath.Clean(at.Value) != want {
		out = append(out, Obstacle{fmt.Sprintf("%s in %s is %s, and by k3s.config_dir it is %s", at.Variable, at.From, at.Value, want),
			"correct k3s.config_dir, or take it out of " + at.From})
	}
	if flag, by := s.Overriding(u.underRoot(configDir)); flag != "" {
		out = append(out, Obstacle{fmt.Sprintf("%s sets %s and overrides %s", by.From, flag, joinDropIn), "take it out of that file"})
	}
	// K3s's installer leaves --server in the unit, where no file overrides it. K3s needs that server
	// only until it has a datastore (shouldBootstrapLoad in pkg/cluster). So the outgoing server will
	// do, and so will a load balancer.
	if by := s.Last("server"); joins && by.From == CommandLine && by.Value != "" {
		if err := dialServer(ctx, by.Value); err != nil {
			out = append(out, Obstacle{fmt.Sprintf("%s can join only at its --server, which does not answer (%v)", u.Name, err),
				fmt.Sprintf("take --server out of the unit or its variables, then run: %s", advice.Sudo("systemctl daemon-reload"))})
		}
	}
	return out, nil
}

// serverDialTimeout leaves time for one lost packet.
const serverDialTimeout = 2 * time.Second

// dialServer checks that something listens at a server's URL.
func dialServer(ctx context.Context, server string) error {
	u, err := url.Parse(server)
	if err != nil || u.Hostname() == "" {
		return fmt.Errorf("%.80q is no URL", server)
	}
	port := u.Port()
	if port == "" {
		port = "443"
	}
	conn, err := (&net.Dialer{Timeout: serverDialTimeout}).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), port))
	if err != nil {
		return err
	}
	return conn.Close()
}
