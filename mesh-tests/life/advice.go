package life

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"suffrage/internal/base/text"
)

// advice is a command that Suffrage has printed for the owner.
type advice struct {
	line string
	// where is the host that the text names, or else eachVoter, aVoter, or empty for the host that printed it.
	where string
	// ifLost: it is only for a host that is gone for good. conditional: it has some other condition.
	ifLost, conditional bool
}

const eachVoter, aVoter = "each voter", "a voter"

var (
	// A command begins a line, or follows a colon, an arrow or a quote. It ends with its clause.
	commandPattern = regexp.MustCompile(`(?:^ *|: |→ |'|&& )` +
		`((?:sudo )?(?:(?:suffrage|systemctl) [a-z]|touch /)(?:"[^"]*"|[^;,'()"&.:]|[.:]\S)*)`)
	placeholder  = regexp.MustCompile(`\b(HOST|OTHER|IN|OUT|FILE|NAME|ID|N|KEY|DIR|PREFIX)\b|…`)
	wherePattern = regexp.MustCompile(`\b[Oo]n (?:(h\d)\b[^:;]*|(each|a|another) (?:surviving )?(?:voter|host that votes)):`)
	hostPattern  = regexp.MustCompile(`\bh\d\b`)
	// The open steps of the set-up lead out of no trouble.
	setupSteps     = regexp.MustCompile(`.*finish the set-up:(\n  .*)+`)
	conditionWords = regexp.MustCompile(`(?i)\b(if|or|anyway|to (take it back|cancel|choose))\b`)
)

// findAdvice returns the commands in a text that can be typed as they are.
func findAdvice(text string) (found []advice) {
	text = quotaCommands.ReplaceAllString(text, "") // they only work together
	for _, line := range unwrap(setupSteps.ReplaceAllString(text, "")) {
		line = withoutDocker(line)
		end := 0
		for _, at := range commandPattern.FindAllStringSubmatchIndex(line, -1) {
			before := line[end:at[2]]
			clause := before[strings.LastIndexAny(before, ";→")+1:]
			a := advice{line: strings.TrimSpace(line[at[2]:at[3]]), ifLost: strings.Contains(clause, "for good") || strings.Contains(clause, "is gone") || strings.Contains(clause, "is lost")}
			if on := wherePattern.FindStringSubmatch(clause); on != nil {
				a.where = map[string]string{"": on[1], "each": eachVoter, "a": aVoter, "another": aVoter}[on[2]]
				clause = strings.Replace(clause, on[0], "", 1)
			} else if named := hostPattern.FindAllString(line[:at[2]], 1); strings.Contains(clause, "there:") && named != nil {
				a.where = named[0]
			}
			a.conditional = !a.ifLost && conditionWords.MatchString(clause)
			if end = at[3]; !placeholder.MatchString(a.line) {
				found = append(found, a)
			}
		}
	}
	return found
}

// withoutDocker writes the commands for a container as those for a host. asOwner knows where they have to run.
func withoutDocker(text string) string {
	text = strings.ReplaceAll(text, "docker compose exec suffrage ", "sudo ")
	return strings.ReplaceAll(text, "suffrage container service ", "systemctl ")
}

// paragraphStarts never continue a line. A long status has no blank line before them.
var paragraphStarts = []string{"→", "warning:"}

// unwrap joins the lines that Suffrage has broken at 80 columns.
func unwrap(text string) (lines []string) {
	previous := ""
	for line := range strings.SplitSeq(text, "\n") {
		words := strings.Fields(line)
		full := len(words) > 0 && utf8.RuneCountInString(previous+" "+words[0]) > 80 || startsWithMovedCommand(previous, line)
		wholeCommand := strings.HasPrefix(strings.TrimSpace(previous), "sudo suffrage join ")
		if full && previous != "" && !wholeCommand && !slices.Contains(paragraphStarts, words[0]) && indent(line) >= indent(previous) && utf8.RuneCountInString(previous) <= 80 {
			lines[len(lines)-1] += " " + strings.TrimSpace(line)
		} else {
			lines = append(lines, line)
		}
		previous = line
	}
	return lines
}

// startsWithMovedCommand reports whether a line begins with a command that did not fit the previous one.
func startsWithMovedCommand(previous, line string) bool {
	return commandPattern.MatchString(withoutDocker(line)) && strings.HasPrefix(text.Fold(80, previous+" "+strings.TrimSpace(line)), previous+"\n")
}

func indent(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }

var finalWarning = regexp.MustCompile(`(?m)^ *warning: .*(\n    .*)*\z`)

// findFinalWarning returns the warning that a text ends with, including its wrapped lines, or "".
func findFinalWarning(text string) string { return finalWarning.FindString(strings.TrimSpace(text)) }

var confirmation = regexp.MustCompile(`no terminal: add (--yes|--confirm "[^"]+")`)

// findConfirmation returns the flag that stands in for the owner's answer at a prompt, if a command asks for one.
func findConfirmation(text string) string {
	if found := confirmation.FindStringSubmatch(strings.Join(strings.Fields(text), " ")); found != nil {
		return " " + found[1]
	}
	return ""
}

// findRest returns the command that finishes what a failed command has left open, or "".
func findRest(text string) string {
	if _, rest, found := strings.Cut(text, "→ To finish"); found {
		if advised := findAdvice(rest); len(advised) > 0 {
			return advised[0].line
		}
	}
	return ""
}

var quotaCommands = regexp.MustCompile(`(?m)^    .* mkdir .*\n    echo 'etcd-arg.*\n.*\n    .* restart .*$`)

// findQuotaCommands returns the lines that raise the quota of one K3s server, or "".
func findQuotaCommands(text string) string { return quotaCommands.FindString(text) }

// translateQuotaCommands rewrites them for a server of the other kind, as docs/2-install/docker.md#commands says.
func translateQuotaCommands(commands string, forDocker bool) string {
	pairs := []string{
		"sudo mkdir", "docker compose exec server mkdir",
		"sudo tee", "docker compose exec -T server tee",
		"sudo systemctl restart --no-block", "docker compose exec suffrage suffrage container service restart",
	}
	if !forDocker {
		slices.Reverse(pairs)
	}
	return strings.NewReplacer(pairs...).Replace(commands)
}

// findJoinLines returns the printed lines that let a host join.
func findJoinLines(text string) []string {
	return regexp.MustCompile(`sudo suffrage join [0-9.:]+ \S+( --for-k3s)?`).FindAllString(withoutDocker(text), -1)
}
