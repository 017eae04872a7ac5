package host

import (
	"context"
	"fmt"
)

// Launch starts a unit that runs no etcd, so it ignores the fence. It does nothing if the unit runs already.
func (u Systemd) Launch(ctx context.Context) error {
	return u.withConnection(ctx, "start", func(c *connection) error {
		result, err := c.runJob(ctx, c.StartUnitContext, nil)
		if err == nil && result != "done" {
			err = fmt.Errorf("it ended with %q: see journalctl -u %s", result, u.Name)
		}
		return err
	})
}
