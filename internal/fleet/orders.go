package fleet

import (
	"context"
	"errors"
	"fmt"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/host"
)

// minOrderTime is the least time that an agent gets for an order. On slow links, writing the journal and
// the last checks can use up most of the time that the decision allowed.
const minOrderTime = 20 * time.Second

// Orders carries the controller's orders to agents.
type Orders struct{ Agents *agent.Client }

// Order sends one order. The error wraps control.ErrUnknown if the agent may still carry it out.
func (o Orders) Order(ctx context.Context, name string, order membership.Order) error {
	return sendOrder(ctx, host.Order(order), func(order host.Order) error { return o.Agents.Order(ctx, name, order) })
}

// sendOrder extends a deadline that is too near. The journal does not know the new one. So if there is no
// answer, sendOrder waits for that deadline itself, and the next decision sees what the order has done.
func sendOrder(ctx context.Context, order host.Order, send func(host.Order) error) error {
	extended := !order.Deadline.IsZero() && time.Until(order.Deadline) < minOrderTime
	if extended {
		order.Deadline = time.Now().Add(minOrderTime)
	}
	err := send(order)
	if !mayStillRun(order.Verb, err) {
		return err
	}
	if extended {
		poll.Sleep(ctx, time.Until(order.Deadline))
	}
	return fmt.Errorf("%w: %w", control.ErrUnknown, err)
}

// mayStillRun reports whether an order may still be carried out. The controller that led before may have
// ordered the same snapshot.
func mayStillRun(v membership.Verb, err error) bool {
	refused, is := errors.AsType[*host.OrderError](err)
	return errors.Is(err, agent.ErrUnknown) || is && v == membership.SaveSnapshot && refused.Result.Code == host.OrderUnderWay
}
