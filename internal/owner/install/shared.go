package install

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet"
	"suffrage/internal/host/container"
	"suffrage/internal/show/view"
)

// admitTime is how long a new host waits for others to read the list that has it.
const admitTime = 10 * time.Second

// copySharedSettings gives a new host the shared settings before its services start. If that fails, its agent
// copies them later, and tries again before an order starts its etcd.
func (e *Installer) copySharedSettings(ctx context.Context) {
	ctx, cancel := rtt.WithTimeout(ctx, admitTime, 4*(rtt.Connect+rtt.Quorum))
	defer cancel()
	defer e.Progress.IfSlow("Waiting for the fleet's shared settings")()
	f, err := fleet.OpenOrDelegate(e.Config, nil)
	if err == nil {
		defer f.Close()
		err = poll.Until(ctx, time.Second, func() error { return f.CopySettings(ctx) })
	}
	if err != nil {
		e.Progress.Printf("This host gets the fleet's shared settings later: %v", err)
	}
}

// findOffers asks the other hosts which powers they grant. It takes none.
func (e *Installer) findOffers(ctx context.Context) []view.Offer {
	if container.Inside() {
		return nil // it can take none of them
	}
	f, err := fleet.OpenOrDelegate(e.Config, nil)
	if err != nil {
		return nil // offers are a courtesy, and the agent has just started with these files
	}
	defer f.Close()
	ctx, cancel := rtt.WithTimeout(ctx, admitTime/2, rtt.Connect+rtt.Request)
	defer cancel()
	defer e.Progress.IfSlow("Asking the other hosts what they allow")()
	roster := slices.Clone(f.Roster().Hosts())
	hosts := make([]view.HostSettings, len(roster))
	var all sync.WaitGroup
	for i, h := range roster {
		all.Go(func() {
			_ = poll.Until(ctx, 300*time.Millisecond, func() error { // a silent host offers nothing
				report, err := f.Agents.Pull(ctx, h.Name, math.MaxInt64) // no samples
				hosts[i] = view.HostSettings{Host: h.Name, Settings: report.Facts.Settings}
				return err
			})
		})
	}
	all.Wait()
	return view.Offers(hosts, f.Settings.Facts(f.Settings).Granted)
}
