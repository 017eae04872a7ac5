package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/poll"
)

// ownUnits are the services of Suffrage's container, with their commands.
var ownUnits = map[string]string{"suffrage-agent.service": "agent", "suffrage-controller.service": "controller", "suffrage-authority.service": "authority"}

var errNewNetwork = errors.New("K3s's container has restarted with a new network namespace: this container exits, and enters it at its next start")

// RunServices runs Suffrage's enabled services in K3s's network namespace. It returns when the context
// ends, or when that namespace is replaced.
func RunServices(ctx context.Context, o Options) error {
	client := Client{o.Data}
	// Elsewhere the agent would measure other paths, and could take another address for this host's.
	for said := false; ; said = true {
		if answers, differs := client.compareNetwork(); differs {
			return cmp.Or(EnterNetwork(), errNewNetwork)
		} else if answers {
			break
		}
		if !said {
			o.Log.Info("waiting for the entry point of K3s's container")
		}
		if !poll.Sleep(ctx, time.Second) {
			return nil
		}
	}
	m := &manager{socket: stateFile(o.Data, servicesSocket), log: o.Log,
		startsNow: func(s *service) bool { return durable.Exists(enabledFile(o.Data, s.Name())) }}
	for name, command := range ownUnits {
		m.services = append(m.services, newService(name, []string{o.Program, command}, os.Environ(), o.Output, o.Log))
	}
	if !inFleet(o.Data) {
		o.Log.Info(fmt.Sprintf("this host is in no fleet yet: paste a join line, or on the first server run: %s", advice.Sudo("suffrage init")))
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for poll.Sleep(ctx, time.Second) {
			if _, differs := client.compareNetwork(); differs {
				cancel(errNewNetwork)
			}
		}
	}()
	err := m.run(ctx)
	if errors.Is(context.Cause(ctx), errNewNetwork) {
		return errNewNetwork
	}
	return err
}

// Install copies the program into a folder, from which K3s's container starts it. An entry point that
// runs is not disturbed.
func Install(program, dir string) (path string, err error) {
	path = filepath.Join(dir, "suffrage")
	content, err := os.ReadFile(program)
	if err == nil {
		err = durable.WriteFile(path, content, 0o755)
	}
	if err != nil {
		return "", fmt.Errorf("copy the program to %s: %w; mount a volume there (docs/2-install/docker.md)", dir, err)
	}
	return path, nil
}
