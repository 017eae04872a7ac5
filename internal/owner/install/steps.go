package install

import (
	"context"
	"errors"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/procedure"
	"suffrage/internal/host/services"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// The names of this package's procedures in the journal.
const (
	initName  = "init"
	JoinName  = "join"
	leaveName = "leave"
)

// StartStep starts the services. After it, join changes nothing more on its host.
const StartStep = "start"

// Outcome is the result of init or join, with a summary for people.
type Outcome[R any] struct {
	Result  *R
	Summary string
}

// newProcedure returns init or join. Each of their steps looks at the host and adds only what is missing, so all run
// every time. That also starts again what a reboot has stopped.
func (e *Installer) newProcedure(name string, resume advice.Command, steps []procedure.Step) procedure.Procedure {
	for i := range steps {
		steps[i].Always = true
	}
	return procedure.Procedure{Name: name, Resume: resume, Journal: unfinished.Journal(e.Settings), Progress: e.Progress, Steps: steps}
}

// AddFlags adds the flags that init and join share. Options.Command would not do, because it has join's code.
func (o Options) AddFlags(c advice.Command) advice.Command {
	if o.Name != "" {
		c = c.With("--name", o.Name)
	}
	if o.Address != "" {
		c = c.With("--address", o.Address)
	}
	if o.ForK3s {
		c = c.With(forK3sFlag)
	}
	return unfinished.WithConfig(c, o.Config)
}

func (e *Installer) keyStep() procedure.Step {
	return procedure.Step{Name: "key", Title: "create this host's key, " + e.Settings.KeyFile(), Do: func(context.Context) (err error) {
		e.key, err = e.ensureKey()
		return err
	}}
}

func (e *Installer) identityStep(save func(context.Context) error) procedure.Step {
	title := "write this host's certificate"
	if !e.HasConfig {
		title += ", and " + e.Config
	}
	return procedure.Step{Name: "identity", Title: title, Do: save}
}

// supersedeStep forgets interrupted commands that the owner has replaced by this one. Status would go on advising them.
func (e *Installer) supersedeStep(names ...string) procedure.Step {
	return procedure.Step{Name: "supersede", Do: func(context.Context) (err error) {
		for _, name := range names {
			err = errors.Join(err, unfinished.Journal(e.Settings).Remove(name))
		}
		return err
	}}
}

// serviceSteps returns the steps that install and start the services.
func (e *Installer) serviceSteps(ctx context.Context) []procedure.Step {
	prepare := procedure.Step{Name: "prepare", Title: "install the services", Do: e.installServices}
	if e.DryRun && e.Settings.Distro().Embedded && e.K3s != nil && e.list == nil {
		prepare.Details = e.previewPrepare(ctx)
	}
	steps := []procedure.Step{prepare}
	if e.ForK3s {
		steps = append(steps, procedure.Step{
			Name: "endpoint", Title: "serve the datastore endpoint",
			Details: []string{"serve the datastore endpoint, and make K3s's certificate for it", "write " + localk3s.DatastoreDropInFile(e.Settings)},
			Do:      func(ctx context.Context) error { return localk3s.ServeDatastore(ctx, e.Config) },
		})
	}
	return append(steps, procedure.Step{Name: StartStep, Title: "start the services", Do: e.startServices})
}

// installServices writes the units. It fences a host that is no voter.
func (e *Installer) installServices(ctx context.Context) error {
	h, err := hostcheck.LoadStandby(e.Config)
	if err != nil {
		return err
	}
	if h.K3s != nil && e.K3s != nil {
		h.K3s.Voters = e.K3s.OtherServers
	}
	_, err = h.Prepare(ctx, false)
	return err
}

// startServices starts the units now and at every boot. Only a first voter starts etcd.
func (e *Installer) startServices(ctx context.Context) error {
	h, err := hostcheck.LoadStandby(e.Config)
	if err != nil {
		return err
	}
	all := []string{machine.AgentUnit, machine.ControllerUnit}
	if h.Founder && host.Fenced(e.Settings.Data) == nil { // its vote may have moved away since
		all = append(all, distro.Etcd.ServerUnit)
	}
	// Prepare enables the controller only once on a host, and a restore or join --aside has disabled it.
	return services.Local().EnableAndStart(ctx, all...)
}
