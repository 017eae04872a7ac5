package membership

import (
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/mod/semver"
)

// unsafe says what is wrong with a version of etcd, or returns "". docs/etcd.md#unsafe-versions
// lists the faults.
func unsafe(version string) string {
	var major, minor, patch int
	if n, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch); n != 3 || err != nil {
		return "nobody knows whether that is safe"
	}
	switch {
	case major != 3 || minor < 5:
		return "only 3.5 and later are known to be safe for membership changes"
	case minor == 5 && patch < 26:
		return "before 3.5.26 a promotion can be lost and a removed member can come back"
	case minor == 6 && patch < 10:
		return "before 3.6.10 a removed member can come back and reads can be stale after a pause"
	}
	return ""
}

// safeK3s are the first releases of K3s, by minor version, with a safe etcd. Later minor versions
// have had one from the start. Source: the component versions in K3s's release notes.
var safeK3s = []string{"v1.33.7+k3s3", "v1.34.9", "v1.35.6", "v1.36.2"}

// SafeK3s is the release of K3s from which on votes can be moved safely, or "" if this version is
// safe.
func SafeK3s(version string) string {
	for _, first := range safeK3s {
		if minorOf(version) <= minorOf(first) {
			if older(version, first) {
				return first
			}
			break
		}
	}
	return ""
}

// semantic is a version as package semver reads it. It is empty if the text is no whole version.
// Suffrage calls itself "0.2.0-dev COMMIT", K3s "v1.36.4+k3s1" and etcd "3.6.7".
func semantic(version string) string {
	version, _, _ = strings.Cut(version, " ")
	version = "v" + strings.TrimPrefix(version, "v")
	if semver.Canonical(version)+semver.Build(version) != version {
		return ""
	}
	return version
}

// older reports whether a version is older than another one. It is not if one of them is unknown.
func older(version, than string) bool {
	a, b := semantic(version), semantic(than)
	if a == "" || b == "" {
		return false
	}
	if c := semver.Compare(a, b); c != 0 {
		return c < 0
	}
	return build(a) < build(b)
}

// build is K3s's own number behind Kubernetes' version: 3 in v1.33.7+k3s3.
func build(version string) int {
	n, _ := strconv.Atoi(strings.TrimPrefix(semver.Build(version), "+k3s")) // 0 without one
	return n
}

// minorOf numbers the minor versions: 1036 is 1.36. It is 0 if the version is unknown.
func minorOf(version string) int {
	var major, minor int
	_, _ = fmt.Sscanf(semver.MajorMinor(semantic(version)), "v%d.%d", &major, &minor)
	return 1000*major + minor
}

// minorText is a minor version as people write it: 1.36.
func minorText(minor int) string { return fmt.Sprintf("%d.%d", minor/1000, minor%1000) }
