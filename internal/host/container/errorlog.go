package container

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"time"
)

// maxLine is in bytes. An errorLog copies longer lines, but does not keep them whole.
const maxLine = 16 << 10

// errorLog copies K3s's output, and keeps its last error and its last fatal error. They tell the operator
// why a server did not join.
type errorLog struct {
	input *os.File

	mu   sync.Mutex
	last [len(levels)]logLine
}

var levels = [...]string{"level=error", "level=fatal"}

type logLine struct {
	at   time.Time
	text string
}

// newErrorLog uses one pipe for all starts, because children of K3s may outlive it.
func newErrorLog(to io.Writer) (*errorLog, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	l := &errorLog{input: w}
	go func() {
		defer r.Close()
		l.copy(to, r)
	}()
	return l, nil
}

func (l *errorLog) close() { l.input.Close() }

func (l *errorLog) copy(to io.Writer, from io.Reader) {
	for lines := bufio.NewReaderSize(from, maxLine); ; {
		line, err := lines.ReadSlice('\n')
		_, _ = to.Write(line) // K3s must go on without a log
		for i, level := range levels {
			if bytes.Contains(line, []byte(level)) {
				l.mu.Lock()
				l.last[i] = logLine{time.Now(), string(bytes.TrimSpace(line))}
				l.mu.Unlock()
			}
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return
		}
	}
}

// since returns the kept lines that are not older than a time.
func (l *errorLog) since(t time.Time) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []string
	for _, line := range l.last {
		if line.text != "" && !line.at.Before(t) {
			out = append(out, line.text)
		}
	}
	return strings.Join(out, "\n")
}
