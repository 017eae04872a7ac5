package k3sconfig

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"suffrage/internal/k3s/k3scarry"
)

// equalFlags must have the same value on all K3s servers. The map has their defaults. K3s refuses
// a server that differs in some (CriticalControlArgs in pkg/daemons/config). With the others the
// server changes the whole cluster.
var equalFlags = map[string]string{
	"cluster-cidr":                "10.42.0.0/16",
	"cluster-dns":                 "10.43.0.10",
	"cluster-domain":              "cluster.local",
	"default-local-storage-path":  "",
	"disable":                     "",
	"disable-cloud-controller":    "false",
	"disable-helm-controller":     "false",
	"disable-kube-proxy":          "false",
	"disable-network-policy":      "false",
	"egress-selector-mode":        "agent",
	"embedded-registry":           "false",
	"flannel-backend":             "vxlan",
	"flannel-external-ip":         "false",
	"flannel-ipv6-masq":           "false",
	"helm-job-image":              "",
	"secrets-encryption":          "false",
	"secrets-encryption-provider": "aescbc",
	"service-cidr":                "10.43.0.0/16",
	"service-node-port-range":     "30000-32767",
	"servicelb-namespace":         "kube-system",
	"supervisor-metrics":          "false",
	"system-default-registry":     "",
}

// argumentFlags pass arguments to a component. Their values may be secret or belong to one host,
// so only the names of the arguments are compared.
var argumentFlags = []string{"etcd-arg", "helm-controller-arg", "kube-apiserver-arg", "kube-cloud-controller-arg",
	"kube-cloud-controller-manager-arg", "kube-controller-arg", "kube-controller-manager-arg", "kube-scheduler-arg"}

var argumentName = regexp.MustCompile(`^-*([a-z][a-z0-9-]{0,79})[+-]?(=|$)`)

// ClusterWide returns the settings that a new server must share with the others, for
// fitness.Facts.K3sSettings. It contains no value, and no hash of a secret.
func (s Settings) ClusterWide() map[string]string {
	out := map[string]string{}
	for flag, fallback := range equalFlags {
		if value := s.CanonicalValue(flag); value != "" && value != fallback {
			out[flag] = fmt.Sprintf("%.8x", sha256.Sum256([]byte(value)))
		}
	}
	for _, flag := range argumentFlags {
		for _, v := range s[flag] {
			if m := argumentName.FindStringSubmatch(v.Value); m != nil {
				out[flag+"="+m[1]] = k3scarry.AnyValue
			}
		}
	}
	if s.Last("agent-token").Value+s.Last("agent-token-file").Value != "" {
		out["agent-token"] = k3scarry.AnyValue
	}
	if on, _ := s.On("etcd-s3"); on {
		out["etcd-s3"] = k3scarry.AnyValue
	}
	return out
}

// NeedsTwoAddresses reports whether K3s exits if node-ip has only one. That is so with dual-stack,
// unless a VPN gives the addresses.
func (s Settings) NeedsTwoAddresses() bool {
	return s.needsTwoAddresses(s.CanonicalValue("cluster-cidr"))
}

// needsTwoAddresses reports whether these pod networks are dual-stack, and no VPN gives the Node its addresses.
func (s Settings) needsTwoAddresses(podNetworks string) bool {
	return strings.Contains(podNetworks, ".") && strings.Contains(podNetworks, ":") && !s.UsesVPN()
}

// UsesVPN reports whether K3s starts a VPN, and takes its Node's address from that.
func (s Settings) UsesVPN() bool {
	return s.Last("vpn-auth").Value+s.Last("vpn-auth-file").Value != ""
}

// CanonicalValue returns a flag's value so that all spellings of it are equal.
func (s Settings) CanonicalValue(flag string) string {
	if flagTypeOf(flag) != listFlag {
		fallback, _ := defaultOf(flag)
		if on, err := strconv.ParseBool(s.Last(flag).Value); err == nil && (fallback == "true" || fallback == "false") {
			return strconv.FormatBool(on)
		}
		return s.Last(flag).Value
	}
	var items []string
	for _, v := range s[flag] {
		items = append(items, strings.Fields(strings.ReplaceAll(v.Value, ",", " "))...)
	}
	if flag == "disable" || flag == restrictionsFlag { // the order of networks matters: the first is the primary one
		slices.Sort(items)
	}
	return strings.Join(slices.Compact(items), ",")
}
