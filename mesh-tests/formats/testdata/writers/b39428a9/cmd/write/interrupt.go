package main

import (
	"context"
	"errors"

	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet/settings"
)

func hostSettings() settings.Settings {
	s := settings.Default()
	s.Host, s.Data, s.Member.DataDir, s.Path = "h1", "data", "data/etcd", "/etc/suffrage/suffrage.yaml"
	return s
}

// interrupt leaves the journal of a procedure that has failed in its last step. No step changes this machine.
func interrupt(p procedure.Procedure) {
	for i := range p.Steps {
		p.Steps[i].Done, p.Steps[i].Do = nil, func(context.Context) error { return nil }
	}
	failure := errors.New("interrupted")
	p.Steps[len(p.Steps)-1].Do, p.Progress = func(context.Context) error { return failure }, func(string) {}
	if err := p.Run(ctx); !errors.Is(err, failure) {
		panic(err)
	}
}
