package unfinished

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/procedure"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/membership/host"
)

// Journal returns this host's journal of root commands. It is beside the data directory, because the services'
// user owns that one, and leave moves it aside.
func Journal(s settings.Settings) procedure.Journal {
	if container.Inside() { // only the volumes last, and only root uses them
		return procedure.Journal(filepath.Join(s.Data, "procedure"))
	}
	return procedure.Journal(filepath.Clean(s.Data) + "-procedure")
}

// JournalAt is Journal for a settings file.
func JournalAt(path string) procedure.Journal { return Journal(readOrDefault(path)) }

// HostPaths returns the places in which root commands change a host, by its settings file. They leave out most of K3s's data
// directory, because images and the volumes of pods are there.
func HostPaths(path string) []string {
	s := readOrDefault(path)
	paths := []string{"/etc", "/usr/local/lib/systemd", path, s.Dir, s.Data, s.Member.DataDir, s.K3s.ConfigDir}

	patterns := []string{"/var/lib/suffrage*", s.Data + "-*"}
	if s.K3s.DataDir != "" {
		paths = append(paths, filepath.Join(s.K3s.DataDir, "server"))
		patterns = append(patterns, filepath.Join(s.K3s.DataDir, "suffrage*"), filepath.Join(s.K3s.DataDir, "agent", "*.*"))
	}
	for _, pattern := range patterns {
		matches, _ := filepath.Glob(pattern) // it fails only for a malformed pattern
		paths = append(paths, matches...)
	}
	return paths
}

func readOrDefault(path string) settings.Settings {
	s, err := settings.Read(path)
	if err != nil { // a fresh host gets its settings only in one of the steps
		s = settings.Default()
		s.Path = path
	}
	return s
}

// DescribeInterrupted returns a line for each interrupted root command, with the command that continues it.
func DescribeInterrupted(path string) (lines []string) {
	s := readOrDefault(path)
	entries, err := Journal(s).Interrupted()
	entries = applyMoveState(s, entries)
	if from := findResetSource(s); from != "" {
		resume := advice.Run("suffrage cluster reset --from %s", from).As("suffrage")
		entries = append(entries, procedure.Entry{Name: "reset", Resume: WithConfig(resume, path)})
	}
	for _, entry := range entries {
		if entry.Name == RestoreName && !IsRestoreOpen(s) { // the owner has cancelled it
			continue
		}
		if isEndedRotation(s, entry) {
			continue
		}
		lines = append(lines, fmt.Sprintf("%s is not complete on this host. To continue: %s", entry.Name, entry.Resume))
	}
	if err != nil {
		lines = append(lines, err.Error())
	}
	return lines
}

// WithConfig adds the settings file to a command, unless it is the usual one.
func WithConfig(c advice.Command, path string) advice.Command {
	if path == settings.DefaultPath {
		return c
	}
	return c.With("--config", AbsolutePath(path))
}

// AbsolutePath lets the owner continue in another working directory.
func AbsolutePath(path string) string {
	absolute, _ := filepath.Abs(path) // it fails only if the working directory is gone
	return cmp.Or(absolute, path)
}

// findResetSource returns the --from that continues a cluster reset of the services' user, or "" if none is open.
// That user cannot write the journal.
func findResetSource(s settings.Settings) string {
	record, _ := host.ClusterRecord(s.Data) // the member explains a damaged one
	// A restore and a move write the same record. A move's has no source.
	if record != nil && !record.Made && record.By == host.ByReset && filepath.Dir(record.From) != RestoreDir(s) {
		return record.From
	}
	s.Complete()
	if has, err := datafence.HasDatastore(s.Member.DataDir); has || err != nil { // Standing would lock it for a moment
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
