package membership

import (
	"slices"
	"time"

	"suffrage/fitness"
)

// A starting API server reads some hundred objects one after the other, and each read waits for the quorum.
// With voters 330 ms apart that takes up to 166 s, or 500 round trips.
const (
	apiServerRoundTrips = 600
	// maxRoundTrip, in seconds, bounds the wait if pings were lost.
	maxRoundTrip = 1
)

// On a LAN, a swap waits about serverStartTime for K3s to start and stop. The new API server also needs about
// startRoundTrips to the quorum. docs/7-background/performance.md#with-a-real-k3s has the measurements.
const (
	serverStartTime = time.Minute
	startRoundTrips = 500
)

// predictSwapTime returns about how long it takes to give a host the vote of one of these voters. That is twice the
// soak, and with K3s the start of a server. A drain counts only if a disruption budget is known to hold it.
func (a *assessment) predictSwapTime(voters []string, x Exchange) time.Duration {
	takes := 2 * a.in.Policy.Soak.Std()
	if !a.in.Policy.Distro().Embedded || len(voters) == 0 {
		return takes
	}
	if out := a.in.View.host(x.Out); a.in.shouldDrain(x.Out) && out.Node != nil && out.Node.ClosedBudget {
		takes += a.in.Policy.DrainTimeout.Std()
	}
	trips := each(voters, func(v string) fitness.Figure { return a.estimateTime(x.In, v).time })
	slices.Sort(trips)
	if trip := trips[Quorum(len(voters)+1)-2]; trip < fitness.Inf { // the new voter is a part of the quorum
		takes += time.Duration(startRoundTrips*min(trip, maxRoundTrip)) * time.Second
	}
	return takes + serverStartTime
}
