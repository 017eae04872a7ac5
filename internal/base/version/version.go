// Package version says which Suffrage a program is.
//
// Go records the tag and the commit in every program that it builds in a clone, so a
// plain `go build` and a release say the same. Hosts compare this text: two hosts run the
// same Suffrage if it is equal.
package version

import (
	"regexp"
	"runtime/debug"
	"strings"
)

// Next is the version that this source becomes. Raise it after each release; the release
// program refuses to build a version that is already tagged.
const Next = "0.4.0"

// Build is what Go recorded in a program.
type Build struct {
	// Version is the git tag without its "v". Between two releases it is Next with "-dev".
	Version string `json:"version"`
	// Commit is the full git commit, empty where the program was built outside a clone.
	Commit string `json:"commit,omitempty"`
	// Modified: the program has changes that are in no commit.
	Modified bool `json:"modified"`
}

// pseudo is a version that Go made up from a commit: https://go.dev/ref/mod#pseudo-versions
var pseudo = regexp.MustCompile(`[-.][0-9]{14}-[0-9a-f]{12}(\+.*)?$`)

// Of reads what Go recorded.
func Of(info *debug.BuildInfo) Build {
	b := Build{Version: Next + "-dev"}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Commit = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	if tag, is := strings.CutPrefix(info.Main.Version, "v"); is && !b.Modified && !pseudo.MatchString(tag) {
		b.Version = tag
	}
	return b
}

// This is the build of the running program.
func This() Build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return Of(info)
}

// Released reports whether this is a tagged version.
func (b Build) Released() bool { return b.Version != Next+"-dev" }

// String is the tag, or Next with "-dev" and the short commit.
func (b Build) String() string {
	text := b.Version
	if !b.Released() && b.Commit != "" {
		text += " " + b.Commit[:min(len(b.Commit), 7)]
	}
	if b.Modified {
		text += " modified"
	}
	return text
}
