package k3sconfig

import (
	"maps"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Add adds what a unit's command line says, which K3s reads after all files.
func (s Settings) Add(args []string) {
	r := newSettingsReader(Unit{})
	r.settings = s
	r.addCommandLine(args)
	r.chooseConfig(Setting{}, "")
}

// splitCommand returns the words before K3s's role and after it, without the program and what runs
// that. A line that begins with a flag is all flags.
func splitCommand(command []string) (global, args []string) {
	// A Compose file names no program, and a later word may look like one.
	if len(command) > 0 && (command[0] == ServerRole || command[0] == AgentRole) {
		return nil, command[1:]
	}
	if program, role := findRole(command); role >= 0 {
		return command[program+1 : role], command[role+1:]
	}
	if len(command) > 0 && isFlag(command[0]) && !slices.Contains(command, ServerRole) {
		return nil, command
	}
	if role := slices.IndexFunc(command, func(word string) bool { return word == ServerRole || word == AgentRole }); role >= 0 {
		return nil, command[role+1:] // the program has another name
	}
	for i := range command { // a script may add the role, and pass its flags on
		if beginsWithK3sFlag(command[i:]) {
			return nil, command[i:]
		}
	}
	return nil, nil
}

// beginsWithK3sFlag reports whether the first word is a flag for K3s, and not for a wrapper such as sh -c. Wrappers
// use the same letters as K3s, so a short flag counts only with a value that fits.
func beginsWithK3sFlag(words []string) bool {
	if !isFlag(words[0]) {
		return false
	}
	switch flag, v, _ := parseFlag(words); {
	case v.Alias == "":
		return strings.HasPrefix(words[0], "--") || len(flag) > 1 && IsKnownFlag(flag)
	case flag == "config":
		return strings.HasSuffix(v.Value, ".yaml") || strings.HasSuffix(v.Value, ".yml")
	case flag == "server":
		return words[0] == "-s=" || strings.HasPrefix(v.Value, "https://")
	case flag == "node-ip":
		first, _, _ := strings.Cut(v.Value, ",")
		_, err := netip.ParseAddr(first)
		return err == nil
	default:
		return flag == "data-dir" && path.IsAbs(v.Value)
	}
}

// isFlag reports whether a word of a command line is a flag. "-" and "--" are none.
func isFlag(word string) bool { return len(word) > 1 && word[0] == '-' && word != "--" }

// addCommandLine adds the flags after K3s's role to the settings, and notes what K3s would ignore or reject.
func (r *settingsReader) addCommandLine(command []string) {
	global, args := splitCommand(command)
	r.configFlag = findConfigFlag(slices.Concat(global, args))
	// K3s looks up the valid keys by its first word (stripInvalidFlags in pkg/configfilearg).
	r.strictFiles = len(global) > 0
	last := ""
	for len(args) > 0 && isFlag(args[0]) {
		flag, v, words := parseFlag(args)
		if words > len(args) {
			r.noteRejected(v, r.unit.describeSetting(flag, v)+" has no value", "add the value")
			return
		}
		r.settings[flag], args, last = append(r.settings[flag], v), args[words:], flag
	}
	r.noteIgnoredRest(last, args)
	for ; len(global) > 0; global = global[1:] { // the role's own flags reset these
		if flag, v, _ := parseFlag(global); isFlag(global[0]) && flag == "data-dir" && len(r.settings[flag]) == 0 {
			r.noteIgnored(r.unit.describeSetting(flag, v)+", because it comes before the word server", "remove it: K3s does not keep its data there")
		}
	}
}

// parseFlag reads the flag at the start of args, and says how many words it needs. Every flag but a
// switch takes the next word, even one that looks like a flag.
func parseFlag(args []string) (flag string, v Setting, words int) {
	name, value, given := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(args[0], "-"), "-"), "=")
	flag, v.Alias = resolveAlias(name)
	v.From, words = CommandLine, 1
	switch {
	case given:
	case flagTypeOf(flag) == switchFlag, !IsKnownFlag(flag) && (len(args) == 1 || isFlag(args[1])): // an unknown one looks like a switch
		value = "true"
	case len(args) == 1:
		words = 2
	default:
		value, words = args[1], 2
	}
	if v.Value = value; flagTypeOf(flag) == listFlag {
		v.Value = strings.TrimSpace(value)
	}
	return flag, v, words
}

// noteIgnoredRest notes the first word that is no flag. K3s ignores it, and all that follows it. last is
// the flag before it. The note does not quote the word, which may be a secret.
func (r *settingsReader) noteIgnoredRest(last string, rest []string) {
	if len(rest) == 0 {
		return
	}
	what, help := "a stray word on the command line of "+r.unit.Name, "remove that word"
	if _, err := strconv.ParseBool(rest[0]); err == nil && flagTypeOf(last) == switchFlag {
		what, help = "the word "+rest[0]+" after --"+last+" in "+r.unit.Name, "write --"+last+"="+rest[0]
	} else if IsKnownFlag(last) {
		what = "a stray word after --" + last + " in " + r.unit.Name
	}
	for len(rest) > 0 {
		flag, v, words := parseFlag(rest)
		if !isFlag(rest[0]) || !IsKnownFlag(flag) {
			words = 1
		} else if flag != "config" {
			r.IgnoredFlags[flag] = append(r.IgnoredFlags[flag], v)
		}
		rest = rest[min(words, len(rest)):]
	}
	if flags := slices.Sorted(maps.Keys(r.IgnoredFlags)); len(flags) > 0 {
		what += ", and every flag after it: --" + strings.Join(flags, ", --")
		help += ". Those flags then count, so first remove the ones that the cluster must not get"
	}
	r.noteIgnored(what, help)
}

// findConfigFlag returns the file that a command line names. K3s looks for it before it parses any flag.
// So the first one counts, wherever it is, and only these two spellings do.
func findConfigFlag(args []string) []Setting {
	for i, word := range args {
		name, value, given := strings.Cut(word, "=")
		if name != "--config" && name != "-c" {
			continue
		}
		if !given && i+1 < len(args) {
			value = args[i+1]
		}
		_, alias := resolveAlias(strings.TrimLeft(name, "-"))
		return []Setting{{Value: value, From: CommandLine, Alias: alias}}
	}
	return nil
}
