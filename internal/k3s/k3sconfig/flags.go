package k3sconfig

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"suffrage/internal/base/strict"
)

// This file classifies every flag of "k3s server" (ServerFlags in pkg/cli/cmds/server.go). A flag is
// in equalFlags, carriedFlags, argumentFlags, secretFileFlags, agentFlags or hostFlags, or it is
// tls-san. Any other one is unknown, and counts as the host's own.

// carriedFlags are cluster-wide like equalFlags, but their values may be secret. The map has their
// defaults. A flag whose default depends on another flag has none here.
var carriedFlags = map[string]string{
	"etcd-disable-snapshots":           "false",
	"etcd-expose-metrics":              "false",
	"etcd-s3":                          "false",
	"etcd-s3-access-key":               "",
	"etcd-s3-bucket":                   "",
	"etcd-s3-bucket-lookup-type":       "",
	"etcd-s3-config-secret":            "",
	"etcd-s3-endpoint":                 "s3.amazonaws.com",
	s3CAFlag:                           "",
	"etcd-s3-folder":                   "",
	"etcd-s3-insecure":                 "false",
	"etcd-s3-proxy":                    "",
	"etcd-s3-region":                   "us-east-1",
	"etcd-s3-retention":                "",
	"etcd-s3-secret-key":               "",
	s3SessionFlag:                      "",
	"etcd-s3-skip-ssl-verify":          "false",
	"etcd-s3-timeout":                  "5m",
	"etcd-snapshot-compress":           "false",
	"etcd-snapshot-name":               "etcd-snapshot",
	"etcd-snapshot-reconcile-interval": "10m",
	restrictionsFlag:                   "",
	"etcd-snapshot-retention":          "5",
	"etcd-snapshot-schedule-cron":      "0 */12 * * *",
	"https-listen-port":                DefaultPort,
	"supervisor-port":                  "0",
	"tls-san-security":                 "true",
}

const (
	// s3CAFlag has paths, or certificates in base64 (loadEndpointCAs in pkg/etcd/s3).
	s3CAFlag      = "etcd-s3-endpoint-ca"
	s3SessionFlag = "etcd-s3-session-token"
	sanFlag       = "tls-san"
	// restrictionsFlag came with K3s 1.34.13, 1.35.10, 1.36.6 and 1.37.2.
	restrictionsFlag = "etcd-snapshot-restrictions"
)

// secretFileFlags have a second flag with the suffix "-file", which counts more.
var secretFileFlags = []string{"agent-token", "token"}

// hostFlags are the flags that only a server has, and that belong to its host: its addresses and
// paths, its role, and how it starts. The other flags of a host are agentFlags.
var hostFlags = []string{
	"advertise-address", "advertise-port", "apiserver-bind-address", "apiserver-port", "cluster-init", "cluster-reset",
	"cluster-reset-restore-path", "config", "datastore-cafile", "datastore-certfile", "datastore-endpoint", "datastore-keyfile",
	DisableAgent, DisableAPI, "disable-controller-manager", "disable-etcd", "disable-scheduler", "etcd-snapshot-dir", "kine-tls",
	"write-kubeconfig", "write-kubeconfig-group", "write-kubeconfig-mode", "write-kubeconfig-name",
}

// defaultOf returns the default of a cluster-wide flag that is carried as a whole.
func defaultOf(flag string) (value string, carried bool) {
	if value, carried = equalFlags[flag]; !carried {
		value, carried = carriedFlags[flag]
	}
	if !carried {
		value, carried = sharedVariables[flag]
	}
	return value, carried
}

// newerFlags are classified, but K3s 1.36.3 lacks them. Only a host's K3s can tell whether it has one. With them, the flags of
// v1.36.8+k3s1 and v1.37.4+k3s1 are complete.
var newerFlags = []string{
	restrictionsFlag,
	"apiserver-lb-policy",   // a host's own, in both roles, from 1.35.12, 1.36.8 and 1.37.4 on
	"write-kubeconfig-name", // from 1.37.0 on
}

// knownFlags are all flags of K3s 1.36.3, by their long names.
var knownFlags = slices.DeleteFunc(
	slices.Concat(slices.Sorted(maps.Keys(equalFlags)), slices.Sorted(maps.Keys(carriedFlags)), argumentFlags, agentFlags, hostFlags,
		[]string{"agent-token", "agent-token-file", sanFlag}),
	func(flag string) bool { return slices.Contains(newerFlags, flag) })

// IsKnownFlag reports whether K3s 1.36.3 has a flag with this long name.
func IsKnownFlag(flag string) bool { return slices.Contains(knownFlags, flag) }

// NearestFlag returns the flag that a misspelt key probably means, or "".
func NearestFlag(key string) string { return strict.Nearest(key, knownFlags) }

// argumentKind says what happens to an argument of a component when a host is promoted.
type argumentKind int

const (
	plainArgument  argumentKind = iota // it travels as it is
	fileArgument                       // it travels with the file that it names
	hostArgument                       // each host keeps its own
	manualArgument                     // the owner sets it on each host
)

