package standby

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/host/manifest"
	"suffrage/membership/host"
)

// A host runs K3s's server while it has a vote, and K3s's agent otherwise. K3s's installer lays down
// one of the two units. Prepare makes the other one from it, where the installer neither looks nor
// writes. If the installer is run for the other role too, its unit goes before this one.
// A package brings both units, but only the one in use has the host's token and flags. So Prepare's
// unit hides the other one.

// twinHeader begins a unit that Prepare made.
const twinHeader = "# Written by 'suffrage standby prepare' from "

var execStart = regexp.MustCompile(`(?m)^ExecStart=(?:.*\\\n)*.*$`)

// K3sTwin returns the unit that Prepare writes for K3s's other role. It is empty if both of K3s's units are
// installed, or neither.
func (h Host) K3sTwin() ShippedFile {
	out, _ := h.planTwin() // CheckTwin reports the error
	return out
}

// CheckTwin refuses a host on which Prepare cannot make the unit for K3s's other role.
func (h Host) CheckTwin() error {
	_, err := h.planTwin()
	return err
}

// planTwin finds out which of K3s's two units is missing, and makes its file from the other one. It writes
// nothing.
func (h Host) planTwin() (out ShippedFile, err error) {
	if h.K3s == nil || h.K3s.AgentUnit == "" {
		return out, nil
	}
	server, agent := h.findInstalledUnit(h.ServerUnitName()), h.findInstalledUnit(h.K3s.AgentUnit)
	switch {
	case server == "" || agent == "":
	case h.isUnusedPackageUnit(server) && h.isEnabled(agent):
		server = ""
	case h.isUnusedPackageUnit(agent) && h.isEnabled(server):
		agent = ""
	}
	text := ""
	switch {
	case server != "" && agent == "":
		if text, err = h.renderTwin(server, "agent"); err == nil {
			out.Unit = h.K3s.AgentUnit
		}
	case server == "" && agent != "":
		if text, err = h.renderTwin(agent, "server"); err == nil {
			out.Unit = h.ServerUnitName()
		}
	}
	if out.Unit != "" {
		out.Path, out.Content = path.Join(byHand.unitDir, out.Unit), text
	}
	return out, err
}

// findInstalledUnit returns the path of a unit's file, or "" if there is none or Prepare wrote it as the twin.
func (h Host) findInstalledUnit(unit string) string {
	for _, dir := range []string{dropInDir, byHand.unitDir, packaged.unitDir, "/lib/systemd/system"} {
		file := path.Join(dir, unit)
		if dir == byHand.unitDir && h.ReadTwin(unit) != "" {
			return ""
		}
		if _, err := os.Lstat(h.underRoot(file)); err == nil {
			return file
		}
	}
	return ""
}

// isEnabled reports whether a boot starts the unit in this file.
func (h Host) isEnabled(file string) bool {
	links, _ := filepath.Glob(h.underRoot(path.Join(dropInDir, "*.wants", path.Base(file))))
	return len(links) > 0
}

// isUnusedPackageUnit reports whether this file is a package's unit that the owner has neither enabled nor changed.
func (h Host) isUnusedPackageUnit(file string) bool {
	return strings.HasPrefix(strings.TrimPrefix(file, "/usr"), "/lib/") && !h.isEnabled(file) && len(h.ownersDropIns(file)) == 0
}

// ownersDropIns are the owner's drop-ins of the unit in this file, in systemd's order.
func (h Host) ownersDropIns(file string) []string {
	all, _ := filepath.Glob(h.underRoot(path.Join(dropInDir, path.Base(file)+".d", "*.conf")))
	return slices.DeleteFunc(all, isOurDropIn)
}

// renderTwin turns one of K3s's units into the text of a unit for the other role, with the same program,
// environment and limits. It includes the owner's drop-ins.
func (h Host) renderTwin(name, role string) (string, error) {
	var parts []string
	for _, file := range append([]string{h.underRoot(name)}, h.ownersDropIns(name)...) {
		text, err := manifest.ReadSmallFile(file)
		if err != nil {
			return "", err
		}
		parts = append(parts, string(text))
	}
	text := strings.Join(parts, "\n")
	starts := execStart.FindAllString(text, -1)
	if len(starts) == 0 {
		return "", fmt.Errorf("standby: %s starts no K3s", name)
	}
	start := starts[len(starts)-1] // a drop-in replaces the earlier ones
	args := splitCommandLine(strings.TrimPrefix(start, "ExecStart="))
	launcher := launcherOf(args)
	if launcher == nil {
		return "", fmt.Errorf("%s hides K3s's flags: %s", name, directStartHelp(role))
	}
	command, unit := append(launcher, role), strings.TrimSuffix(path.Base(name), ".service")
	if role == host.K3sServer && !slices.ContainsFunc(args, isAgent) {
		var err error
		if args, err = h.expandRole(name, strings.ReplaceAll(text, "%N", unit), args); err != nil {
			return "", err
		}
	}
	if role == host.K3sServer { // the agent reads its settings from a file that has the server's
		command = append(command, serverFlags(args[1:])...)
	}
	at := strings.LastIndex(text, start)
	head, tail := execStart.ReplaceAllString(text[:at], ""), text[at+len(start):]
	body, checks := deferRequiredFiles(head + "ExecStart=" + strings.Join(command, " ") + tail)
	program := programOf(command)
	out := h.renderTwinDependencies(name) + body + h.renderUninstallCheck(body, name, program) + h.renderMarkerChecks(name, program) + checks
	return twinHeader + name + ".\n" + strings.ReplaceAll(out, "%N", unit), nil
}

