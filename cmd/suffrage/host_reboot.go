package main

import (
	"context"
	"fmt"
	"strings"

	"suffrage/internal/config"
	"suffrage/internal/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// rebooter is how the agent reboots this host, nil if the settings do not allow it.
func rebooter(s settings.Settings) func(context.Context, string) error {
	if !s.Agent.Reboot {
		return nil
	}
	return func(ctx context.Context, downtime string) error {
		task, err := downtimeTask(ctx, s, downtime)
		if err == nil && task != string(membership.Reboot) {
			err = fmt.Errorf("etcd does not say that %s is to reboot: it is down on purpose for something else", s.Host)
		}
		if err != nil {
			return err
		}
		return host.Reboot(ctx)
	}
}

// downtimeTask is what this host is down for. The agent asks the fleet's etcd itself, so another host's key
// alone causes nothing here.
func downtimeTask(ctx context.Context, s settings.Settings, downtime string) (string, error) {
	s = s.Refreshed()
	if err := config.Under("etcd", s.Etcd.Validate()); err != nil {
		return "", err
	}
	client, err := s.Etcd.Client()
	if err != nil {
		return "", err
	}
	defer client.Close()
	if err := etcd.CheckAccepted(ctx, client); err != nil {
		return "", err
	}
	d, err := etcd.LoadDowntime(ctx, client)
	if err == nil && (d == nil || d.Host != s.Host || d.ID() != downtime) {
		err = fmt.Errorf("etcd does not say that %s is down on purpose for %s", s.Host, downtime)
	}
	if err != nil {
		return "", err
	}
	return d.Task, nil
}

// runProgram starts the owner's program that this host is down for.
func runProgram(ctx context.Context, s settings.Settings, downtime string) error {
	task, err := downtimeTask(ctx, s, downtime)
	if err != nil {
		return err
	}
	name, runs := strings.CutPrefix(task, string(membership.RunProgram)+" ")
	if !runs {
		return fmt.Errorf("etcd does not say that %s is to run a program: it is down on purpose for something else", s.Host)
	}
	return host.Program{Name: name}.Run(ctx)
}

func programRan(ctx context.Context, program string) (membership.Ran, error) {
	return host.Program{Name: program}.Ran(ctx)
}
