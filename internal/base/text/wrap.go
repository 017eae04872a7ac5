package text

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// Wrap breaks text between words, each line behind the indent. A figure stays with its unit.
// An advised command stays on one line even if it is too long, because a broken one cannot be pasted.
func Wrap(width int, s, indent string) string {
	room := width - utf8.RuneCountInString(indent)
	var lines []string
	for _, phrase := range splitPhrases(strings.Fields(s), room) {
		if last := len(lines) - 1; last >= 0 && fits(room, lines[last], phrase) {
			lines[last] += " " + phrase
		} else {
			lines = append(lines, phrase)
		}
	}
	return indent + strings.Join(lines, "\n"+indent)
}

func fits(room int, words ...string) bool {
	return utf8.RuneCountInString(strings.Join(words, " ")) <= room
}

const arrow = "→"

// splitPhrases joins the words that must stay on one line.
func splitPhrases(words []string, room int) (phrases []string) {
	for i := 0; i < len(words); {
		rest := words[i:]
		n := max(1, commandLength(rest), quotedFlagLength(rest), figureLength(rest))
		// A sentence may only mention a program. Then it is unknown where the command ends.
		advised := i == 0 || rest[0] == arrow || rest[0][0] == '\'' || strings.HasSuffix(words[i-1], ":")
		if !advised && !fits(room, rest[:n]...) {
			n = 1
		}
		phrases = append(phrases, strings.Join(rest[:n], " "))
		i += n
	}
	return phrases
}

var (
	// programs begin the commands that Suffrage advises.
	programs = []string{"sudo", "suffrage", "systemctl", "journalctl", "timedatectl", "kubectl", "etcdctl", "k3s", "docker", "tailscale", "chown", "chmod", "ss"}
	// proseWords show that the sentence goes on after a command.
	proseWords = []string{arrow, "and", "or", "is", "has", "shows", "says", "prints", "the"}
)

// commandLength counts the words of the command at the start, with its arrow. It is 0 if there is none.
// A command ends with its clause.
func commandLength(words []string) int {
	start := 0
	if len(words) > 1 && words[0] == arrow {
		start = 1
	}
	if !slices.Contains(programs, strings.TrimLeft(words[start], `('"`)) {
		return 0
	}
	for i := start + 1; i < len(words); i++ {
		if words[i][0] == '(' || slices.Contains(proseWords, words[i]) {
			return i
		}
		i += quotedLength(words[i:]) - 1
		word := words[i]
		closesQuote := strings.ContainsAny(words[start], `'"`) && word[len(word)-1] == words[start][0]
		if closesQuote || strings.ContainsAny(word[len(word)-1:], ",;.:)") {
			return i + 1
		}
	}
	return len(words)
}

// quotedFlagLength counts the words of a flag with a quoted value at the start. It is 0 if there is none.
func quotedFlagLength(words []string) int {
	if len(words) < 2 || !strings.HasPrefix(words[0], "--") || words[1][0] != '"' {
		return 0
	}
	return 1 + quotedLength(words[1:])
}

// quotedLength counts the words of the argument at the start. Only one in quotes has several.
func quotedLength(words []string) int {
	quote := words[0][:1]
	if quote != `"` && quote != "'" || strings.Count(words[0], quote) > 1 {
		return 1
	}
	return 2 + slices.IndexFunc(words[1:], func(word string) bool { return strings.Contains(word, quote) })
}

var figure = regexp.MustCompile(`^(limit )?\(?\d[\d.]* (%|([µm]?s|min|h|[KMG]iB)\b)`)

// figureLength counts the words of a figure such as "limit 250 ms" at the start. It is 0 if there is none.
func figureLength(words []string) int {
	return len(strings.Fields(figure.FindString(strings.Join(words[:min(3, len(words))], " "))))
}
