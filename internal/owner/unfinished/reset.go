package unfinished

import (
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
	"suffrage/membership/host"
)

// findResetSource returns the --from that continues a cluster reset of the services' user, or "" if none is open.
// That user cannot write the journal.
func findResetSource(s settings.Settings) string {
	record, _ := host.ClusterRecord(s.Data) // the member explains a damaged one
	// A restore and a move write the same record. A move's has no source.
	if record != nil && !record.Made && record.By == host.ByReset && filepath.Dir(record.From) != RestoreDir(s) {
		return record.From
	}
	s.Complete()
	if has, err := member.HasDatastore(s.Member.DataDir); has || err != nil { // Standing would lock it for a moment
		return ""
	}
	if here, err := s.Standing(); err == nil && isAsideWithoutRecord(here) {
		return founding.Latest // a reset from own data has saved them as the newest snapshot
	}
	return ""
}

// isAsideWithoutRecord reports whether a reset has moved the datastore aside, and has not recorded its new cluster.
func isAsideWithoutRecord(here host.Standing) bool {
	if here.Datastore || here.Fence != "" || here.Join != "" {
		return false
	}
	wasReset := here.Record != nil && here.Record.By == host.ByReset
	return slices.ContainsFunc(here.Aside, func(old host.Aside) bool {
		recorded := wasReset && (old.Cluster == "" || slices.Contains(here.Record.Replaces, old.Cluster))
		return !recorded && strings.Contains(filepath.Base(old.Path), "replaced-") // only a reset gives this name
	})
}
