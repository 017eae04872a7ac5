package host

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
	"suffrage/membership"
)

// delivery is what a host writes to become the same K3s server as the others.
type delivery struct {
	operation string
	// flags are the keys of carriedFile. files are in carriedDir, and manifests in K3s's folder for them.
	flags            map[string][]string
	files, manifests map[string][]byte
	// lasting is Bundle.Lasting of all senders together.
	lasting map[string][]string
	// port is the port at which the servers accept new nodes.
	port string
}

// fetchSettings gets the servers' settings for an order to start. It returns nil if there is nothing
// to write. It changes nothing, except that it removes what an interrupted order left.
func (k *K3s) fetchSettings(ctx context.Context, f durable.Folder, self string, o Order) (*delivery, error) {
	if len(o.SettingsFrom) == 0 {
		return nil, nil
	}
	if k == nil || k.Fetch == nil {
		return nil, newRefusal(BadOrder, "the agent of %s cannot fetch K3s's settings", self)
	}
	if k.isDelivered(o.Operation) { // K3s may be starting with them
		return nil, nil
	}
	// The digests never leave this function, so any key will do.
	macKey := []byte(rand.Text())
	wanted, lasting := map[string]Item{}, map[string][]string{}
	var servers []membership.CarrySource
	for _, from := range o.SettingsFrom {
		b, err := k.Fetch(ctx, from, o.Operation)
		if err != nil {
			return nil, err
		}
		for key, item := range b.Items {
			if !item.isValid(key) {
				return nil, newRefusal(membership.NotQualified, "%s sent the K3s setting %.200q, which %s does not accept: run the same version of Suffrage on both", from, key, self)
			}
			if was, has := wanted[key]; !has || was.Manual {
				wanted[key] = item
			}
		}
		for flag, items := range b.Lasting {
			lasting[flag] = append(lasting[flag], items...)
		}
		b.macKey = macKey
		servers = append(servers, membership.CarrySource{Host: from, Settings: b.Facts(), MayLack: b.EtcdOnly})
	}
	if err := checkBundleSize(wanted); err != nil {
		return nil, err
	}
	if err := k.removeCarried(f); err != nil {
		return nil, err
	}
	u, err := k.readServerUnit(ctx)
	if err != nil {
		return nil, err
	}
	settings, unread := u.Settings(k.Config)
	own, err := u.Bundle(k.Config, k.DataDir)
	if err := errors.Join(unread, err); err != nil {
		return nil, err
	}
	networks := wanted["cluster-cidr"].Values
	isDualStack := len(networks) > 0 && settings.needsTwoAddresses(networks[0].Text)
	if isDualStack && len(settings["node-ip"]) == 0 && k.Address != "" {
		return nil, newRefusal(membership.NotQualified, "K3s is dual-stack, and has no node-ip on %s: set it to %s and the host's address of the other family", self, k.Address)
	}
	own.macKey = macKey
	plan := membership.PlanCarry(own.Facts(), servers)
	// No digest says whether two tokens differ, so only this host can find that out.
	if token, sent := wanted[membership.TokenKey]; haveSamePassword(own.Items[membership.TokenKey], token) {
		plan.Carry = slices.DeleteFunc(plan.Carry, func(key string) bool { return key == membership.TokenKey })
	} else if sent && slices.Contains(own.fixed, membership.TokenKey) {
		plan.Blocked = append(plan.Blocked, "token-file")
	}
	if r := plan.Refusal(self); r != nil {
		return nil, newRefusal(r.Code, "%s: %s", r.Detail, r.NextStep())
	}
	d := newDelivery(filepath.Join(k.Config, carriedDir), append(plan.Carry, findStrayCredentials(wanted, settings)...), wanted, settings)
	d.operation, d.lasting = o.Operation, lasting
	return d, nil
}

// findStrayCredentials returns the S3 flags that only the host's AWS variables set. K3s would mix them
// with the servers' credentials, or use them where the servers use none.
func findStrayCredentials(wanted map[string]Item, own Settings) (flags []string) {
	if _, s3 := wanted["etcd-s3"]; !s3 {
		return nil
	}
	for flag := range own {
		if _, sent := wanted[flag]; !sent && strings.HasPrefix(own.Last(flag).Variable, "AWS_") {
			flags = append(flags, flag)
		}
	}
	return flags
}

// isValid reports whether an honest server could have sent this item under this key. So no sender can set a key
// that belongs to this host, or choose a path.
func (i Item) isValid(key string) bool {
	if i.Manual {
		return len(i.Values) == 0 && reportablePath.MatchString(strings.TrimPrefix(key, membership.ManifestPrefix))
	}
	flag, _, _ := strings.Cut(key, "=")
	if len(i.Values) == 0 {
		return false
	}
	if slices.Contains(argumentFlags, flag) {
		return !slices.ContainsFunc(i.Values, func(v Value) bool {
			if v.File != nil {
				own, kind := argumentKey(flag, v.Text+"/")
				return own != key || kind != fileArgument || strings.Index(v.Text, "=") != len(v.Text)-1
			}
			own, kind := argumentKey(flag, v.Text)
			return own != key || kind != plainArgument
		})
	}
	v := i.Values[0]
	name, isManifest := strings.CutPrefix(key, membership.ManifestPrefix)
	switch _, carried := defaultOf(key); {
	case len(i.Values) > 1:
		return false
	case v.File == nil:
		return carried && (key != s3CAFlag || hasOnlyInlineCertificates(v.Text)) || key == membership.SANPrefix+v.Text
	case isManifest:
		return fs.ValidPath(name) && reportablePath.MatchString(name) && isOwnersManifest(name)
	}
	return v.Text == "" && (key == s3CAFlag || slices.Contains(secretFileFlags, key))
}

