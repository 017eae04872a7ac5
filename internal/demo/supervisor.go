package demo

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"suffrage/internal/host/supervisor"
)

// stopGrace is how long a process gets between SIGTERM and SIGKILL. An etcd
// leader tries to hand over for longer than this when its peers stop too; the
// demo's data is not worth the wait.
const stopGrace = 3 * time.Second

// Process says what to start.
type Process struct {
	Name string // what people call it: "h3 member"
	Args []string
	Log  string   // the file that takes its output, appended to
	Env  []string // beside the demo's own
	// Files become descriptors 3, 4, … of the process.
	Files []*os.File
}

// Supervisor has all processes of one demo. It gives each a log file, reports those that die, and leaves none
// behind. Package supervisor starts and stops them.
type Supervisor struct {
	died chan *Child

	mu       sync.Mutex
	children []*Child
	closed   bool
}

// NewSupervisor returns one without processes.
func NewSupervisor() *Supervisor { return &Supervisor{died: make(chan *Child, 64)} }

// Run waits until ctx ends. Then it stops every process, and waits for each.
func (s *Supervisor) Run(ctx context.Context) error {
	<-ctx.Done()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	var stopped sync.WaitGroup
	for _, c := range s.children {
		stopped.Go(c.Stop)
	}
	stopped.Wait()
	return nil
}

// Start starts a process and returns at once.
func (s *Supervisor) Start(ctx context.Context, p Process) (*Child, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || ctx.Err() != nil {
		return nil, cmp.Or(ctx.Err(), supervisor.ErrClosed)
	}
	log, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("demo: log of %s: %w", p.Name, err)
	}
	defer log.Close()
	cmd := exec.Command(p.Args[0], p.Args[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = p.Files
	cmd.Env = append(os.Environ(), p.Env...)
	child, err := supervisor.Spawn(cmd, supervisor.StopPolicy{Timeout: stopGrace, LeaveNothing: true})
	if err != nil {
		return nil, fmt.Errorf("demo: start %s: %w", p.Name, err)
	}
	c := &Child{p, child}
	s.children = append(s.children, c)
	go s.reportDeath(c)
	return c, nil
}

// Died gives the processes that ended without being told to.
func (s *Supervisor) Died() <-chan *Child { return s.died }

func (s *Supervisor) reportDeath(c *Child) {
	<-c.Ended()
	if c.WasStopped() {
		return
	}
	select {
	case s.died <- c:
	default: // nobody listens; the log file still has it
	}
}

// Child is a started process.
type Child struct {
	Process
	*supervisor.Child
}

// Exit says how the process ended, with a line of its log and where the rest
// is. It must not be called before the process has ended.
func (c *Child) Exit() error {
	how := "ended with exit status 0"
	if state := c.Wait(); !state.Success() {
		how = "ended: " + state.String()
	}
	return newFailure(c.Name+" "+how, lastLogLine(c.Log), "See "+c.Log)
}

const (
	tailLines = 12
	tailBytes = 8 << 10
)

// logTail is the last lines of a log file, indented, for an error message.
func logTail(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return "  (" + err.Error() + ")"
	}
	defer f.Close()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return "  (" + err.Error() + ")"
	}
	from := max(0, size-tailBytes)
	b := make([]byte, size-from)
	n, err := f.ReadAt(b, from)
	if err != nil && err != io.EOF {
		return "  (" + err.Error() + ")"
	}
	b = bytes.TrimRight(b[:n], "\n")
	if len(b) == 0 {
		return "  (empty)"
	}
	lines := strings.Split(string(b), "\n")
	if from > 0 && len(lines) > 1 {
		lines = lines[1:] // cut in the middle
	}
	lines = lines[max(0, len(lines)-tailLines):]
	return "  " + strings.Join(lines, "\n  ")
}
