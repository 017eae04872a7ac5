package member

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"

	"go.uber.org/zap/zapcore"
)

// logCore passes what etcd logs through zap on to slog, and keeps the reason
// why etcd's server stopped: etcd writes it to its log and nowhere else
// (server/etcdserver/server.go: "server error").
type logCore struct {
	log    *slog.Logger
	fields []zapcore.Field
	stop   *stopReason
	peers  *peerErrors
}

// ownKeys are in a line already. etcd's fields of the same names get a prefix.
var ownKeys = []string{slog.TimeKey, slog.LevelKey, slog.MessageKey, "host", "next"}

// stopReason keeps the first error that it is given.
type stopReason struct{ first atomic.Pointer[error] }

func (s *stopReason) set(err error) { s.first.CompareAndSwap(nil, &err) }

func (s *stopReason) get() error {
	if err := s.first.Load(); err != nil {
		return *err
	}
	return nil
}

func (c *logCore) Enabled(l zapcore.Level) bool { return l >= zapcore.WarnLevel }

func (c *logCore) With(f []zapcore.Field) zapcore.Core {
	d := *c
	d.fields = append(append([]zapcore.Field(nil), c.fields...), f...)
	return &d
}

func (c *logCore) Check(e zapcore.Entry, ce *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(e.Level) {
		return ce.AddCore(e, c)
	}
	return ce
}

func (c *logCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	if e.Message == "server error" {
		for _, f := range fields {
			if err, ok := f.Interface.(error); ok {
				c.stop.set(err)
			}
		}
	}
	enc := zapcore.NewMapObjectEncoder()
	for _, f := range append(c.fields, fields...) {
		f.AddTo(enc)
	}
	if e.Message == unhealthyPeer {
		c.peers.note(fmt.Sprint(enc.Fields["remote-peer-id"]), fmt.Sprint(enc.Fields["error"]))
	}
	attrs := make([]slog.Attr, 0, len(enc.Fields))
	for _, key := range slices.Sorted(maps.Keys(enc.Fields)) {
		value := enc.Fields[key]
		if slices.Contains(ownKeys, key) {
			key = "etcd_" + key
		}
		attrs = append(attrs, slog.Any(key, value))
	}
	level := slog.LevelWarn
	if e.Level >= zapcore.PanicLevel { // zap ends the process after this
		attrs = append(attrs, slog.String("next", cmp.Or(afterEnd(fmt.Sprint(e.Message, enc.Fields)),
			"start it again; if it ends with the same words"+replace)))
	}
	if e.Level >= zapcore.ErrorLevel {
		level = slog.LevelError
	}
	c.log.LogAttrs(context.Background(), level, e.Message, attrs...)
	return nil
}

func (c *logCore) Sync() error { return nil }
