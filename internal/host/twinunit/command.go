package twinunit

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// CommandInRole returns the command line of the owner's unit for K3s's other role. K3s's agent gets no flags, because it
// reads its settings from a file that has the server's. Errors name configFile as the place for K3s's flags.
func CommandInRole(owner k3sconfig.Unit, role, configFile string) ([]string, error) {
	args, launcher := owner.Program, launcherOf(owner.Program)
	if launcher == nil {
		return nil, fmt.Errorf("%s hides K3s's flags: %s", owner.Name, directStartHelp(role))
	}
	command := append(launcher, role)
	if role == k3sconfig.AgentRole {
		return command, nil
	}

	if !slices.Contains(args, k3sconfig.AgentRole) {
		var err error
		if args, err = expandRole(owner, configFile); err != nil {
			return nil, err
		}
	}
	return append(command, serverFlags(args[1:])...), nil
}

// commandPrefixes are the characters before a program, by systemd's names for them.
var commandPrefixes = map[string]string{"ignore-failure": "-", "privileged": "+", "no-setuid": "!", "ambient": "!!", "no-env-expand": ":"}

// formatStart returns the value of ExecStart= for a command line, with the prefixes of the owner's.
func formatStart(owner host.Properties, command []string) string {
	var prefix string
	if starts := owner["ExecStartEx"]; len(starts) > 0 {
		flags, program, args := host.SplitCommand(starts[0])
		for _, flag := range flags {
			prefix += commandPrefixes[flag]
		}
		if len(args) > 0 && program != args[0] {
			prefix, command = prefix+"@", append([]string{program}, command...)
		}
	}

	var words []string
	for i, word := range command {
		if i == 0 {
			word = prefix + word
		}
		words = append(words, quoteWord(word))
	}
	return strings.Join(words, " ")
}

// directStartHelp returns the advice to start K3s without a script, so that Prepare can make the unit for
// twinRole.
func directStartHelp(twinRole string) string {
	role := k3sconfig.AgentRole
	if twinRole == k3sconfig.AgentRole {
		role = k3sconfig.ServerRole
	}
	return fmt.Sprintf("let ExecStart= run 'k3s %s' without a shell or script, and run: %s", role, advice.Sudo("systemctl daemon-reload"))
}

// launcherOf returns the words of a command line that come before K3s's role: the program, what
// wraps it, and its global flags. It returns nil if the line does not show them, as with a shell.
func launcherOf(args []string) []string {
	program := slices.IndexFunc(args, isK3s)
	role := slices.IndexFunc(args, func(word string) bool { return word == k3sconfig.AgentRole || word == k3sconfig.ServerRole })
	variable := slices.IndexFunc(args, func(word string) bool { return strings.HasPrefix(word, "$") })
	switch {
	case role == 1, program >= 0 && role > program:
		return slices.Clone(args[:role])
	case role < 0 && program >= 0 && variable > program: // the variable has the role
		return slices.Clone(args[:variable])
	}
	return nil
}

// ProgramOf returns K3s's program in a command line, also behind a wrapper such as nice. If no word before the
// role names K3s, it returns the first one.
func ProgramOf(args []string) string {
	return args[max(0, slices.IndexFunc(launcherOf(args), isK3s))]
}

// isK3s reports whether a word of a command line names K3s's program.
func isK3s(word string) bool { return k3sconfig.RoleOf([]string{word, k3sconfig.AgentRole}) != "" }

// expandRole replaces the variable that has the word agent by its words. Gentoo's unit runs "k3s $CMD_K3S_EXEC".
// Everybody can read a unit, and perhaps not the file of that variable. So it refuses what may be a secret.
func expandRole(owner k3sconfig.Unit, configFile string) ([]string, error) {
	args := owner.Program
	for i, arg := range args {
		owner.Program = []string{arg}
		words, err := owner.Command()
		if err != nil {
			return nil, err
		}
		if !slices.Contains(words, k3sconfig.AgentRole) {
			continue
		}
		for _, word := range serverFlags(words) {
			if secretFlag.MatchString(word) || !plainWord.MatchString(word) || strings.Contains(word, "$") {
				return nil, fmt.Errorf("%s in %s has a secret or special characters, which Suffrage does not copy into the unit of "+
					"K3s's server: leave only the word agent there, and move the flags to %s", arg, owner.Name, configFile)
			}
		}
		return slices.Concat(args[:i], words, args[i+1:]), nil
	}
	return nil, fmt.Errorf("%s hides K3s's flags: %s", owner.Name, directStartHelp(k3sconfig.ServerRole))
}

// serverFlags returns the flags of K3s's agent that its server needs too. It drops --server, because Suffrage
// sets that when it gives this host a vote.
func serverFlags(args []string) (out []string) {
	args = args[slices.Index(args, k3sconfig.AgentRole)+1:]
	for i := 0; i < len(args); i++ {
		switch flag, _, given := strings.Cut(args[i], "="); flag {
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

// HasSameStart reports whether the texts of two units have the same command line, apart from its quotes and secrets.
func HasSameStart(a, b string) bool {
	words := func(text string) (all []string) {
		for _, d := range Parse(text) {
			if d.key == "ExecStart" {
				all = rawWord.FindAllString(d.value, -1)
			}
		}
		all = replaceInAll(replaceInAll(all, `"`, ""), "'", "")
		return secrets{}.hideInCommand(all)
	}
	return slices.Equal(words(a), words(b))
}
