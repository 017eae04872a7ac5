package host

import (
	"context"
	"errors"
	"time"
)

// FenceUnused puts up a standby's fence on a host that has no datastore and never got an order. The caller must know
// from a quorum that the host has no member. An order to start may come at any moment, and then lifts the fence.
func FenceUnused(ctx context.Context, data, datastore string) error {
	d := fileStore{path: data}
	unlock, err := d.lockStarts(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	var n startCount
	ordered, roleErr := d.readJSON(roleFile, new(roleRecord))
	has, datastoreErr := hasDatastore(datastore)
	_, startsErr := d.readJSON(startsFile, &n)
	if err := errors.Join(roleErr, datastoreErr, startsErr); err != nil {
		return err
	}
	if ordered || has {
		return errors.New("host: this host got an order or a datastore just now, so it is not fenced")
	}
	if Fenced(data) != nil {
		return nil
	}
	return d.writeJSON(fenceFile, fenceRecord{At: time.Now().UTC(), Prepared: true, Starts: n.Count})
}
