package bugreport

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/agent"
	"suffrage/internal/show/support"
)

// Verb names the call that asks an agent for its host's part.
const Verb = "support"

// Server gives this host's part to root on a voter.
type Server struct {
	Config     string // path of the settings file
	Run        Runner
	collecting sync.Mutex
}

// Serve answers one call at a time.
func (s *Server) Serve(ctx context.Context, c agent.Call) (any, error) {
	if err := s.authorizeCall(ctx, c); err != nil {
		return nil, err
	}
	if !s.collecting.TryLock() {
		return nil, errors.New("it is collecting for another report: try again in a minute")
	}
	defer s.collecting.Unlock()
	return support.Share(ctx, describeHost(s.Config, s.Run)), nil
}

// authorizeCall wants the caller's root key, because the services' user can read a host's key too.
func (s *Server) authorizeCall(ctx context.Context, c agent.Call) error {
	here, key, _, err := settings.LoadHost(s.Config)
	if err != nil {
		return errors.New("its settings cannot be read") // err may quote them
	}
	list, err := here.HostList().LoadList()
	if err != nil {
		return err
	}
	var request identity.SupportRequest
	if json.Unmarshal(c.Args, &request) != nil || !request.IsFrom(list.Roots[c.From], key.Fingerprint()) {
		return fmt.Errorf("only root may ask, and its host list lacks this root key of %s; run %s", c.From,
			advice.Sudo("suffrage authority copies").On("the CA's host").Plain())
	}
	switch votes, err := fleet.IsVoter(ctx, s.Config, c.From); {
	case err != nil:
		return fmt.Errorf("it cannot tell whether %s is a voter: %w", c.From, err)
	case !votes:
		return fmt.Errorf("it does not know %s as a voter", c.From)
	}
	return nil
}

// RunInChild returns a Runner that starts this program again, so that a command cannot crash the agent.
func RunInChild(path string) Runner {
	return func(ctx context.Context, args []string, stdout io.Writer) error {
		var stderr strings.Builder
		cmd := exec.CommandContext(ctx, "/proc/self/exe", append(args, "--config", path)...) // an upgrade may have replaced the file
		cmd.Args[0] = "suffrage"
		cmd.Stdout, cmd.Stderr, cmd.WaitDelay = stdout, &stderr, time.Second
		if err := cmd.Run(); err != nil {
			return errors.New(cmp.Or(stderr.String(), err.Error()))
		}
		return nil
	}
}
