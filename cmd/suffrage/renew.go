package main

import (
	"context"
	"errors"
	"time"

	"suffrage/internal/admission"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/internal/standby"
)

// certificateRenewer renews this host's certificate if it is time.
func certificateRenewer(s settings.Settings, key *identity.Key) func(context.Context) (bool, error) {
	r := admission.Renewal{Host: s.Host, Key: key, Fleet: s.HostList(), Dir: s.Dir, Kept: standby.Kept(s.Data)}
	return func(ctx context.Context) (bool, error) {
		renews, err := r.Renew(ctx, time.Now())
		return renews, errors.Join(err, r.Datastore(time.Now()))
	}
}
