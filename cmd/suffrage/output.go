package main

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/coreos/go-systemd/v22/journal"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/logging"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/show/view"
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

// newLog returns the logger of a service. It takes the defaults if the settings cannot be read, which the service reports.
func newLog(c *cobra.Command) *slog.Logger {
	chosen := logging.DefaultConfig()
	if s, err := settings.Read(configPath(c)); err == nil {
		chosen = s.Log
	}
	return logging.New(c.ErrOrStderr(), chosen, writesToJournal())
}

func writesToJournal() bool {
	isJournal, _ := journal.StderrIsJournalStream() // false after an error
	return isJournal
}

// printError prints why a command has failed. In the journal that is an error, so that journalctl -p finds why a service has
// ended. A fence that keeps a standby's etcd from starting is no trouble.
func printError(w io.Writer, program string, err error) {
	message := fmt.Sprintf("%s: %v\n", program, err)
	if writesToJournal() && exitCode(err) != exitFenced {
		message = logging.AsJournalError(message)
	}
	fmt.Fprint(w, message)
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

// safeWriter is what commands print to. What others wrote stays text: it cannot act on a terminal.
//
// It remembers that a write failed. Most commands print line by line and do not look: with a full
// disk their answer would be lost, and the exit code 0.
type safeWriter struct {
	io.Writer
	mu   sync.Mutex // the log and a command write at once
	rest []byte     // the beginning of a character
	err  error
	note string // about commands for other hosts; it goes after all other text
}

func (c *safeWriter) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	whole, rest := text.Whole(append(c.rest, p...))
	c.rest = append([]byte(nil), rest...)
	said := text.Lines(string(whole))
	c.note = cmp.Or(c.note, advice.OtherHostNote(said))
	_, err := io.WriteString(c.Writer, said)
	if err != nil && c.err == nil {
		c.err = fmt.Errorf("the answer could not be written: %w", err)
	}
	return len(p), err
}

// syncAnswer returns the error of an earlier write to standard output. If that is a file, it returns when the file is on
// the disk. It cannot reach a file behind a pipe.
func syncAnswer(c *cobra.Command) error {
	answer, isSafe := c.OutOrStdout().(*safeWriter)
	if !isSafe {
		return nil
	}
	if answer.err != nil {
		return answer.err
	}

	file, isFile := answer.Writer.(syncableFile)
	if !isFile {
		return nil
	}
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return err
	}

	// The shell has just made the file. ext4, xfs and btrfs store the name of a new file with its content.
	if err := file.Sync(); err != nil {
		return fmt.Errorf("the answer could not be written: %w", err)
	}
	return nil
}

// syncableFile is what syncAnswer needs of an os.File.
type syncableFile interface {
	Stat() (os.FileInfo, error)
	Sync() error
}

// printNote ends the output of a command that has printed a command for another host.
func printNote(answer, errs *safeWriter) {
	errs.mu.Lock()
	defer errs.mu.Unlock()
	if note := cmp.Or(answer.note, errs.note); note != "" {
		fmt.Fprintln(errs.Writer, note)
	}
}

// terminalOf gives the writer for a line that is written over, and whether it is a terminal.
func terminalOf(w io.Writer) (_ io.Writer, terminal bool) {
	if c, is := w.(*safeWriter); is {
		w = c.Writer
	}
	f, ok := w.(*os.File)
	return w, ok && term.IsTerminal(int(f.Fd()))
}

// withFoldedNotes breaks the long lines of a command's preview, progress and error. Commands in them stay whole.
func withFoldedNotes(run runFunc) runFunc {
	return func(c *cobra.Command, args []string) error {
		c.SetErr(foldingWriter{c.ErrOrStderr()})
		defer c.SetErr(nil)
		err := run(c, args)
		if err == nil {
			return nil
		}
		prefix := c.Root().DisplayName() + ": " // runAs prints it before the error
		folded, ok := strings.CutPrefix(text.Fold(view.Width, prefix+err.Error()), prefix)
		if !ok || folded == err.Error() {
			return err
		}
		return foldedError{err, folded}
	}
}

// foldingWriter breaks long lines. Each write has to begin a line.
type foldingWriter struct{ to io.Writer }

func (w foldingWriter) Write(p []byte) (int, error) {
	_, err := io.WriteString(w.to, text.Fold(view.Width, string(p)))
	return len(p), err
}

// foldedError is an error with more line breaks. It keeps the exit code of its cause.
type foldedError struct {
	cause  error
	folded string
}

func (e foldedError) Error() string { return e.folded }
func (e foldedError) Unwrap() error { return e.cause }
