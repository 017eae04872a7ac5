// Package logging makes the logger of Suffrage's services.
package logging

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strconv"
	"strings"
	"sync"

	"suffrage/internal/base/config"
)

// Config is the section "log" of the settings.
type Config struct {
	// Level is the least that is logged: debug, info, warn or error.
	Level string `yaml:"level"`
	// Format is text or json.
	Format string `yaml:"format"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{Level: "info", Format: "text"} }

var levels = map[string]slog.Level{"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError}

// Validate returns the problems of the settings.
func (c Config) Validate() error {
	var problems config.Problems
	if _, isKnown := levels[c.Level]; !isKnown {
		problems.Add("level", strconv.Quote(c.Level), "debug, info, warn or error")
	}
	if c.Format != "text" && c.Format != "json" {
		problems.Add("format", strconv.Quote(c.Format), "text or json")
	}
	return errors.Join(problems...)
}

// New returns a logger. For the journal, each line begins with its priority, which journald takes off (sd-daemon(3)).
func New(w io.Writer, c Config, isJournal bool) *slog.Logger {
	if !isJournal {
		return slog.New(c.newHandler(w))
	}
	out := &priorityWriter{w: w}
	return slog.New(priorityHandler{c.newHandler(out), out})
}

// WarnIf returns the level of a line that tells of trouble only in some cases.
func WarnIf(isTrouble bool) slog.Level {
	if isTrouble {
		return slog.LevelWarn
	}
	return slog.LevelInfo
}

// AsJournalError gives each line of a text the journal's priority of an error.
func AsJournalError(text string) string {
	var marked strings.Builder
	for line := range strings.Lines(text) {
		marked.WriteString(errorPrefix + line)
	}
	return marked.String()
}

const errorPrefix = "<3>"

func (c Config) newHandler(w io.Writer) slog.Handler {
	o := &slog.HandlerOptions{Level: levels[c.Level]}
	if c.Format == "json" {
		return slog.NewJSONHandler(w, o)
	}
	return slog.NewTextHandler(w, o)
}

// priorityWriter puts the priority before a line. slog's handlers write each line in one call.
type priorityWriter struct {
	w io.Writer

	mu     sync.Mutex
	prefix string
}

func (p *priorityWriter) Write(line []byte) (int, error) {
	n, err := p.w.Write(append([]byte(p.prefix), line...))
	return max(0, n-len(p.prefix)), err
}

// priorityHandler tells its writer the level of each record.
type priorityHandler struct {
	slog.Handler
	out *priorityWriter
}

func (h priorityHandler) Handle(ctx context.Context, r slog.Record) error {
	h.out.mu.Lock()
	defer h.out.mu.Unlock()
	switch {
	case r.Level >= slog.LevelError:
		h.out.prefix = errorPrefix
	case r.Level >= slog.LevelWarn:
		h.out.prefix = "<4>"
	case r.Level >= slog.LevelInfo:
		h.out.prefix = "<6>"
	default:
		h.out.prefix = "<7>"
	}
	return h.Handler.Handle(ctx, r)
}

func (h priorityHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return priorityHandler{h.Handler.WithAttrs(attrs), h.out}
}

func (h priorityHandler) WithGroup(name string) slog.Handler {
	return priorityHandler{h.Handler.WithGroup(name), h.out}
}
