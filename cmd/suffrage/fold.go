package main

import (
	"io"
	"strings"

	"github.com/spf13/cobra"

	"suffrage/internal/base/text"
	"suffrage/internal/show/view"
)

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
