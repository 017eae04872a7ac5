package main

import (
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"suffrage/internal/view"
)

// wantsJSON reports whether the command was asked for -o json.
func wantsJSON(c *cobra.Command) bool {
	o, _ := c.Flags().GetString("output")
	return o == "json"
}

// oneForm are the commands that refuse another form than text.
var oneForm = []string{"man", "top"}

// completeForms completes --output with the forms that a command has.
func completeForms(c *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	forms := []string{"text"}
	if !slices.Contains(oneForm, c.Name()) {
		forms = append(append(forms, "json"), strings.Fields(c.Annotations[moreForms])...)
	}
	return forms, cobra.ShellCompDirectiveNoFileComp
}

// newLog logs to stderr in text; daemons hand it to the journal.
func newLog(c *cobra.Command) *slog.Logger {
	return slog.New(slog.NewTextHandler(c.ErrOrStderr(), nil))
}

// printResult prints v as JSON with -o json, and calls asText otherwise.
func printResult(c *cobra.Command, v any, asText func(io.Writer)) error {
	if wantsJSON(c) {
		return view.WriteJSON(c.OutOrStdout(), v)
	}
	asText(c.OutOrStdout())
	return nil
}

// printResultf is printResult for a short text.
func printResultf(c *cobra.Command, v any, format string, args ...any) error {
	return printResult(c, v, func(w io.Writer) { fmt.Fprintf(w, format, args...) })
}
