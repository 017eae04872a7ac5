package main

import (
	"io"
	"strings"
	"sync"
	"testing"

	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
)

// An etcd without agents, and a K3s agent without certificates. Booted hosts cover Suffrage's own etcd.
func TestSharedSettingsInOtherFlavours(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	h1 := newPlainEtcd(t)
	h1.set("controller: {metrics: '127.0.0.1:0', page: {listen: ''}}\n")
	for want, args := range map[string]string{
		"1s to 1m for the whole fleet":                       "set agent.period 10ms",
		"controller.round":                                   "set agent.period 10s",
		`did you mean "member.quota"`:                        "set member.qota 4GiB",
		"sudo suffrage config set --local agent.reboot true": "set agent.reboot true",
		"sudo suffrage config unset --local snapshots.dir":   "unset snapshots.dir",
		"each key needs one value":                           "set member.quota",
	} {
		h1.is(exitUsage, want, strings.Fields("config "+args)...)
	}

	f, err := fleet.Open(h1.settings, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.KV.Put(t.Context(), "/suffrage/settings", `{"newer":1,"values":{"newer.key":"x"}}`); err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup // none may overwrite another
	for _, args := range []string{"controller.soak 1m", "member.quota 1GiB", "agent.period 10s controller.round 10s"} {
		all.Go(func() {
			if _, code := h1.run(t.Context(), io.Discard, strings.Fields("config set "+args)...); code != exitOK {
				t.Errorf("%s: exit %d", args, code)
			}
		})
	}
	all.Wait()
	h1.is(exitOK, "already", "config", "set", "--dry-run", "controller.soak", "60s")
	h1.is(exitOK, "would change", "config", "set", "--dry-run", "controller.soak", "2m")
	h1.is(exitUsage, "controller.round", "config", "set", "--dry-run", "agent.period", "1m")
	h1.is(exitUsage, "leave --local out", "config", "set", "--dry-run", "--local", "agent.reboot", "true")
	const stored = `{"newer":1,"values":{"agent.period":"10s","controller.round":"10s","controller.soak":"1m0s","member.quota":"1GiB","newer.key":"x"}}`
	if got, err := f.KV.Get(t.Context(), "/suffrage/settings"); err != nil || string(got.Kvs[0].Value) != stored {
		t.Errorf("etcd has %v, %v", got, err)
	}
	h1.is(exitOK, "not set", "config", "unset", "newer.key", "member.quota")
	h1.is(exitOK, "config set controller.soak 1m0s", "history")
	t.Log(h1.is(exitOK, "1m0s", "config", "show"))

	hasCopy := func(host plainEtcd) {
		t.Helper()
		if s, err := settings.Load(host.settings); err != nil || s.Agent.Period.Seconds() != 10 {
			t.Errorf("%s would start with the period %s: %v", s.Host, s.Agent.Period, err)
		}
	}
	h1.is(exitFailed, "the settings changed", "controller")
	hasCopy(h1)

	h4 := withK3sAgent(h1, "http://127.0.0.1:1")
	h4.is(exitOK, "1m0s", "config", "show")
	delegating, err := fleet.OpenOrDelegate(h4.settings, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer delegating.Close()
	if err := delegating.CopySettings(t.Context()); err != nil {
		t.Error(err)
	}
	hasCopy(h4)
}