// checkBundleSize refuses items whose files are too large or too many. The limits of one bundle apply to all
// senders together.
func checkBundleSize(items map[string]Item) error {
	total, manifests := 0, 0
	for key, item := range items {
		if strings.HasPrefix(key, membership.ManifestPrefix) && !item.Manual {
			manifests++
		}
		for _, v := range item.Values {
			if total += len(v.File); len(v.File) > maxCarriedFile {
				return newRefusal(membership.NotQualified, "the file of %s is larger than %d MiB: copy it yourself", key, maxCarriedFile>>20)
			}
		}
	}
	if total > maxCarriedFiles || manifests > maxManifests {
		return newRefusal(membership.NotQualified, "the K3s servers have more than %d manifests or %d MiB of files: give all servers the same manifests", maxManifests, maxCarriedFiles>>20)
	}
	return nil
}

// tokenPrefix is what K3s's long form of a token has before the password (parseToken in pkg/clientaccess).
// A server ignores the user in it.
var tokenPrefix = regexp.MustCompile(`^K10[0-9a-f]*::[^:]*:`)

// K3sPassword is the secret part of a token, which may have the form K10HASH::USER:PASSWORD.
func K3sPassword(token string) string { return tokenPrefix.ReplaceAllString(token, "") }

// haveSamePassword reports whether two tokens differ at most in their form.
func haveSamePassword(a, b Item) bool {
	return len(a.Values) > 0 && len(b.Values) > 0 &&
		K3sPassword(string(a.Values[0].File)) == K3sPassword(string(b.Values[0].File))
}

// newDelivery works out the flags, files and manifests that give these keys the servers' values. It writes
// nothing. own are the host's settings, and dir is where the files will be.
func newDelivery(dir string, keys []string, wanted map[string]Item, own Settings) *delivery {
	d := &delivery{flags: map[string][]string{}, files: map[string][]byte{}, manifests: map[string][]byte{}}
	added := map[string][]string{} // by flag, for flags whose values are separate keys
	for _, key := range keys {
		if name, is := strings.CutPrefix(key, membership.ManifestPrefix); is {
			d.manifests[name] = wanted[key].Values[0].File
			continue
		}
		values := []string{} // K3s makes no flag of an empty list
		for i, v := range wanted[key].Values {
			if v.File != nil {
				name := fmt.Sprintf("%s.%d", strings.ReplaceAll(key, "=", "."), i)
				d.files[name], v.Text = v.File, v.Text+filepath.Join(dir, name)
			}
			values = append(values, v.Text)
		}
		switch flag, _, isPart := strings.Cut(key, "="); {
		case isPart:
			added[flag] = append(added[flag], values...)
		case slices.Contains(secretFileFlags, flag) && len(values) > 0:
			d.flags[flag+"-file"] = values
		case slices.Contains(secretFileFlags, flag):
			d.flags[flag], d.flags[flag+"-file"] = []string{""}, []string{""}
		case len(values) == 0 && flagVariables[flag] != "": // only a flag overrides a variable
			fallback, _ := defaultOf(flag)
			d.flags[flag] = []string{fallback}
		default:
			d.flags[flag] = values
		}
	}
	for flag, values := range added {
		d.addToList(flag, values, keys, own[flag])
	}
	ports := Settings{}
	for flag, item := range wanted {
		for _, v := range item.Values {
			ports[flag] = []Setting{{Value: v.Text}}
		}
	}
	d.port = cmp.Or(ports.Port(), K3sPort)
	return d
}

// addToList adds carried values to a flag that takes a list. If some of the host's own values have to go, the
// drop-in replaces the list and repeats the others.
func (d *delivery) addToList(flag string, values, keys []string, own []Setting) {
	kept, replaces := []string{}, false
	for _, v := range own {
		switch key, kind := argumentKey(flag, v.Value); {
		case v.From == CommandLine: // K3s appends it anyway
		case flag != sanFlag && kind != hostArgument && slices.Contains(keys, key):
			replaces = true
		default:
			kept = append(kept, v.Value)
		}
	}
	if replaces {
		d.flags[flag] = append(kept, values...)
	} else {
		d.flags[flag+"+"] = values
	}
}

// withJoinPort returns the URL of a server with the port that the servers' settings have.
func (d *delivery) withJoinPort(server string) string {
	if d == nil {
		return server
	}
	return "https://" + net.JoinHostPort(additions.HostOf(server), d.port)
}

// listAdditions returns the carried flags, or nil without a delivery.
func (d *delivery) listAdditions() additions.List {
	if d == nil {
		return nil
	}
	list := additions.List{}
	for _, key := range slices.Sorted(maps.Keys(d.flags)) {
		list = append(list, newAddition(additions.Carried, key, d.flags[key]))
	}
	return list
}
