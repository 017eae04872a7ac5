package observe

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/rules/cause"
	"suffrage/internal/show/observe"
	"suffrage/internal/show/view/observation"
)

// observerArgument makes the test program do what `suffrage observe --k3s` does. It also prints the evidence, which the command does not.
const observerArgument = "observer"

// outcome is what one run has found.
type outcome struct {
	Evidence cause.Evidence
	Screen   string
}

// observe runs the observer on a host. With a time of 0 it takes the command's minute.
func (c *cluster) observe(host int, measureFor time.Duration) (o outcome, err error) {
	self, err := os.Executable()
	if err != nil {
		return o, err
	}
	h := c.hosts[host]
	out, err := h.Run(c.t.Context(), "unshare", "--mount", "--uts", self, observerArgument, h.Name, h.Dir, measureFor.String())
	if err == nil {
		err = json.Unmarshal([]byte(out), &o)
	}
	return o, err
}

func runObserver(name, dir, measureFor string) (err error) {
	if err := errors.Join(unix.Sethostname([]byte(name)), mountPressure(name, dir)); err != nil {
		return err
	}
	o := observe.Options{K3s: true, K3sDataDir: dir}
	if o.For, err = time.ParseDuration(measureFor); err != nil {
		return err
	}
	if o.For == 0 {
		o.For, o.Within = time.Minute, true
	}
	if o.Etcd, err = observe.K3s(observe.K3sSetup{DataDir: dir}); err != nil {
		return err
	}
	var screen strings.Builder
	r, err := observe.Run(context.Background(), o)
	switch {
	case errors.Is(err, observe.ErrUnreachable):
		screen.WriteString(observation.UnreachableEndpoints(r))
	case err != nil:
		return err
	default:
		observation.Print(&screen, r)
	}
	return json.NewEncoder(os.Stdout).Encode(outcome{r.Evidence, screen.String()})
}

// mountPressure shows the pressure of the host's control group as that of the machine, because all hosts share one kernel.
// A file in the host's directory replaces the kernel's.
func mountPressure(name, dir string) error {
	for _, resource := range []string{"cpu", "memory", "io"} {
		source := filepath.Join(dir, resource+".pressure")
		if _, err := os.Stat(source); err != nil {
			source = filepath.Join(os.Getenv("SUFFRAGE_LAB"), name, resource+".pressure")
		}
		if err := unix.Mount(source, "/proc/pressure/"+resource, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("mount %s: %w", source, err)
		}
	}
	return nil
}
