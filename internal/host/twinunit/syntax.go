package twinunit

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Directive is one assignment in a unit's files.
type Directive struct{ section, key, value string }

// Parse returns the directives that hold after the files of one unit, which are in systemd's order.
func Parse(texts ...string) []Directive {
	var all []Directive
	for _, text := range texts {
		all = append(all, parseDirectives(text)...)
	}
	return applyResets(all)
}

// parseDirectives reads one file of a unit by the rules of systemd.syntax(7). A comment does not end a continued line.
func parseDirectives(text string) (all []Directive) {
	var section, begun string
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff") + "\n\n") {
		line = strings.TrimRight(line, "\r\n")
		if trimmed := strings.TrimSpace(line); strings.HasPrefix(trimmed, "#") || strings.HasPrefix(trimmed, ";") {
			continue
		}
		if backslashes := len(line) - len(strings.TrimRight(line, `\`)); backslashes%2 == 1 {
			begun += line[:len(line)-1] + " "
			continue
		}

		line, begun = strings.TrimSpace(begun+line), ""
		key, value, isAssignment := strings.Cut(line, "=")
		switch {
		case strings.HasPrefix(line, "["):
			section = strings.Trim(line, "[]")
		case isAssignment:
			all = append(all, Directive{section, strings.TrimSpace(key), strings.TrimSpace(value)})
		}
	}
	return all
}

// applyResets removes the commands and variables that a later empty assignment ends. Those assignments go too, so they end
// none of Suffrage's lines.
func applyResets(all []Directive) (kept []Directive) {
	for _, d := range all {
		isList := strings.HasPrefix(d.key, "Exec") || strings.HasPrefix(d.key, "Environment")
		if isList && d.value == "" {
			kept = slices.DeleteFunc(kept, func(earlier Directive) bool { return earlier.section == d.section && earlier.key == d.key })
			continue
		}
		kept = append(kept, d)
	}
	return kept
}

// formatDirectives returns the text of a unit.
func formatDirectives(all []Directive) string {
	var text strings.Builder
	section := ""
	for _, d := range all {
		if d.section != section {
			section = d.section
			fmt.Fprintf(&text, "\n[%s]\n", section)
		}
		fmt.Fprintf(&text, "%s=%s\n", d.key, d.value)
	}
	return text.String()
}

// rawWord matches a word of a value, with its quotes and backslashes.
var rawWord = regexp.MustCompile(`(?:\\.|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[^\s\\])+`)

// plainWord needs no quotes in a unit.
var plainWord = regexp.MustCompile(`^[\w./:=,@+<>\[\]${}-]+$`)

// quoteWord writes a word that systemd has reported so that systemd reads the same again.
func quoteWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`, "%", "%%").Replace(word) + `"`
}

// specifier matches what systemd replaces by a part of the unit's name, and a literal percent sign.
var specifier = regexp.MustCompile(`%[%nNpPjJ]`)

// expandName replaces the specifiers of a unit's name, so that the twin uses the same files. A command keeps %n, because
// it may ask systemd about the unit in which it runs.
func (d Directive) expandName(unit string) Directive {
	prefix := strings.TrimSuffix(unit, ".service")
	last := prefix[strings.LastIndex(prefix, "-")+1:]
	values := map[string]string{"%%": "%%", "%n": unit, "%N": prefix, "%p": prefix, "%P": strings.ReplaceAll(prefix, "-", "/"),
		"%j": last, "%J": last}
	if strings.HasPrefix(d.key, "Exec") {
		values["%n"] = "%n"
	}
	d.value = specifier.ReplaceAllStringFunc(d.value, func(s string) string { return values[s] })
	return d
}
