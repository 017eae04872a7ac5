package backup

import "suffrage/snapshots"

// WriteState writes backup.json for a snapshot that has replaced older copies on a host.
func WriteState(dir string, newest snapshots.Saved, secrets, crowded string) error {
	s := state{Snapshot: &newest, Secrets: secrets}
	s.noteShortage(crowded)
	return s.save(dir)
}
