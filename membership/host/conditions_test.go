package host

import (
	"slices"
	"testing"
)

func TestConditionsReadAsInAUnitFile(t *testing.T) {
	got := formatConditions(
		[]execCommand{{Args: []string{"grep", "server", "/etc/role"}}, {Args: []string{"false"}, IgnoreFailure: true}},
		[]assertion{{Kind: "ConditionPathExists", Trigger: true, Negate: true, Param: "/etc/agent"}, {Kind: "AssertHost", Param: "h1"}})
	if !slices.Equal(got, []string{"ExecCondition=grep server /etc/role", "ConditionPathExists=|!/etc/agent", "AssertHost=h1"}) {
		t.Errorf("got %q", got)
	}
}

func TestAUnitThatStopsItselfHasToTestToo(t *testing.T) {
	const fence = "/data/fence.json"
	stop := func(test string) []execCommand {
		return []execCommand{{Args: []string{"/bin/sh", "-c", test + " || exec timeout 3 systemctl stop k3s.service"}, IgnoreFailure: true}}
	}
	absent, present := stop(`test ! -e "/data//fence.json"`), stop(`test -e "/data/fence.json"`)
	test := func(mustExist, isIgnored bool) []execCommand {
		return []execCommand{{Args: pathTestCommand(fence, mustExist), IgnoreFailure: isIgnored}}
	}

	for why, tt := range map[string]struct {
		conditions, preStarts []execCommand
		server, agent         bool
	}{
		"the server's lines":  {absent, test(false, false), true, false},
		"the agent's lines":   {present, test(true, false), false, true},
		"one line of each":    {present, test(false, false), false, false},
		"the stop may fail":   {absent, nil, false, false},
		"the test is ignored": {absent, test(false, true), false, false},
		"it retries for ever": {nil, test(false, false), false, false},
		"another file":        {stop(`test ! -e "/other/fence.json"`), test(false, false), false, false},
	} {
		p := properties{conditions: tt.conditions, preStarts: tt.preStarts}
		if server, agent := p.hasPathCondition(fence, false), p.hasPathCondition(fence, true); server != tt.server || agent != tt.agent {
			t.Errorf("%s: it fences a server: %t, and an agent: %t", why, server, agent)
		}
	}
}
