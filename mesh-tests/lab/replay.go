package lab

import (
	"context"
	"time"
)

// replay sets the links between all hosts once a second, until ctx ends. See Plan.Uplinks.
func (f *Fleet) replay(ctx context.Context, uplinks map[string][]time.Duration) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for second := 0; ; second++ {
		for i, a := range f.Nodes {
			for _, b := range f.Nodes[:i] {
				if err := f.Between(a.Name, b.Name, linkAt(second, uplinks[a.Name], uplinks[b.Name])); err != nil {
					return err
				}
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// linkAt returns one direction of a path through the given uplinks. Their round trips add up. The
// path is cut for this second if a round trip was lost, or did not end within the second.
func linkAt(second int, uplinks ...[]time.Duration) (l Link) {
	for _, series := range uplinks {
		if len(series) == 0 {
			continue
		}
		rtt := series[second%len(series)]
		if rtt < 0 || rtt > time.Second {
			return Link{Cut: true}
		}
		l.Delay += rtt / 2
	}
	return l
}
