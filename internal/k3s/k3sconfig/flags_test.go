package k3sconfig

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// serverFlags are the flags of "k3s server" that its agent does not have, in K3s 1.36.
const serverFlags = `advertise-address advertise-port agent-token agent-token-file apiserver-bind-address apiserver-port cluster-cidr
cluster-dns cluster-domain cluster-init cluster-reset cluster-reset-restore-path config datastore-cafile datastore-certfile
datastore-endpoint datastore-keyfile default-local-storage-path disable disable-agent disable-apiserver disable-cloud-controller
disable-controller-manager disable-etcd disable-helm-controller disable-kube-proxy disable-network-policy disable-scheduler
egress-selector-mode embedded-registry etcd-arg etcd-disable-snapshots etcd-expose-metrics etcd-s3 etcd-s3-access-key etcd-s3-bucket
etcd-s3-bucket-lookup-type etcd-s3-config-secret etcd-s3-endpoint etcd-s3-endpoint-ca etcd-s3-folder etcd-s3-insecure etcd-s3-proxy
etcd-s3-region etcd-s3-retention etcd-s3-secret-key etcd-s3-session-token etcd-s3-skip-ssl-verify etcd-s3-timeout etcd-snapshot-compress
etcd-snapshot-dir etcd-snapshot-name etcd-snapshot-reconcile-interval etcd-snapshot-retention etcd-snapshot-schedule-cron flannel-backend
flannel-external-ip flannel-ipv6-masq helm-controller-arg helm-job-image https-listen-port kine-tls kube-apiserver-arg
kube-cloud-controller-arg kube-cloud-controller-manager-arg kube-controller-arg kube-controller-manager-arg kube-scheduler-arg
secrets-encryption secrets-encryption-provider service-cidr service-node-port-range servicelb-namespace supervisor-metrics supervisor-port
system-default-registry tls-san tls-san-security write-kubeconfig write-kubeconfig-group write-kubeconfig-mode`

func TestEveryServerFlagIsClassified(t *testing.T) {
	for _, flag := range strings.Fields(serverFlags) {
		if _, carried := defaultOf(flag); !IsKnownFlag(flag) || carried && slices.Contains(hostFlags, flag) || slices.Contains(agentFlags, flag) {
			t.Errorf("%s is in no class, or in two", flag)
		}
	}
	for _, flag := range slices.Concat(hostFlags, argumentFlags, slices.Collect(maps.Keys(equalFlags)),
		slices.Collect(maps.Keys(carriedFlags))) {
		if !slices.Contains(strings.Fields(serverFlags), flag) && !slices.Contains(newerFlags, flag) {
			t.Errorf("K3s has no flag %s", flag)
		}
	}
}
