package unfinished

import (
	"cmp"
	"fmt"
	"path/filepath"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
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
