package unfinished

import (
	"slices"

	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet/settings"
)

const (
	// RotationName names a replacement of the CA in the journal.
	RotationName = "authority-replace"
	// RotationBegin is the step after which the host list shows that replacement.
	RotationBegin = "begin"
)

// isEndedRotation reports whether an entry is a replacement of the CA that has ended without this host. Its command
// would begin another one.
func isEndedRotation(s settings.Settings, entry procedure.Entry) bool {
	if entry.Name != RotationName || !slices.Contains(entry.Done, RotationBegin) {
		return false
	}
	list, err := s.HostList().LoadList()
	return err == nil && !list.Replacing() && len(list.Retiring) == 0
}
