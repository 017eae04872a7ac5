package kube

import (
	"encoding/json"
	"fmt"
	"testing"

	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestFindDrains(t *testing.T) {
	selects := func(role, operator string) string {
		return fmt.Sprintf(`{"key":"node-role.kubernetes.io/%s","operator":%q}`, role, operator)
	}
	const drain, roles = `"concurrency":1,"drain":{},`, `"node-role.kubernetes.io/etcd":"true","node-role.kubernetes.io/control-plane":"true",`
	const done = `"plan.upgrade.cattle.io/p":"0a1b",`
	servers, agents := selects("control-plane", "Exists"), selects("control-plane", "DoesNotExist")
	for _, c := range []struct{ why, spec, expressions, onServer, onAgent, want string }{
		{"a Plan for servers", drain, servers, done, "", "[{agent ns/p}]"},
		{"a Plan for agents", drain, agents, "", done, "[{server ns/p}]"},
		{"it only cordons", `"concurrency":1,"cordon":true,`, agents, "", done, "[]"},
		{"its drain is null", `"concurrency":1,"drain":null,`, agents, "", done, "[]"},
		{"it runs on no Node at a time", `"drain":{},`, agents, "", done, "[]"},
		{"it has run there before", drain, agents, done, done, "[]"},
		{"with an earlier version", drain, agents, `"plan.upgrade.cattle.io/p":"9f8e",`, done, "[{server ns/p}]"},
		{"it is disabled there", drain, agents, `"plan.upgrade.cattle.io/p":"disabled",`, done, "[]"},
		{"it selects all Nodes, and would run anyway", drain, "", "", "", "[]"},
		{"a Plan for etcd-only servers", drain, agents + "," + selects("etcd", "Exists"), "", "", "[{agent ns/p} {server ns/p}]"},
		{"a role that this K3s does not write", drain, selects("master", "Exists"), "", "", "[]"},
		{"one that it does", drain, selects("master", "Exists"), done + `"node-role.kubernetes.io/master":"true",`, "", "[{agent ns/p}]"},
		{"another label that neither has", drain, agents + `,{"key":"upgrade","operator":"Exists"}`, "", "", "[]"},
		{"an invalid selector", drain, selects("etcd", "Nearly"), "", "", "[]"},
	} {
		var plan upgradePlan
		var nodes []meta.PartialObjectMetadata
		for text, into := range map[string]any{
			fmt.Sprintf(`{"metadata":{"namespace":"ns","name":"p"},"spec":{%s"nodeSelector":{"matchExpressions":[%s]}},
				"status":{"latestHash":"0a1b"}}`, c.spec, c.expressions): &plan,
			fmt.Sprintf(`[{"metadata":{"name":"server","labels":{%s"kubernetes.io/hostname":"server"}}},
				{"metadata":{"name":"agent","labels":{%s"kubernetes.io/hostname":"agent"}}}]`, roles+c.onServer, c.onAgent): &nodes,
		} {
			if err := json.Unmarshal([]byte(text), into); err != nil {
				t.Fatalf("%s: %v", c.why, err)
			}
		}
		if got := fmt.Sprint(findDrains([]upgradePlan{plan}, nodes)); got != c.want {
			t.Errorf("%s: got %s, want %s", c.why, got, c.want)
		}
		if plan.Spec.NodeSelector = nil; findDrains([]upgradePlan{plan}, nodes) != nil {
			t.Errorf("%s: without a selector it selects a Node", c.why)
		}
	}
}
