package probes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Reboots is what a host says about its next reboot.
type Reboots struct {
	// Needed is why the host needs one, such as "linux-image-6.1.0-28-amd64, libc6"; empty if it
	// needs none, or does not tell.
	Needed string
	// By is the program that reboots this host without asking anybody, and when it does that; empty
	// for none.
	By string
}

// rebootFiles are written by package managers after an update that takes effect with the next boot:
// by Debian and Ubuntu, and by SUSE.
var rebootFiles = []string{"run/reboot-required", "run/reboot-needed"}

// ReadReboots reads what package managers left below a root, and the settings of the programs that
// reboot hosts. A file that cannot be read says nothing: a proxy's password may be in it.
func ReadReboots(root string) (r Reboots) {
	read := func(path string) (string, bool) {
		b, err := os.ReadFile(path)
		return string(b), err == nil
	}
	for _, name := range rebootFiles {
		path := filepath.Join(root, name)
		if _, there := read(path); there && r.Needed == "" {
			packages, _ := read(path + ".pkgs")
			r.Needed = because(packages)
		}
	}
	if r.Needed == "" {
		if release := pendingKernel(root); release != "" {
			r.Needed = "kernel " + release
		}
	}
	settings := ""
	files, _ := filepath.Glob(filepath.Join(root, "etc/apt/apt.conf.d/*")) // sorted, as apt reads them
	for _, f := range files {
		if ext := filepath.Ext(f); ext == "" || ext == ".conf" { // apt passes over all others
			text, _ := read(f)
			settings += text + "\n"
		}
	}
	r.By = unattendedReboots(settings)
	if text, there := read(filepath.Join(root, "etc/dnf/automatic.conf")); there && r.By == "" {
		r.By = dnfReboots(text)
	}
	// The kubelet keeps a directory for each of its pods: NAMESPACE_POD_ID.
	if pods, _ := filepath.Glob(filepath.Join(root, "var/log/pods/*_kured-*")); len(pods) > 0 && r.By == "" {
		r.By = "kured"
	}
	return r
}

// because names the first packages, each once.
func because(packages string) string {
	names := strings.Fields(packages)
	slices.Sort(names)
	names = slices.Compact(names)
	switch n := len(names); {
	case n == 0:
		return "an update"
	case n > 3:
		return strings.Join(names[:3], ", ") + fmt.Sprintf(" and %d more", n-3)
	}
	return strings.Join(names, ", ")
}

// unattendedReboots reads apt's settings. Both switches have to be on.
func unattendedReboots(settings string) string {
	all := aptSettings(settings)
	if !aptTrue(all["unattended-upgrade::automatic-reboot"]) || !aptTrue(all["apt::periodic::unattended-upgrade"]) {
		return ""
	}
	if at := all["unattended-upgrade::automatic-reboot-time"]; at != "" && at != "now" {
		return "unattended-upgrades at " + at
	}
	return "unattended-upgrades"
}

// aptTrue takes the words that apt takes. A number of days is one, too.
func aptTrue(word string) bool {
	return !slices.Contains([]string{"", "0", "no", "false", "without", "off", "disable"}, strings.ToLower(word))
}

// aptSettings reads the form of apt.conf(5): `A::B "value";`, or `A { B "value"; };`. Names are in
// lower case, and the last value counts.
func aptSettings(text string) map[string]string {
	out := map[string]string{}
	var scopes, words []string
	for _, token := range aptTokens(text) {
		switch token {
		case "{":
			scopes, words = append(scopes, strings.Join(words, " ")), nil
		case "}":
			scopes, words = scopes[:max(0, len(scopes)-1)], nil
		case ";":
			if len(words) > 0 {
				name := strings.Join(append(slices.Clone(scopes), words[0]), "::")
				out[strings.ToLower(name)] = strings.Join(words[1:], " ")
			}
			words = nil
		default:
			words = append(words, strings.Trim(token, `"`))
		}
	}
	return out
}

// aptTokens leaves out comments: // and # to the end of the line, and /* to */.
func aptTokens(text string) (tokens []string) {
	for text = strings.TrimSpace(text); text != ""; text = strings.TrimSpace(text) {
		end := 1
		switch {
		case strings.HasPrefix(text, "//"), text[0] == '#':
			_, text, _ = strings.Cut(text, "\n")
			continue
		case strings.HasPrefix(text, "/*"):
			_, text, _ = strings.Cut(text, "*/")
			continue
		case text[0] == '"':
			if i := strings.IndexByte(text[1:], '"'); i >= 0 {
				end = i + 2
			} else {
				end = len(text)
			}
		case !strings.ContainsRune("{};", rune(text[0])):
			if end = strings.IndexAny(text, " \t\r\n{};\""); end < 0 {
				end = len(text)
			}
		}
		tokens, text = append(tokens, text[:end]), text[end:]
	}
	return tokens
}

// dnfReboots reads the settings of dnf-automatic.
func dnfReboots(settings string) string {
	for line := range strings.Lines(settings) {
		name, value, _ := strings.Cut(line, "=")
		if strings.TrimSpace(name) == "reboot" && strings.TrimSpace(value) != "never" {
			return "dnf-automatic"
		}
	}
	return ""
}
