// Package advice holds the owner's next step as a value, and renders it for the host where it is read.
//
// A message never spells out a command. It takes a Command as an argument:
//
//	advice.Errorf("%s has no root key: run %s", host, advice.Sudo("suffrage standby prepare").On(host))
//
// String renders for the reader of this process, who may use Docker. Plain renders for a host with systemd, and depends
// on nothing else. Use Plain for what is decided, stored or sent, and send the value with it.
package advice

import (
	"fmt"
	"slices"
	"strings"
)

// Root is the user of a command that needs sudo.
const Root = "root"

// Command is one command that the owner can type.
type Command struct {
	// Host is where to type it: a name, or words such as "each voter".
	Host string `json:"host,omitempty"`
	// Remote is set if it may be for another host than the reader's.
	Remote bool `json:"remote,omitempty"`
	// User is who has to run it; absent if the reader can.
	User string `json:"user,omitempty"`
	// Args are the program and its arguments on a host with systemd, without quotes. You fill in a word in capitals.
	Args []string `json:"args"`
}

// Run returns a command. The format is a constant, so that a test can parse it. Each of its words becomes one
// argument, even if a value has spaces. Only a []string becomes several.
func Run(format string, values ...any) Command {
	var c Command
	for word := range strings.FieldsSeq(format) {
		n := min(strings.Count(word, "%"), len(values))
		c.Args = append(c.Args, fillWord(word, values[:n])...)
		values = values[n:]
	}
	return c
}

func fillWord(word string, values []any) []string {
	if len(values) == 0 {
		return []string{word}
	}
	if list, is := values[0].([]string); is {
		return list
	}
	return []string{fmt.Sprintf(word, values...)}
}

// Sudo is Run for a command that needs root.
func Sudo(format string, values ...any) Command { return Run(format, values...).As(Root) }

// As returns the command for a user.
func (c Command) As(user string) Command {
	c.User = user
	return c
}

// On returns the command for a host. It reads "on h3: COMMAND".
func (c Command) On(host string) Command {
	c.Host, c.Remote = host, true
	return c
}

// There returns the command for another host, which the sentence around it names.
func (c Command) There() Command { return c.On("") }

// With returns the command with more arguments.
func (c Command) With(args ...string) Command {
	c.Args = slices.Concat(c.Args, args)
	return c
}

// Is reports whether the command begins with these arguments.
func (c Command) Is(args ...string) bool {
	return len(c.Args) >= len(args) && slices.Equal(c.Args[:len(args)], args)
}

// String renders the command for the hosts that it names, or else for the reader of this process.
func (c Command) String() string { return c.forNamedHosts() }

// Plain renders the command for a host with systemd.
func (c Command) Plain() string { return c.For(nil) }
