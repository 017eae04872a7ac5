package container

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"suffrage/internal/base/serve"
	"suffrage/internal/host/supervisor"
	"suffrage/membership/host"
)

// The sockets of the two managers.
const (
	k3sSocket      = "k3s.sock"
	servicesSocket = "services.sock"
)

// stopTimeout is how long a process may take after SIGTERM. It is systemd's default.
const stopTimeout = 90 * time.Second

// service is a program that runs in a container, with its command line and environment.
type service struct {
	*supervisor.Service
	command, env []string
	// envFiles have more variables. Each start reads those that exist.
	envFiles []string
}

func newService(name string, command, env []string, output *os.File, log *slog.Logger) *service {
	s := &service{command: command, env: env}
	s.Service = supervisor.NewService(name, log, func(context.Context) (*supervisor.Child, error) {
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Env, cmd.Stdout, cmd.Stderr = s.environ(), output, output
		return supervisor.Spawn(cmd, supervisor.StopPolicy{Timeout: stopTimeout})
	})
	return s
}

// environ returns the variables for a start. Of two with the same name the later one counts.
func (s *service) environ() []string {
	more, _ := unitFile(nil, nil, s.envFiles...).K3sUnit("", "").Environ() // systemd skips an unreadable file too
	return slices.Concat(s.env, more)
}

// unitStatus is what a manager says about a service.
type unitStatus struct {
	supervisor.Status
	// Command and Environment may have secrets. Only root can open the socket.
	Command          []string `json:"command"`
	Environment      []string `json:"environment"`
	EnvironmentFiles []string `json:"environment_files,omitempty"`
}

// failure is the body of every answer whose status is not 200.
type failure struct {
	Error  string `json:"error"`
	Fenced bool   `json:"fenced,omitempty"`
}

// manager runs services, and answers for them on a socket.
type manager struct {
	socket   string
	log      *slog.Logger
	services []*service
	// startsNow reports whether a service starts with the manager.
	startsNow func(*service) bool
	routes    http.ServeMux
}

// run returns after the context has ended and all services have stopped.
func (m *manager) run(ctx context.Context) error {
	l, err := listen(m.socket, m.log)
	if err != nil {
		return err
	}
	defer l.Close()
	var running sync.WaitGroup
	for _, s := range m.services {
		m.route("GET /units/"+s.Name(), func(*http.Request) (any, error) {
			return unitStatus{s.Status(), s.command, s.env, s.envFiles}, nil
		})
		m.route("POST /units/"+s.Name()+"/{verb}", func(r *http.Request) (any, error) {
			return nil, s.Do(r.Context(), host.Job(r.PathValue("verb")))
		})
		startNow := m.startsNow(s)
		running.Go(func() { s.Run(ctx, startNow) })
	}
	server := serve.NewServer(&m.routes, serve.Options{
		HeaderTimeout: 10 * time.Second,
		ReadTimeout:   serve.NoTimeout, // a request waits until its service has started or stopped
		WriteTimeout:  serve.NoTimeout,
		MaxHeader:     http.DefaultMaxHeaderBytes,
	})
	go func() { _ = server.Serve(l) }() // K3s must go on even if nobody can reach it
	running.Wait()
	return server.Close()
}

func (m *manager) route(pattern string, handle func(*http.Request) (any, error)) {
	m.routes.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		answer, err := handle(r)
		if err != nil {
			w.WriteHeader(http.StatusConflict)
			answer = failure{err.Error(), errors.Is(err, host.ErrFenced)}
		}
		_ = json.NewEncoder(w).Encode(answer) // the client may be gone
	})
}

// fileID names a folder in a way that is the same in all containers. It is empty if
// the path does not exist.
func fileID(path string) string {
	var info syscall.Stat_t
	if syscall.Stat(path, &info) != nil {
		return ""
	}
	return fmt.Sprintf("%d:%d", info.Dev, info.Ino)
}
