// Package recovery repairs a fleet after a loss:
//
//   - Restore makes a new fleet from a backup or a surviving datastore, when the quorum is gone for good.
//   - ResetByHand and RestoreDirectory make only the datastore, where init did not make the fleet.
//   - Rejoin brings a host of the lost fleet into the new one.
//   - ReplaceHost replaces one dead host while the fleet has its quorum.
//
// A second run continues an interrupted one. The package never prompts or prints.
package recovery
