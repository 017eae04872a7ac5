package k3sconfig

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// K3s turns its files into flags, and puts them before those of its command line. Go's package flag
// then parses all of them. A variable counts only for a flag that is not given.

// settingsReader reads K3s's settings as K3s does, and notes what K3s ignores or rejects.
type settingsReader struct {
	unit     Unit
	readFile func(path string) ([]byte, error)
	settings Settings
	// plainValues counts the first values of each key, which a file sets without "+".
	plainValues map[string]int
	Remarks
	// rejected are the reasons why K3s would not start.
	rejected []Obstacle
	// configFlag is the file that the command line names, if it names one.
	configFlag []Setting
	// strictFiles says that K3s rejects an unknown key in a file, and does not skip it.
	strictFiles bool
}

// Remarks are about settings that may not do what their author meant.
type Remarks struct {
	// Ignored says what has no effect, and IgnoredFlags has the values of such flags.
	Ignored      []Obstacle
	IgnoredFlags Settings
	// Unknown are the flags that K3s 1.36 does not have. HasFlag tells if another release has one.
	Unknown []UnknownFlag
}

// UnknownFlag is a flag that is misspelt, or that only another release of K3s has.
type UnknownFlag struct {
	// Name is the flag, and Place describes it as its author wrote it: "--disabled in k3s.service".
	Name, Place string
	// Fatal says that a K3s without this flag does not start. Otherwise it skips the flag.
	Fatal bool
}

// newSettingsReader returns an empty reader for a unit's settings.
func newSettingsReader(u Unit) *settingsReader {
	return &settingsReader{
		unit: u, readFile: readSmallFile, settings: Settings{}, plainValues: map[string]int{}, Remarks: Remarks{IgnoredFlags: Settings{}},
	}
}

// Settings returns the settings that K3s would start with, without the drop-ins named. The command line
// overrides config.yaml and its drop-ins, and these override the variables. The drop-ins are in ConfigDir(dir).
func (u Unit) Settings(dir string, without ...string) (Settings, error) {
	r, err := u.readAllSources(dir, without...)
	if err != nil {
		return nil, err
	}
	return r.settings, nil
}

// AgentFile is the name of the file, in Suffrage's data directory, that has the result of AgentSettings.
const AgentFile = "k3s-agent.yaml"

// ConfigDir returns the directory of K3s's drop-ins. It is usual, unless --config or its variable names another file.
func (u Unit) ConfigDir(usual string) (string, error) {
	e, err := u.readEnvironment()
	return u.chooseConfigDir(e, usual), err
}

func (u Unit) chooseConfigDir(e environment, usual string) string {
	flags := Settings{}
	flags.Add(e.expandWords(u.Program))
	file := e[configVariable].Value
	// Each start of K3s's agent makes AgentFile anew from the owner's files, so its present content does not count.
	if file == "" || filepath.Base(file) == AgentFile {
		file = flags.Last("config").Value
	}
	if file == "" {
		return usual
	}
	return file + ".d"
}

// Remarks returns what K3s would ignore of the settings that it gets here.
func (u Unit) Remarks(dir string) (Remarks, error) {
	r, err := u.readAllSources(dir)
	if err != nil {
		return Remarks{}, err
	}
	return r.Remarks, nil
}

// readAllSources reads K3s's files, command line and variables. The result has the settings, and what K3s would
// ignore or reject.
func (u Unit) readAllSources(dir string, without ...string) (*settingsReader, error) {
	if slices.Contains(without, carriedFile) {
		u = u.withoutCarriedVariables()
	}
	r := newSettingsReader(u)
	e, err := u.readEnvironment()
	if err != nil {
		return nil, err
	}
	if err := r.addFolder(u.underRoot(u.chooseConfigDir(e, dir)), without...); err != nil {
		return nil, err
	}
	r.addCommandLine(e.expandWords(u.Program))
	r.checkFlags()
	r.addVariables(e)
	r.addSharedVariables(e)
	r.rejected = append(r.rejected, u.Conflicts(r.settings)...)
	r.chooseConfig(e[configVariable], strings.TrimSuffix(dir, ".d"))
	return r, nil
}

