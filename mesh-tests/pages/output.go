package pages

import (
	"regexp"
	"strings"
	"testing"
)

const (
	number = `\d[\d.:]*`
	unit   = ` ?(?:seconds|minutes|[µm]?s|min|h|[KMG]?i?B|%)`
	figure = number + `(?:` + unit + `)?`
)

// varying lists what differs between two runs of a command: how a page has it, and what may take
// its place. The first match counts. A lone digit is in none of them, so "can lose 1" must be exact.
var varying = []struct{ shown, said string }{
	{`\b(?:[hl]\d|zone-[a-c])\b`, `(?:[chl]\d|zone-[a-c])`},    // elections choose hosts
	{`\b\w+@[\w.-]*\w`, `\S+`},                                 // who typed it
	{`\d{4}-\d\d-\d\d(?:T[\d:]+Z)?`, `\d{4}-[\dT:Z-]+`},        // a date
	{`\b(?:\d{8}[Tt][\w.-]*\w|[A-Z0-9-]{16,}|\w{24,})`, `\S+`}, // an ID, a code or a key
	{`\b[0-9a-f]{8,}\b`, `[0-9a-f]+`},                          // a hash
	{`\b(?:over )?` + number + unit + `\b(?: ` + number + unit + `\b)*`, `(?:over )?` + figure + `(?: ` + figure + `)*?`},
	{`\b\d[\d.:]*\d\b`, number},
}

// clauseEnd is where a command may print more than a page shows.
var clauseEnd = regexp.MustCompile(`[,;]?\n|[,;] `)

// age is how long a decision has stood. A command prints it only once a controller has decided the same.
var age = regexp.MustCompile(` \(for [^)]*\)|, for \d[\w .]*(])`)

// slowServer follows the time of a write. Whether a command prints it depends on who leads, and on the machine's load.
var slowServer = regexp.MustCompile(`\s+\([^()]*'s\s+clients\)|,\s+and\s+[\d.]+\s+m?s\s+through\s+\w+`)

// writeTime is the form that the sentence about a write has only with a slow server.
var writeTime = regexp.MustCompile(`Most\s+writes\s+take[^,]*,\s+but\s+those\s+through\s+\w+\s+take\s+[\d.]+\s+m?s\.`)

// Lacks returns the first clause of a page's example that a command did not print, or "". The
// clauses must come in the page's order. Figures, times, IDs, host names and line breaks may differ,
// and the command may print more, such as the warnings of a busy machine.
func Lacks(said, shown string) string {
	var kinds []string
	for _, v := range varying {
		kinds = append(kinds, "("+v.shown+")")
	}
	varies := regexp.MustCompile(strings.Join(kinds, "|"))
	said, shown = slowServer.ReplaceAllString(said, ""), slowServer.ReplaceAllString(shown, "")
	said, shown = writeTime.ReplaceAllString(said, "A write takes 1 ms."), writeTime.ReplaceAllString(shown, "A write takes 1 ms.")
	said, shown = age.ReplaceAllString(strings.Join(strings.Fields(said), " "), "$1"), age.ReplaceAllString(shown, "$1")
	for _, clause := range clauseEnd.Split(shown, -1) {
		clause = strings.Join(strings.Fields(clause), " ")
		pattern, from := "", 0
		for _, m := range varies.FindAllStringSubmatchIndex(clause, -1) {
			kind := 0
			for m[2+2*kind] < 0 {
				kind++
			}
			pattern += regexp.QuoteMeta(clause[from:m[0]]) + varying[kind].said
			from = m[1]
		}
		at := regexp.MustCompile(pattern + regexp.QuoteMeta(clause[from:])).FindStringIndex(said)
		if at == nil {
			return clause
		}
		said = said[at[1]:]
	}
	return ""
}

// Output returns what a page shows as the output of a command: the text block that follows the
// command's block, if the command is the last one there.
func Output(page string, c Command) string {
	all := Blocks(page)
	for i, b := range all[:len(all)-1] {
		commands := b.Commands()
		if next := all[i+1]; b.Line == c.Line && commands[len(commands)-1] == c.Text && next.Language == "text" && next.Screen == "" {
			return next.Text
		}
	}
	return ""
}

// Compare fails the test unless a command printed what a page shows as its output.
func Compare(t testing.TB, page, command, printed string) {
	t.Helper()
	for _, c := range Commands(t, page) {
		if shown := Output(Read(t, page), c); c.Text == command && shown != "" {
			if clause := Lacks(printed, shown); clause != "" {
				t.Errorf("%s:%d: %s does not print %q, but:\n%s", page, c.Line, command, clause, printed)
			}
			return
		}
	}
	t.Errorf("%s shows no output of %s, which printed:\n%s", page, command, printed)
}
