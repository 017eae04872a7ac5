package k3sconfig

import (
	"context"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
)

// These are for the tests that use k3stest. They are outside this package, because k3stest imports it.

const MaxOwnKeys, MaxCarriedFile, MaxManifests, UnlistedManifests = maxOwnKeys, maxCarriedFile, maxManifests, unlistedManifests

var KnownFlags, ManagedFlags = knownFlags, managedFlags

// ChangedValue returns a value of a flag that is not its default.
func ChangedValue(flag string) string {
	if fallback, _ := defaultOf(flag); fallback == "true" {
		return "false"
	}
	if flagTypeOf(flag) == switchFlag {
		return "true"
	}
	return "a"
}

// Deliver returns the values that a new server gets for a flag, or nil if it refuses them.
func (b Bundle) Deliver(flag string) []string {
	if !b.Items[flag].isValid(flag) {
		return nil
	}
	return newDelivery("", []string{flag}, b.Items, nil).flags[flag]
}

// UpdateVoter computes a voter's additions again, with the crash points of f.
func (u Unit) UpdateVoter(ctx context.Context, f durable.Folder, dir string) error {
	return u.request(ctx, f, dir, additions.Voter, additions.Request{})
}
