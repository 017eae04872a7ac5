package life

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// A fleet with a real K3s takes minutes to build. So a life that cannot go on may wait for a person.

// abandonedStep is the panic that ends a step, and not its life.
type abandonedStep struct{}

// holdHosts writes a script for each host that runs commands there. It then waits for an answer in a file.
func (l *life) holdHosts() {
	l.saveJournals()
	for _, h := range l.hosts {
		args := h.Shell(`"$*"`).Args
		script := fmt.Sprintf("#!/bin/sh\ncd / && exec %s\n", strings.Join(args, " "))
		l.must(os.WriteFile(filepath.Join(l.lab.Dir, "on-"+h.Name()), []byte(script), 0o755))
	}

	file := filepath.Join(l.lab.Dir, "answer")
	l.note("HELD: %s/on-h1 COMMAND runs a command on h1. To go on, write continue, next or stop into %s", l.lab.Dir, file)
	answer := ""
	for answer == "" {
		time.Sleep(time.Second)
		text, _ := os.ReadFile(file) // it is missing until the person answers
		answer = strings.TrimSpace(string(text))
	}
	l.must(os.Remove(file))

	switch {
	case answer == "continue":
	case answer == "next" && l.number > 0:
		panic(abandonedStep{})
	default:
		l.t.FailNow()
	}
}

// catchAbandonedStep has to be deferred by each step.
func (l *life) catchAbandonedStep() {
	switch cause := recover(); cause {
	case nil:
	case abandonedStep{}:
		l.clients.endRecord()
		l.clients.record()
	default:
		panic(cause)
	}
}
