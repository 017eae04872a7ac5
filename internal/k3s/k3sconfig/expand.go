package k3sconfig

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Command returns the command line that K3s gets. systemd reports ExecStart= as it is written, and
// expands its variables only at the start ("Command lines" in systemd.service(5)). The result may
// contain secrets.
func (u Unit) Command() ([]string, error) {
	if !slices.ContainsFunc(u.Program, func(word string) bool { return strings.Contains(word, "$") }) {
		return u.Program, nil
	}
	e, err := u.readEnvironment()
	if err != nil {
		return nil, err
	}
	return e.expandWords(u.Program), nil
}

// inlineVariable matches what systemd replaces within a word: $$ and ${NAME}.
var inlineVariable = regexp.MustCompile(`\$\$|\$\{[^}:]*\}`)

// expandWords replaces the variables in a command line. $NAME counts only as a whole word, and becomes
// any number of words. ${NAME} stays within its word. A variable that is not set is empty.
func (e environment) expandWords(words []string) (out []string) {
	for _, word := range words {
		if name, is := strings.CutPrefix(word, "$"); is && !strings.HasPrefix(name, "{") && !strings.HasPrefix(name, "$") {
			out = append(out, splitWords(e[name].Value)...)
			continue
		}
		out = append(out, inlineVariable.ReplaceAllStringFunc(word, func(match string) string {
			if match == "$$" {
				return "$"
			}
			return e[match[2:len(match)-1]].Value
		}))
	}
	return out
}

// splitWords splits a variable's value at white space. Quotes and backslashes keep a word together,
// and are removed.
func splitWords(value string) (out []string) {
	var word []byte
	quote, begun := byte(0), false
	for i := 0; i < len(value); i++ {
		switch c := value[i]; {
		case c == '\\':
			if i++; i < len(value) {
				word = append(word, value[i])
			}
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case quote == 0 && strings.IndexByte(" \t\r\n", c) >= 0:
			if begun {
				out = append(out, string(word))
			}
			word, begun = nil, false
			continue
		default:
			word = append(word, c)
		}
		begun = true
	}
	if begun {
		out = append(out, string(word))
	}
	return out
}

// K3s's subcommands that run a node.
const (
	ServerRole = "server"
	AgentRole  = "agent"
)

// RoleOf returns ServerRole or AgentRole for a command line that starts K3s. It returns "" for any
// other, also for a shell that starts K3s: nobody can tell which flags K3s gets from that.
func RoleOf(command []string) string {
	if _, role := findRole(command); role >= 0 {
		return command[role]
	}
	return ""
}

// findRole returns the positions of K3s's program and of its role in a command line. The role's is -1
// if there is none.
func findRole(command []string) (program, role int) {
	program = slices.IndexFunc(command, func(word string) bool {
		return strings.HasPrefix(filepath.Base(word), "k3s") && !strings.ContainsAny(word, " \t\n")
	})
	// Only flags and their values may stand before the subcommand: "k3s --data-dir /data server".
	for i := program + 1; program >= 0 && i < len(command); i++ {
		switch word := command[i]; {
		case word == ServerRole, word == AgentRole:
			return program, i
		case word == "--data-dir", word == "-d":
			i++
		case !strings.HasPrefix(word, "-"):
			return program, -1
		}
	}
	return program, -1
}