// IsTwinText reports whether Prepare has written this unit.
func IsTwinText(text []byte) bool { return strings.HasPrefix(string(text), twinHeader) }

// ReadTwin returns the text of the twin with this name, or "" if there is none. An installed unit may hide it.
func (h Host) ReadTwin(unit string) string {
	text, err := manifest.ReadSmallFile(h.underRoot(path.Join(byHand.unitDir, unit)))
	if err != nil || !IsTwinText(text) {
		return ""
	}
	return string(text)
}

// directStartHelp returns the advice to start K3s without a script, so that Prepare can make the unit for
// twinRole.
func directStartHelp(twinRole string) string {
	role := host.K3sAgent
	if twinRole == host.K3sAgent {
		role = host.K3sServer
	}
	return fmt.Sprintf("let ExecStart= run 'k3s %s' without a shell or script, and run: %s", role, advice.Sudo("systemctl daemon-reload"))
}

// launcherOf returns the words of a command line that come before K3s's role: the program, what
// wraps it, and its global flags. It returns nil if the line does not show them, as with a shell.
func launcherOf(args []string) []string {
	program := slices.IndexFunc(args, isK3s)
	role := slices.IndexFunc(args, func(word string) bool { return isAgent(word) || unquote(word) == host.K3sServer })
	variable := slices.IndexFunc(args, func(word string) bool { return strings.HasPrefix(unquote(word), "$") })
	switch {
	case role == 1, program >= 0 && role > program:
		return slices.Clone(args[:role])
	case role < 0 && program >= 0 && variable > program: // the variable has the role
		return slices.Clone(args[:variable])
	}
	return nil
}

// programOf returns K3s's program in a command line, also behind a wrapper such as nice. If no word before the
// role names K3s, it returns the first one.
func programOf(args []string) string {
	return args[max(0, slices.IndexFunc(launcherOf(args), isK3s))]
}

// isK3s reports whether a word of a command line names K3s's program.
func isK3s(word string) bool { return host.K3sRole([]string{unquote(word), host.K3sAgent}) != "" }

// unquote removes the quotes around a word.
func unquote(word string) string { return strings.Trim(word, `'"`) }

// plainWord needs no quotes in a unit. secretFlag is a flag of K3s's agent whose value is a secret.
var (
	plainWord  = regexp.MustCompile(`^[\w./:=,@+<>\[\]-]+$`)
	secretFlag = regexp.MustCompile(`^--?(t|token|vpn-auth)(=|$)`)
)

// expandRole replaces the variable that has the word agent by its words. Gentoo's unit runs
// "k3s $CMD_K3S_EXEC". Everybody can read a unit, so it refuses to copy a secret. name and text are
// the unit's file and its content.
func (h Host) expandRole(name, text string, args []string) ([]string, error) {
	u := host.K3sUnit{Name: path.Base(name), Root: h.Root}
	u.EnvironmentFiles = []string{}
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", " ")) {
		switch key, value, _ := strings.Cut(strings.TrimSpace(line), "="); key {
		case "Environment":
			for _, word := range splitCommandLine(value) {
				u.Environment = append(u.Environment, strings.NewReplacer(`"`, "", "'", "").Replace(word))
			}
		case "EnvironmentFile":
			u.EnvironmentFiles = append(u.EnvironmentFiles, strings.TrimPrefix(value, "-"))
		}
	}
	for i, arg := range args {
		u.Program = []string{arg}
		words, err := u.Command()
		if err != nil {
			return nil, err
		}
		if !slices.Contains(words, host.K3sAgent) {
			continue
		}
		for _, word := range serverFlags(words) {
			if secretFlag.MatchString(word) || !plainWord.MatchString(word) {
				return nil, fmt.Errorf("%s in %s has a secret or special characters, which Suffrage does not copy into the unit of K3s's server: leave only the word agent there, and move the flags to %s",
					arg, name, h.K3sConfigFile())
			}
		}
		return slices.Concat(args[:i], words, args[i+1:]), nil
	}
	return nil, fmt.Errorf("%s hides K3s's flags: %s", name, directStartHelp(host.K3sServer))
}

// isAgent reports whether a word of a command line is K3s's subcommand agent.
func isAgent(word string) bool { return unquote(word) == host.K3sAgent }

// serverFlags returns the flags of K3s's agent that its server needs too. It drops --server, because Suffrage
// sets that when it gives this host a vote.
func serverFlags(args []string) (out []string) {
	if i := slices.IndexFunc(args, isAgent); i >= 0 {
		args = args[i+1:]
	}
	for i := 0; i < len(args); i++ {
		switch flag, _, given := strings.Cut(unquote(args[i]), "="); flag {
		case "--server", "-s":
			if !given {
				i++
			}
		case "--disable-apiserver-lb":
		default:
			out = append(out, args[i])
		}
	}
	return out
}

// splitCommandLine splits a unit's command line into words, and keeps their quotes.
func splitCommandLine(line string) (out []string) {
	var word strings.Builder
	quote := rune(0)
	for _, c := range strings.ReplaceAll(line, "\\\n", " ") + " " {
		switch {
		case quote == 0 && (c == ' ' || c == '\t'):
			if word.Len() > 0 {
				out = append(out, word.String())
				word.Reset()
			}
			continue
		case quote == 0 && (c == '\'' || c == '"'):
			quote = c
		case c == quote:
			quote = 0
		}
		word.WriteRune(c)
	}
	return out
}
