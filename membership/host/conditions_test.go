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
