package k3sconfig

import (
	"errors"
	"slices"
	"strconv"
	"time"
)

// This file says how "k3s server" and "k3s agent" take their flags (pkg/cli/cmds of K3s 1.36).
// flags.go says what Suffrage does with each.

// longNames are the flags' names by their short ones.
var longNames = map[string]string{"c": "config", "d": "data-dir", "i": "node-ip", "l": "log", "o": "write-kubeconfig", "s": "server", "t": "token"}

// resolveAlias returns a flag's long name. alias is the given name if that is a short one.
func resolveAlias(name string) (flag, alias string) {
	if flag, is := longNames[name]; is {
		return flag, name
	}
	return name, ""
}

// flagVariables has the variable of each flag that K3s also takes from its environment. configVariable has its
// own rule.
var flagVariables = map[string]string{
	"agent-token":             "K3S_AGENT_TOKEN",
	"agent-token-file":        "K3S_AGENT_TOKEN_FILE",
	"apiserver-bind-address":  "K3S_APISERVER_BIND_ADDRESS",
	"apiserver-port":          "K3S_APISERVER_PORT",
	"cluster-init":            "K3S_CLUSTER_INIT",
	"cluster-reset":           "K3S_CLUSTER_RESET",
	"data-dir":                "K3S_DATA_DIR",
	"datastore-cafile":        "K3S_DATASTORE_CAFILE",
	"datastore-certfile":      "K3S_DATASTORE_CERTFILE",
	"datastore-endpoint":      "K3S_DATASTORE_ENDPOINT",
	"datastore-keyfile":       "K3S_DATASTORE_KEYFILE",
	"debug":                   "K3S_DEBUG",
	"etcd-s3-access-key":      "AWS_ACCESS_KEY_ID",
	"etcd-s3-secret-key":      "AWS_SECRET_ACCESS_KEY",
	s3SessionFlag:             "AWS_SESSION_TOKEN",
	"lb-server-port":          "K3S_LB_SERVER_PORT",
	"node-name":               "K3S_NODE_NAME",
	"resolv-conf":             "K3S_RESOLV_CONF",
	"selinux":                 "K3S_SELINUX",
	"server":                  "K3S_URL",
	"supervisor-port":         "K3S_SUPERVISOR_PORT",
	"system-default-registry": "K3S_SYSTEM_DEFAULT_REGISTRY",
	"token":                   "K3S_TOKEN",
	"token-file":              "K3S_TOKEN_FILE",
	"vpn-auth":                "K3S_VPN_AUTH",
	"vpn-auth-file":           "K3S_VPN_AUTH_FILE",
	"write-kubeconfig":        "K3S_KUBECONFIG_OUTPUT",
	"write-kubeconfig-group":  "K3S_KUBECONFIG_GROUP",
	"write-kubeconfig-mode":   "K3S_KUBECONFIG_MODE",
	"write-kubeconfig-name":   "K3S_KUBECONFIG_NAME",
}

// configVariable overrides --config.
const configVariable = "K3S_CONFIG_FILE"

// agentOnlyFlag is the one flag of K3s's agent that its server lacks.
const agentOnlyFlag = "disable-apiserver-lb"

// flagType is the type of a flag's value.
type flagType string

const (
	textFlag     flagType = "text"
	listFlag     flagType = "list"   // all its values count, not only the last one
	switchFlag   flagType = "switch" // it takes a value only after "="
	numberFlag   flagType = "number"
	durationFlag flagType = "duration"
)

// typedFlags are all flags whose value is not plain text.
var typedFlags = map[flagType][]string{
	switchFlag: {
		"alsologtostderr", "cluster-init", "cluster-reset", "debug", DisableAgent, DisableAPI, agentOnlyFlag,
		"disable-cloud-controller", "disable-controller-manager", "disable-default-registry-endpoint", "disable-etcd",
		"disable-helm-controller", "disable-kube-proxy", "disable-network-policy", "disable-scheduler", "docker",
		"embedded-registry", "enable-pprof", "etcd-disable-snapshots", "etcd-expose-metrics", "etcd-s3", "etcd-s3-insecure",
		"etcd-s3-skip-ssl-verify", "etcd-snapshot-compress", "flannel-external-ip", "flannel-ipv6-masq", "kine-tls",
		"nonroot-devices", "prefer-bundled-bin", "protect-kernel-defaults", "rootless", "secrets-encryption", "selinux",
		"supervisor-metrics", "tls-san-security", "with-node-id",
	},
	numberFlag:   {"advertise-port", "apiserver-port", "etcd-s3-retention", "etcd-snapshot-retention", "https-listen-port", "lb-server-port", "supervisor-port", "v"},
	durationFlag: {"etcd-s3-timeout", "etcd-snapshot-reconcile-interval"},
	listFlag: slices.Concat(argumentFlags, []string{
		"airgap-extra-registry", "cluster-cidr", "cluster-dns", "disable", "kube-proxy-arg", "kubelet-arg", "node-external-dns",
		"node-external-ip", "node-internal-dns", "node-ip", "node-label", "node-taint", "service-cidr", sanFlag, restrictionsFlag,
	}),
}

// flagTypeOf returns the type of a K3s flag. An unknown flag counts as text.
func flagTypeOf(flag string) flagType {
	for t, flags := range typedFlags {
		if slices.Contains(flags, flag) {
			return t
		}
	}
	return textFlag
}

// checkValue returns an error that says what K3s wants, if a value does not fit the type.
func (t flagType) checkValue(value string) error {
	switch t {
	case switchFlag:
		if _, err := strconv.ParseBool(value); err != nil {
			return errors.New("want true or false")
		}
	case numberFlag:
		if _, err := strconv.ParseInt(value, 0, 64); err != nil {
			return errors.New("want a whole number")
		}
	case durationFlag:
		if _, err := time.ParseDuration(value); err != nil {
			return errors.New("want a time such as 5m")
		}
	}
	return nil
}