var (
	hostArguments = regexp.MustCompile(`^(advertise-.*|cert-dir|data-dir|external-hostname|force-new-cluster|initial-(advertise-peer-urls|cluster.*)|name|wal-dir)$`)
	// listenArguments belong to the host, unless they name only addresses that every host has.
	listenArguments = regexp.MustCompile(`^(bind-address|listen-.*-urls)$`)
	commonAddresses = regexp.MustCompile(`^((https?://)?(0\.0\.0\.0|127\.0\.0\.1|localhost|\[?::1?\]?)(:\d+)?(,|$))+$`)
	// keyPairArguments name the certificate of one host.
	keyPairArguments = regexp.MustCompile(`^(tls-(cert-file|private-key-file|sni-cert-key)|(peer-)?(cert|key)-file)$`)
	// notInputArguments look as if they named a file to read, and do not.
	notInputArguments = regexp.MustCompile(`(-dir|-path|-prefix|^log-file|^log-outputs|^runtime-config)$`)
	inputArguments    = regexp.MustCompile(`(file|config|certificate-authority)$`)
)

// classifyArgument returns the name and the kind of an argument such as "audit-policy-file=/etc/audit.yaml".
// The name is empty if the text has none.
func classifyArgument(text string) (name string, kind argumentKind) {
	m := argumentName.FindStringSubmatch(text)
	if m == nil {
		return "", manualArgument
	}
	name, value := m[1], text[len(m[0]):]
	switch {
	case hostArguments.MatchString(name), listenArguments.MatchString(name) && !commonAddresses.MatchString(value):
		return name, hostArgument
	case keyPairArguments.MatchString(name):
		return name, manualArgument
	case value == "", notInputArguments.MatchString(name):
		return name, plainArgument
	case strings.HasPrefix(value, "/"), inputArguments.MatchString(name):
		return name, fileArgument
	}
	return name, plainArgument
}

var (
	publicS3Flags = regexp.MustCompile(`^etcd-s3-(bucket|bucket-lookup-type|config-secret|endpoint|endpoint-ca|folder|insecure|region|retention|skip-ssl-verify|timeout)$`)
	// publicArguments are common arguments of etcd and Kubernetes that never have a secret.
	publicArguments = regexp.MustCompile(`^(anonymous-auth|audit-log-.*|authorization-mode|auto-compaction-.*|bind-address|feature-gates|` +
		`(en|dis)able-admission-plugins|listen-metrics-urls|node-cidr-mask-size.*|oidc-(client-id|issuer-url|(groups|username)-(claim|prefix))|` +
		`profiling|runtime-config|tls-(cipher-suites|min-version)|v|.*-(bytes|count|duration|inflight|interval|period|seconds|threshold|timeout|ttl))$`)
)

// mayBeSecret reports whether a carried value has to be hidden from ordinary users. An argument or a
// setting of S3 counts as secret unless it is known to be harmless.
func mayBeSecret(flag, value string) bool {
	hasLogin := strings.Contains(value, "@") // as in https://user:password@host
	switch {
	case value == "":
		return false
	case strings.HasPrefix(flag, "etcd-s3-"):
		return hasLogin || !publicS3Flags.MatchString(flag)
	case slices.Contains(argumentFlags, flag):
		name, kind := classifyArgument(value)
		if kind == fileArgument && strings.Contains(value, "/"+carriedDir+"/") {
			return false // it is the path of a private file
		}
		return hasLogin || !publicArguments.MatchString(name)
	}
	return false
}

var (
	// nestedFile matches the keys with which a kubeconfig or a component's configuration names another
	// file or a socket.
	nestedFile = regexp.MustCompile(`\b(certificate-authority|client-certificate|client-key|clientCert|clientKey|command|kubeconfig|kubeConfigFile|tokenFile|udsName)"?\s*:|unix://`)
	// nestedPlugin matches the configuration file of an admission plugin.
	nestedPlugin = regexp.MustCompile(`\bpath"?\s*:`)
)

// namesOtherFiles reports whether the file of an argument is useless without files that would not travel.
func namesOtherFiles(argument string, content []byte) bool {
	return nestedFile.Match(content) || argument == "admission-control-config-file" && nestedPlugin.Match(content)
}

// packagedManifests matches what K3s itself writes into its manifests folder at each start.
var packagedManifests = regexp.MustCompile(`^((ccm|coredns|local-storage|rolebindings|runtimes|traefik)\.yaml|metrics-server/` +
	`(aggregated-metrics-reader|auth-delegator|auth-reader|metrics-apiservice|metrics-server-deployment|metrics-server-service|resource-reader)\.yaml)$`)

// manifestFile matches the files that K3s's deploy controller heeds (shouldSkipFile in pkg/deploy).
var manifestFile = regexp.MustCompile(`(^|/)[^./][^/]*\.((?i:yaml|yml|json)|skip)$`)

// isOwnersManifest reports whether a path in the manifests folder is a manifest that K3s did not write.
func isOwnersManifest(name string) bool {
	return manifestFile.MatchString(name) && !packagedManifests.MatchString(name)
}

// isPackagedGatewayChart recognises the manifest that K3s writes from 1.37 on. The name is not enough, because the
// owner of an older K3s may install the Gateway API under it.
func isPackagedGatewayChart(name string, content []byte) bool {
	return name == "gateway-api-crd.yaml" && strings.Contains(string(content), "/static/charts/gateway-api-crd-")
}
