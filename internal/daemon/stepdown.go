package daemon

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/membership/host"
)

// k3sUnitTimeout limits the address service's look at K3s's unit.
const k3sUnitTimeout = 5 * time.Second

// losesAPIServer reports whether this host must give the virtual IP away, because that serves K3s's API and the host
// steps down.
func losesAPIServer(s settings.Settings, k3s host.Settings) bool {
	apiPort := cmp.Or(k3s.Last("https-listen-port").Value, host.K3sPort)
	servesAPI := slices.ContainsFunc(s.Address.Serves, func(port int) bool {
		return strconv.Itoa(port) == apiPort || strconv.Itoa(port) == k3s.Port()
	})
	return s.Distro().Regrades && servesAPI && host.SteppedDown(s.K3s.ConfigDir)
}

// followK3sSettings returns a function that gives the settings of K3s's server as they were last read. It reads them
// again in the background, because the holder of the virtual IP must not wait for systemd.
func followK3sSettings(ctx context.Context, s settings.Settings) (last func() host.Settings) {
	var newest atomic.Pointer[host.Settings]
	newest.Store(&host.Settings{})
	read := func() {
		ctx, cancel := context.WithTimeout(ctx, k3sUnitTimeout)
		defer cancel()
		unit, err := services.ReadK3sUnit(ctx, services.LocalManager(), s.Agent.Unit)
		if err != nil && len(*newest.Load()) > 0 {
			return // the earlier settings are better than the files alone
		}
		if k3s, err := unit.Settings(s.K3s.ConfigDir); err == nil { // if they cannot be read, nobody steps down
			newest.Store(&k3s)
		}
	}
	if s.Distro().Regrades {
		read()
		go func() {
			for poll.Sleep(ctx, time.Minute) {
				read()
			}
		}()
	}
	return func() host.Settings { return *newest.Load() }
}
