package leasetest

import (
	"context"
	"encoding/json"
	"time"

	"suffrage/fitness"
	"suffrage/lease"
)

// Hold writes the record of a holder on a host, with a journal unless that is nil. It is for tests that give
// orders in place of a controller. An empty host releases the Lease.
func Hold(ctx context.Context, store lease.Store, host string, term uint64, journal any) error {
	seen, err := store.Get(ctx)
	if err != nil {
		return err
	}
	r := lease.Record{Term: lease.Term(term), Duration: fitness.Duration(time.Minute), Renewals: seen.Record.Renewals + 1}
	r.Since = time.Now().UTC().Truncate(time.Second)
	if host != "" {
		r.Holder = lease.NewHolder(host)
	}
	if journal != nil {
		if r.Journal, err = json.Marshal(journal); err != nil {
			return err
		}
	}
	_, err = store.Put(ctx, r, seen.Version)
	return err
}
