package unfinished

import (
	"fmt"
	"path/filepath"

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
func JournalAt(path string) procedure.Journal {
	s, err := settings.Read(path)
	if err != nil { // a fresh host gets its settings only in one of the steps
		s = settings.Default()
	}
	return Journal(s)
}

// DescribeInterrupted returns a line for each interrupted root command, with the command that continues it.
func DescribeInterrupted(path string) (lines []string) {
	entries, err := JournalAt(path).Interrupted()
	for _, entry := range entries {
		lines = append(lines, fmt.Sprintf("%s is not complete on this host. To continue: %s", entry.Name, entry.Resume))
	}
	if err != nil {
		lines = append(lines, err.Error())
	}
	return lines
}
