package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
)

// unknownWord returns the first argument of a group of commands, which can only be a wrong command. Otherwise it returns "".
func unknownWord(c *cobra.Command) string {
	if !c.HasSubCommands() {
		return ""
	}
	return c.Flags().Arg(0)
}

// unknownCommand returns the error for a word that is no command below c. It says what the owner may have meant.
func unknownCommand(c *cobra.Command, word string) error {
	unknown := advice.Textf("unknown command %q for %q", word, c.CommandPath())

	near := commandsMeaning(c, word)
	if steps := stepsFor(word); steps != nil && (!c.HasParent() || len(near) == 0) {
		return advice.Errorf("%s\n%s", unknown, steps)
	}

	if similar := c.SuggestionsFor(word); len(near) == 0 && len(similar) > 0 { // a meaning counts before a similar spelling
		near = similar[:1]
	}
	if len(near) == 0 {
		return advice.Errorf("%s; see: %s --help", unknown, c.CommandPath())
	}
	return advice.Errorf(`%s; did you mean "%s"?`, unknown, strings.Join(near, `" or "`))
}

// stepsFor answers the words that people often type, and for which a command's name alone would not help. It returns nil
// for all others.
func stepsFor(word string) advice.Text {
	switch word {
	case "install":
		return advice.Textf("  → To start a fleet on this host: %s\n  → To add this host to a fleet, run this on one of its hosts:\n    %s",
			advice.Sudo("suffrage init"), advice.Sudo("suffrage host invite"))
	case "uninstall":
		return advice.Textf("  → To take Suffrage off this host: %s\n  → For the whole fleet, read docs/2-install/uninstall.md",
			advice.Sudo("suffrage leave"))
	case "move":
		return advice.Textf("  → To move a vote to a standby: %s\n  → To move etcd's leader to another voter: %s",
			advice.Run("suffrage swap OUT IN"), advice.Run("suffrage lead HOST"))
	case "restore": // the wrong one of the ways loses data
		return advice.Textf("  → To choose the way that fits, read docs/5-trouble/restore.md\n  → To restore a backup on a fresh host:\n    %s",
			advice.Sudo("suffrage init --from FILE --key KEY"))
	case "web", "ui", "dashboard":
		return advice.From("  → Each controller serves the web UI, by default at http://127.0.0.1:7403/\n" +
			"  → To open it from another machine, read docs/4-operate/web-ui.md")
	}
	return nil
}

// commandsMeaning returns the commands below c that have this name or stand for this word, the shortest paths first.
func commandsMeaning(c *cobra.Command, word string) (paths []string) {
	var deeper []string
	for _, sub := range c.Commands() {
		if sub.Hidden {
			continue
		}
		if sub.Name() == word || slices.Contains(sub.SuggestFor, word) {
			paths = append(paths, sub.Name())
		}
		for _, path := range commandsMeaning(sub, word) {
			deeper = append(deeper, sub.Name()+" "+path)
		}
	}
	return append(paths, deeper...)
}
