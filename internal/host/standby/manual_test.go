package standby

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"suffrage/mesh-tests/pages"
)

// The install page lists every file that Prepare writes on a K3s server and on a K3s agent.
func TestInstallPageListsAllFiles(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}

	const page = "docs/reference/files.md"
	_, section, _ := strings.Cut(pages.Read(t, page), "## What it puts on a host")
	section, _, _ = strings.Cut(section, "\n## ")

	var patterns []string
	for _, match := range regexp.MustCompile("(?m)(?:^\\| |, )`(/[^`]+)`").FindAllStringSubmatch(section, -1) {
		patterns = append(patterns, match[1])
	}

	for _, absentUnit := range []string{"k3s.service", "k3s-agent.service"} {
		r := k3sRig(t)
		r.InstallPackage()
		r.Must(os.Remove(r.underRoot(path.Join(dropInDir, absentUnit))))
		if absentUnit == r.K3s.AgentUnit {
			r.Put(r.Datastore+"/member/wal/0.wal", "log")
		}
		r.Must(r.Units.Reload(t.Context()))

		before := r.Tree()
		r.prepare()

		for _, line := range r.Tree() {
			fields := strings.Fields(line)
			isNewFile := !slices.Contains(before, line) && strings.HasPrefix(fields[1], "-")
			if isNewFile && !isListed(patterns, fields[0]) {
				t.Errorf("%s does not list %s", page, fields[0])
			}
		}
	}
}

// isListed reports whether a pattern matches the file, or a folder above it.
func isListed(patterns []string, file string) bool {
	for ; file != "/"; file = path.Dir(file) {
		for _, pattern := range patterns {
			matches, err := path.Match(pattern, file)
			if err == nil && matches {
				return true
			}
		}
	}

	return false
}
