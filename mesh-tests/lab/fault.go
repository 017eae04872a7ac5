package lab

import (
	"errors"
	"time"

	"suffrage/mesh-tests/scripted"
)

// Between sets the links between two hosts, in both directions.
func (f *Fleet) Between(a, b string, l Link) error {
	return errors.Join(f.OneWay(a, b, l), f.OneWay(b, a, l))
}

// OneWay sets the link from one host to another.
func (f *Fleet) OneWay(from, to string, l Link) error {
	return errors.Join(f.Network.Set(f.Node(from).Number, f.Node(to).Number, l), f.scriptLinks())
}

// Around sets all links from and to a host, but those with the tests' process.
func (f *Fleet) Around(host string, l Link) error {
	var errs []error
	for _, n := range f.Nodes {
		if n.Name != host {
			errs = append(errs, f.Between(host, n.Name, l))
		}
	}
	return errors.Join(errs...)
}

// Apart cuts all links between the one group of hosts and the other.
func (f *Fleet) Apart(these, others []string) error {
	var errs []error
	for _, a := range these {
		for _, b := range others {
			errs = append(errs, f.Between(a, b, Link{Cut: true}))
		}
	}
	return errors.Join(errs...)
}

// Heal makes the whole network what it was at first.
func (f *Fleet) Heal() error { return errors.Join(f.Network.Clear(), f.scriptLinks()) }

// scriptLinks makes scripted agents report the present delays of all links.
func (f *Fleet) scriptLinks() error {
	if f.script == nil {
		return nil
	}
	return f.script.Change(func(s *scripted.Script) {
		for _, from := range f.Nodes {
			delays := map[string]time.Duration{}
			for _, to := range f.Nodes {
				delays[to.Name] = f.Network.Get(from.Number, to.Number).Delay
			}
			h := s.Hosts[from.Name]
			h.DelayTo = delays
			s.Hosts[from.Name] = h
		}
	})
}

// ScriptFsync makes the scripted agents of some hosts report this time for an fsync. Zero means a fast disk.
func (f *Fleet) ScriptFsync(took time.Duration, hosts ...string) error {
	return f.script.Change(func(s *scripted.Script) {
		for _, name := range hosts {
			h := s.Hosts[name]
			h.Fsync = took
			s.Hosts[name] = h
		}
	})
}
