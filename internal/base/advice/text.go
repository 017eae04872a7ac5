package advice

import (
	"fmt"
	"strconv"
	"strings"
)

// Text is a sentence whose commands are still values.
type Text []Part

// Part is a piece of a next step. It has either words or a command.
type Part struct {
	// Words are shown as they are.
	Words string `json:"words,omitempty"`
	// Command is something to type.
	Command *Command `json:"command,omitempty"`
	// Optional marks the parts of a clause without which the sentence is still complete.
	Optional bool `json:"optional,omitempty"`
	// Risk marks the parts of a drastic step: "loses-host", "loses-data" or "empties-datastore". Later versions may add values.
	Risk Risk `json:"risk,omitempty"`
}

// Step is what a function can take as a next step. A string is words without a command.
type Step interface{ string | Command | Text }

// From returns a next step as a Text.
func From[S Step](step S) Text { return formatValue("%s", step) }

// Textf is like fmt.Sprintf, but keeps the commands of a Command, a Text or an error. All other values become words.
func Textf(format string, values ...any) Text {
	var t Text
	for next := 0; ; {
		words, verb, rest := cutVerb(format)
		t, format = append(t, fromWords(words)...), rest
		if before, numbered, has := strings.Cut(verb, "["); has {
			number, after, _ := strings.Cut(numbered, "]")
			n, _ := strconv.Atoi(number)
			verb, next = before+after, n-1
		}
		switch {
		case verb == "":
			return t
		case verb == "%%":
			t = append(t, Part{Words: "%"})
		case next < 0 || next >= len(values):
			t = append(t, Part{Words: verb + "(MISSING)"})
		default:
			t = append(t, formatValue(verb, values[next])...)
			next++
		}
	}
}

// cutVerb cuts a format around its first verb, such as "%.80s".
func cutVerb(format string) (before, verb, after string) {
	before, rest, _ := strings.Cut(format, "%")
	letter := strings.TrimLeft(rest, "+-# .[]0123456789")
	if letter == "" {
		return format, "", ""
	}
	after = letter[1:]
	return before, format[len(before) : len(format)-len(after)], after
}

func formatValue(verb string, value any) Text {
	switch v := value.(type) {
	case Command:
		return Text{{Command: &v}}
	case Text:
		return v
	case error:
		if verb == "%w" || verb == "%v" || verb == "%s" {
			return Of(v)
		}
	}
	return fromWords(fmt.Sprintf(verb, value))
}

func fromWords(words string) Text {
	if words == "" {
		return nil
	}
	return Text{{Words: words}}
}

// Optionalf is Textf for a clause that is left out for a reader who cannot use its command.
func Optionalf(format string, values ...any) Text {
	t := Textf(format, values...)
	for i := range t {
		t[i].Optional = true
	}
	return t
}

// String renders the text for the reader of this process.
func (t Text) String() string { return t.render(Command.String) }

// Plain renders the text for a host with systemd.
func (t Text) Plain() string { return t.render(Command.Plain) }

func (t Text) render(command func(Command) string) string {
	var b strings.Builder
	for _, p := range t {
		b.WriteString(p.Words)
		if p.Command != nil {
			b.WriteString(command(*p.Command))
		}
	}
	return b.String()
}

// Or returns t if it says the same as the plain text that came with it, and otherwise that text as words. Older
// versions store and send only the plain text.
func (t Text) Or(plain string) Text {
	if t.Plain() == plain {
		return t
	}
	return fromWords(plain)
}

// Commands returns the commands in their order.
func (t Text) Commands() (commands []Command) {
	for _, p := range t {
		if p.Command != nil {
			commands = append(commands, *p.Command)
		}
	}
	return commands
}

// Has reports whether one of the commands begins with these arguments.
func (t Text) Has(args ...string) bool {
	for _, c := range t.Commands() {
		if c.Is(args...) {
			return true
		}
	}
	return false
}

// OmitIfWords returns nil for a text without a command or a risk. Its plain form says all, so it need not be stored or sent.
func (t Text) OmitIfWords() Text {
	if !t.Has() && t.Risk() == "" {
		return nil
	}
	return t
}

// MapCommands returns a copy in which change has replaced each command.
func (t Text) MapCommands(change func(Command) Command) (changed Text) {
	for _, p := range t {
		if p.Command != nil {
			p.Command = new(change(*p.Command))
		}
		changed = append(changed, p)
	}
	return changed
}

// On returns the text with a host for each command that has none. Use it for a text that leaves that host.
func (t Text) On(host string) Text {
	return t.MapCommands(func(c Command) Command {
		if c.Remote {
			return c
		}
		return c.On(host)
	})
}

// MapOptional returns a copy in which change has replaced each optional clause.
func (t Text) MapOptional(change func(clause Text) Text) (changed Text) {
	for len(t) > 0 {
		n := 1
		for n < len(t) && t[n].Optional == t[0].Optional {
			n++
		}
		clause := t[:n:n]
		if t[0].Optional {
			clause = change(clause)
		}
		changed, t = append(changed, clause...), t[n:]
	}
	return changed
}
