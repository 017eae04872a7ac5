package kube

import (
	"strings"
	"testing"

	"suffrage/internal/k3s/k3sconfig"
)

func TestRunningSettingsHaveTheDigestsOfReports(t *testing.T) {
	const args = `"--secrets-encryption","true","--disable","servicelb,traefik","--agent-token","********","--flannel-ipv6-masq","false",` +
		`"--etcd-arg","--a=1","--embedded-registry","--disable","coredns"]`

	next := k3sconfig.Settings{}
	next.Add(strings.Fields("server --secrets-encryption --disable=traefik,coredns,servicelb"))
	digests := next.ClusterWide()
	on := digests["secrets-encryption"]

	for annotation, want := range map[string]string{
		`["server","--cluster-init","false",` + args: "disable:" + digests["disable"] + " embedded-registry:" + on +
			" etcd-arg=a:set secrets-encryption:" + on,
		`["server","--cluster-init",` + args: "",
		`["agent"]`:                          "",
		``:                                   "",
	} {
		if got := readRunningSettings(map[string]string{k3sArgs: annotation}); got != want {
			t.Errorf("%s gives %q, want %q", annotation, got, want)
		}
	}
}
