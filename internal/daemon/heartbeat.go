package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/notify"
	"suffrage/membership/control"
)

const (
	// A heartbeat is due every heartbeatRounds, and at least every maxHeartbeatInterval. Both are 2 minutes by default.
	// So a monitor with a period of 5 minutes overlooks one failed call.
	heartbeatRounds, maxHeartbeatInterval = 40, 2 * time.Minute
	// heartbeatWriteTime outlasts an election.
	heartbeatWriteTime = 15 * time.Second
	// heartbeatTime covers the write and the call of another host.
	heartbeatTime = time.Minute
)

// sendHeartbeat calls this host's heartbeat URL if etcd takes writes.
func sendHeartbeat(ctx context.Context, s settings.Settings) (hasURL bool, err error) {
	u, err := machine.InheritFiles(s).HeartbeatURL()
	if err != nil || !u.IsSet() {
		return false, err
	}
	if err := tryWrite(ctx, s.Refreshed()); err != nil {
		return true, fmt.Errorf("etcd takes no writes: %w", err)
	}
	return true, notify.SendHeartbeat(ctx, u)
}

// tryWrite sends a write whose condition is never true. It needs the quorum's disks and fails under an alarm, as
// every write does. But it stores nothing.
func tryWrite(ctx context.Context, s settings.Settings) error {
	client, err := s.Etcd.Client()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := rtt.WithTimeout(ctx, max(s.Etcd.Timeout.Std(), heartbeatWriteTime), rtt.Connect+rtt.Quorum)
	defer cancel()
	const key = "/suffrage/heartbeat"
	_, err = client.Txn(ctx).If(clientv3.Compare(clientv3.Version(key), "<", 0)).Then(clientv3.OpPut(key, "")).Commit()
	return err
}

// leadHeartbeat sends one heartbeat for the leading controller. If it cannot, it asks the agents of the voters, one
// after the other. A standby's controller can lead, and only voters inherit the URL.
func leadHeartbeat(ctx context.Context, f *fleet.Client, voters []string) error {
	var failed []error
	hasURL, err := sendHeartbeat(ctx, f.Settings)
	if hasURL && err == nil {
		return nil
	} else if err != nil {
		failed = append(failed, err)
	}
	for _, host := range voters {
		ctx, cancel := context.WithTimeout(ctx, heartbeatTime)
		hasURL, err := f.Agents.Heartbeat(ctx, host)
		cancel()
		if hasURL && err == nil {
			return nil
		} else if hasURL {
			failed = append(failed, fmt.Errorf("%s: %w", host, err))
		}
	}
	if len(failed) == 0 {
		return notify.ErrNoHeartbeatURL
	}
	return errors.Join(failed...)
}

// reachableVoters names the voters whose agents answered in the newest round. It waits for the first round.
func reachableVoters(ctx context.Context, loop *control.Loop) (names []string) {
	for ctx.Err() == nil {
		if round := loop.Last(); round != nil {
			for _, m := range round.Inputs.View.Voters() {
				if h, _ := round.Inputs.View.HostNamed(m.Host); h.Reachable {
					names = append(names, h.Name)
				}
			}
			break
		}
		poll.Sleep(ctx, loop.Round)
	}
	return names
}

// runHeartbeat tells the owner's monitor that the fleet is there, while this controller leads.
func runHeartbeat(ctx context.Context, f *fleet.Client, loop *control.Loop, log *slog.Logger) {
	notify.RunHeartbeat(ctx, min(heartbeatRounds*loop.Round, maxHeartbeatInterval), func(ctx context.Context) error {
		if f.Settings.Agentless() {
			return leadHeartbeat(ctx, f, nil)
		}
		return leadHeartbeat(ctx, f, reachableVoters(ctx, loop))
	}, log)
}
