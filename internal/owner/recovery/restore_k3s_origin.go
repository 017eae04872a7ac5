package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/semver"
	corev1 "k8s.io/api/core/v1"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/k3s/k3srelease"
	"suffrage/internal/owner/backupfile"
	"suffrage/membership"
	"suffrage/snapshots"
)

// k3sOrigin is what a backup tells of the K3s that wrote its data.
type k3sOrigin struct {
	backupfile.K3sSetup
	// shown are the settings that the data themselves show. It is nil if the backup has all settings.
	shown *k3sconfig.Bundle
	// cipher encrypts the Secrets in the data. It is only read together with shown.
	cipher string
	// lacksSettings is true if the backup has none. Shared then has at most the encryption of Secrets and the agent token.
	lacksSettings bool
}

var (
	// k3sRelease admits only what is safe in a printed command.
	k3sRelease = regexp.MustCompile(`^v1\.(\d{1,3})\.\d{1,3}(-rc\d{1,3})?\+k3s\d{1,3}$`)
	// encryptedValue begins with the cipher and the name of the key. K3s names its keys after their cipher.
	encryptedValue = regexp.MustCompile(`^k8s:enc:(\w{1,20}):v\d:(\w{0,20})`)
)

// readK3sOrigin completes a bundle's set-up from the data. Older bundles and K3s's own snapshots have only those.
func readK3sOrigin(ctx context.Context, setup backupfile.K3sSetup, snapshot string) (k3sOrigin, error) {
	o := k3sOrigin{K3sSetup: setup, lacksSettings: setup.Shared == nil}
	server, err := findServerNode(ctx, snapshot)
	if o.Version = cmp.Or(o.Version, server.version); !k3sRelease.MatchString(o.Version) {
		o.Version = ""
	}
	if err != nil || o.Shared != nil && !o.Shared.EtcdOnly {
		return o, err
	}

	// A Node lacks the settings that came from variables, and a server need not have a Node.
	var encryption []string
	err = snapshots.Scan(ctx, snapshot, "/registry/secrets/", func(e snapshots.Entry) bool {
		m := encryptedValue.FindSubmatch(e.Value)
		if m == nil {
			return true
		}
		if o.cipher = string(m[1]); string(m[2]) == o.cipher+"key" {
			encryption = []string{"--secrets-encryption", "--secrets-encryption-provider", o.cipher}
		}
		return false
	})
	o.shown = new(k3sconfig.BundleOfNode(append(server.args, encryption...)))

	// A Node may be out of date, but the Secrets are proof. Without this setting the API server never becomes ready.
	if o.lacksSettings && encryption != nil {
		o.Shared = new(k3sconfig.BundleOfNode(encryption))
	}
	return o, err
}

// takeAgentToken puts the agent token of the data in place of the one in the settings, which a backup may lack.
func (o *k3sOrigin) takeAgentToken(record map[string]bootstrap.File) {
	const key = "agent-token"
	token, isOwn := bootstrap.AgentToken(record)
	if token == "" {
		return
	}
	for _, settings := range []*k3sconfig.Bundle{o.Shared, o.shown} {
		if settings != nil {
			delete(settings.Items, key)
		}
	}
	if !isOwn {
		return
	}
	if o.Shared == nil || o.Shared.Items == nil {
		o.Shared = new(k3sconfig.BundleOfNode(nil))
	}
	o.Shared.Items[key] = k3sconfig.Item{Values: []k3sconfig.Value{{File: []byte(token)}}}
}

// serverNode is what K3s has written into the Node of a server.
type serverNode struct {
	version string
	args    []string
}

// findServerNode returns the full server whose Node was written last, or the zero serverNode.
func findServerNode(ctx context.Context, snapshot string) (server serverNode, err error) {
	err = snapshots.Scan(ctx, snapshot, "/registry/minions/", func(e snapshots.Entry) bool {
		var node corev1.Node
		if !apiserver.DecodeStored(e.Value, &node) || node.Labels["node-role.kubernetes.io/control-plane"] != "true" {
			return true
		}
		server.version = node.Status.NodeInfo.KubeletVersion
		return json.Unmarshal([]byte(node.Annotations["k3s.io/node-args"]), &server.args) != nil
	})
	return server, err
}

// installLine returns the line that installs this K3s, and does not start it, even at a boot. A start would make an empty
// cluster. INSTALL_K3S_SKIP_ENABLE would not reload systemd.
func (o k3sOrigin) installLine() string {
	return "curl -sfL https://get.k3s.io | INSTALL_K3S_VERSION=" + cmp.Or(o.Version, "VERSION") + " INSTALL_K3S_SKIP_START=true sh -" +
		" && " + advice.Sudo("systemctl disable k3s").String()
}

// adviseInstall returns the next steps for a host that lacks a K3s for the data.
func (o k3sOrigin) adviseInstall() string {
	what := "K3s " + cmp.Or(o.Version, "of its old version")
	return "  → Install " + what + ", and do not start it:\n    " + o.installLine() + "\n  → Then run the same command again"
}

// checkVersion refuses a K3s whose etcd is known to be too old for data with this storage version. etcd 3.5 writes none. The
// K3s that wrote the data can always restore them.
func (o k3sOrigin) checkVersion(installed, storage string, members []snapshots.Member) error {
	etcd := strings.TrimPrefix(semver.MajorMinor("v"+storage), "v")
	isFromK3s := slices.ContainsFunc(members, func(m snapshots.Member) bool { return membership.NodeOfMember(m.Name) != m.Name })
	canOpen := func(version string) bool {
		r, isKnown := k3srelease.Find(version)
		wroteThem := isFromK3s && version == o.Version
		return !isKnown || r.HasEtcd(etcd) || wroteThem
	}
	if etcd == "" || canOpen(installed) {
		return nil
	}

	if o.Version == "" || !canOpen(o.Version) {
		o.Version = k3srelease.FirstWithEtcd(etcd)
	}
	problem := fmt.Sprintf("K3s on this host is %s, and its etcd cannot open data of etcd %s", installed, etcd)
	if o.Version == "" {
		return fmt.Errorf("%s\n  → Install a K3s with that etcd, and do not start it. Then run the same command again", problem)
	}
	return fmt.Errorf("%s\n%s", problem, o.adviseInstall())
}

// describeVersion returns a note if the installed K3s is not that of the data, or "".
func (o k3sOrigin) describeVersion(installed string) string {
	if o.Version == "" || installed == "" || installed == o.Version {
		return ""
	}
	note := fmt.Sprintf("The data are from K3s %s, and this host has %s.", o.Version, installed)
	switch step := minorOfK3s(installed) - minorOfK3s(o.Version); {
	case step < 0:
		note += " KUBERNETES SUPPORTS NO DOWNGRADE."
	case step > 1:
		note += " KUBERNETES SUPPORTS NO UPGRADE THAT SKIPS A MINOR VERSION."
	default:
		return note
	}
	return note + " To install the old version, cancel now, and run:\n  " + o.installLine()
}

// minorOfK3s returns 0 for an unknown version.
func minorOfK3s(version string) int {
	m := k3sRelease.FindStringSubmatch(version)
	if m == nil {
		return 0
	}
	minor, _ := strconv.Atoi(m[1]) // digits, by the pattern
	return minor
}