// noteIgnored notes a setting that has no effect on K3s, with advice for the owner.
func (r *settingsReader) noteIgnored(what, help string) {
	r.Ignored = append(r.Ignored, Obstacle{"K3s ignores " + what, help})
}

// noteRejected notes why K3s would not start. at is the setting that the owner has to change.
func (r *settingsReader) noteRejected(at Setting, why, help string) {
	r.rejected = append(r.rejected, Obstacle{r.unit.Name + " would not start: " + why, help + adviseReload(at)})
}

// checkFlags notes the flags that are unknown, and the values that K3s rejects.
func (r *settingsReader) checkFlags() {
	for _, flag := range slices.Sorted(maps.Keys(r.settings)) {
		switch last := r.settings.Last(flag); {
		case len(r.settings[flag]) == 0:
		case flag == agentOnlyFlag && last.From != CommandLine: // both roles read the same files
		case IsKnownFlag(flag) && flag != agentOnlyFlag:
			for _, v := range r.settings[flag] { // K3s also parses a value that a later one overrides
				r.checkValue(flag, v)
			}
		case reportableFlag.MatchString(flag):
			r.Unknown = append(r.Unknown, UnknownFlag{flag, r.unit.describeSetting(flag, last), last.From == CommandLine || r.strictFiles})
		case last.From == CommandLine: // the name may contain a secret, such as "--token abc" as one word
			r.noteRejected(last, "a flag has an invalid name", "give each flag and each value as a word of its own")
		case r.strictFiles:
			r.noteRejected(last, "a key in "+last.From+" has an invalid name", "correct that key")
		default:
			r.noteIgnored("a key with an invalid name in "+last.From, "write each setting as 'name: value'")
		}
	}
}

// checkValue notes that K3s would not start if a value does not fit its flag's type.
func (r *settingsReader) checkValue(flag string, v Setting) {
	if err := flagTypeOf(flag).checkValue(v.Value); err != nil {
		r.noteRejected(v, fmt.Sprintf("%s is %.40q: %v", r.unit.describeSetting(cmp.Or(v.Variable, flag), v), v.Value, err), "correct that value")
	}
}

// addVariables gives a flag its variable's value, unless the flag is given.
func (r *settingsReader) addVariables(e environment) {
	for _, flag := range slices.Sorted(maps.Keys(flagVariables)) {
		v, set := e[flagVariables[flag]]
		if !set || v.Value == "" && flagTypeOf(flag) == numberFlag {
			continue
		}
		if v.Value == "" && flagTypeOf(flag) == switchFlag {
			v.Value = "false"
		}
		if r.checkValue(flag, v); len(r.settings[flag]) == 0 {
			r.settings[flag] = []Setting{v}
		}
	}
	// People guess that every flag has a variable, such as K3S_NODE_IP.
	for _, name := range slices.Sorted(maps.Keys(e)) {
		suffix, forK3s := strings.CutPrefix(name, "K3S_")
		flag := strings.ReplaceAll(strings.ToLower(suffix), "_", "-")
		expanded := slices.ContainsFunc(r.unit.Program, func(word string) bool { return strings.Contains(word, name) })
		if forK3s && IsKnownFlag(flag) && flagVariables[flag] != name && len(r.settings[flag]) == 0 && !expanded {
			r.noteIgnored(name+" in "+e[name].From+", because it has no such variable", "set "+flag+" in K3s's config.yaml")
		}
	}
}

// chooseConfig leaves only the value of config that chooses K3s's file. usual is the file that K3s
// reads without one.
func (r *settingsReader) chooseConfig(variable Setting, usual string) {
	given := r.settings["config"]
	r.settings["config"] = r.configFlag
	if variable.Value != "" {
		r.settings["config"] = []Setting{variable}
	}
	chosen := cmp.Or(r.settings.Last("config").Value, usual)
	if r.settings["config"] == nil {
		delete(r.settings, "config")
	}
	for _, v := range given {
		if filepath.Clean(v.Value) != filepath.Clean(chosen) {
			r.noteIgnored(r.unit.describeSetting("config", v)+", and reads "+chosen, "name the file once, with --config or "+configVariable)
		}
	}
}
