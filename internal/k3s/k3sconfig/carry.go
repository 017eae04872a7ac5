package k3sconfig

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

	"suffrage/internal/base/advice"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3scarry"
)

// Delivery is what a host writes to become the same K3s server as the others.
type Delivery struct {
	operation string
	// flags are the keys of carriedFile. files are in carriedDir, and manifests in K3s's folder for them.
	flags            map[string][]string
	files, manifests map[string][]byte
	// lasting is Bundle.Lasting of all senders together.
	lasting map[string][]string
	// port is the port at which the servers accept new nodes.
	port string
}

// RefusedError says why this host cannot take the servers' settings.
type RefusedError struct{ Err error }

func (e *RefusedError) Error() string { return e.Err.Error() }
func (e *RefusedError) Unwrap() error { return e.Err }

func newRefusal(format string, args ...any) error {
	return &RefusedError{advice.Errorf(format, args...)}
}

// Fetch gets the settings of another server for an operation.
type Fetch func(ctx context.Context, host, operation string) (Bundle, error)

// PlanDelivery gets the settings of the senders for the host self. It returns nil if they are on the disk already. It changes
// nothing, except that it removes what an interrupted operation has left.
func (k Home) PlanDelivery(ctx context.Context, self, operation string, senders []string, fetch Fetch) (*Delivery, error) {
	if k.isDelivered(operation) { // K3s may be starting with them
		return nil, nil
	}
	// The digests never leave this function, so any key will do.
	macKey := []byte(rand.Text())
	wanted, lasting := map[string]Item{}, map[string][]string{}
	var servers []k3scarry.Source
	for _, from := range senders {
		b, err := fetch(ctx, from, operation)
		if err != nil {
			return nil, err
		}
		for key, item := range b.Items {
			if !item.isValid(key) {
				return nil, newRefusal("%s sent the K3s setting %.200q, which %s does not accept: run the same version of Suffrage on both",
					from, key, self)
			}
			if was, has := wanted[key]; !has || was.Manual {
				wanted[key] = item
			}
		}
		for flag, items := range b.Lasting {
			lasting[flag] = append(lasting[flag], items...)
		}
		b.macKey = macKey
		servers = append(servers, k3scarry.Source{Host: from, Settings: b.Facts(), MayLack: b.EtcdOnly})
	}
	if err := checkBundleSize(wanted); err != nil {
		return nil, err
	}
	if err := k.RemoveCarried(); err != nil {
		return nil, err
	}
	u, err := k.ReadUnit(ctx)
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
		return nil, newRefusal("K3s is dual-stack, and has no node-ip on %s: set it to %s and the host's address of the other family",
			self, k.Address)
	}
	own.macKey = macKey
	plan := k3scarry.NewPlan(own.Facts(), servers)
	// No digest says whether two tokens differ, so only this host can find that out.
	if token, sent := wanted[k3scarry.TokenKey]; haveSamePassword(own.Items[k3scarry.TokenKey], token) {
		plan.Carry = slices.DeleteFunc(plan.Carry, func(key string) bool { return key == k3scarry.TokenKey })
	} else if sent && slices.Contains(own.fixed, k3scarry.TokenKey) {
		plan.Blocked = append(plan.Blocked, "token-file")
	}
	if obstacle := plan.Obstacle(self); obstacle != nil {
		return nil, newRefusal("%s", obstacle.String())
	}
	if slices.ContainsFunc(plan.Carry, IsSharedVariable) && !slices.ContainsFunc(u.EnvironmentFiles, isCarriedVariablesFile) {
		return nil, newRefusal("%s on %s would not get the servers' variables for flannel: run %s",
			u.Name, self, advice.Sudo("suffrage standby prepare").On(self))
	}
	d := newDelivery(filepath.Join(k.Config, carriedDir), append(plan.Carry, findStrayCredentials(wanted, settings)...), wanted, settings)
	d.operation, d.lasting = operation, lasting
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
		return len(i.Values) == 0 && reportablePath.MatchString(strings.TrimPrefix(key, k3scarry.ManifestPrefix))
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
	name, isManifest := strings.CutPrefix(key, k3scarry.ManifestPrefix)
	switch _, carried := defaultOf(key); {
	case len(i.Values) > 1:
		return false
	case v.File == nil:
		return carried && (key != s3CAFlag || hasOnlyInlineCertificates(v.Text)) || key == k3scarry.SANPrefix+v.Text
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
		if strings.HasPrefix(key, k3scarry.ManifestPrefix) && !item.Manual {
			manifests++
		}
		for _, v := range item.Values {
			if total += len(v.File); len(v.File) > maxCarriedFile {
				return newRefusal("the file of %s is larger than %d MiB: copy it yourself", key, maxCarriedFile>>20)
			}
		}
	}
	if total > maxCarriedFiles || manifests > maxManifests {
		return newRefusal("the K3s servers have more than %d manifests or %d MiB of files: give all servers the same manifests",
			maxManifests, maxCarriedFiles>>20)
	}
	return nil
}

// tokenPrefix is what K3s's long form of a token has before the password (parseToken in pkg/clientaccess).
// A server ignores the user in it.
var tokenPrefix = regexp.MustCompile(`^K10[0-9a-f]*::[^:]*:`)

// Password is the secret part of a token, which may have the form K10HASH::USER:PASSWORD.
func Password(token string) string { return tokenPrefix.ReplaceAllString(token, "") }

// haveSamePassword reports whether two tokens differ at most in their form.
func haveSamePassword(a, b Item) bool {
	return len(a.Values) > 0 && len(b.Values) > 0 &&
		Password(string(a.Values[0].File)) == Password(string(b.Values[0].File))
}

// newDelivery works out the flags, files and manifests that give these keys the servers' values. It writes
// nothing. own are the host's settings, and dir is where the files will be.
func newDelivery(dir string, keys []string, wanted map[string]Item, own Settings) *Delivery {
	d := &Delivery{flags: map[string][]string{}, files: map[string][]byte{}, manifests: map[string][]byte{}}
	added := map[string][]string{} // by flag, for flags whose values are separate keys
	for _, key := range keys {
		if name, is := strings.CutPrefix(key, k3scarry.ManifestPrefix); is {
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
		case len(values) == 0 && (flagVariables[flag] != "" || IsSharedVariable(flag)): // only a value overrides a variable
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
	d.port = cmp.Or(ports.Port(), DefaultPort)
	return d
}

// addToList adds carried values to a flag that takes a list. If some of the host's own values have to go, the
// drop-in replaces the list and repeats the others.
func (d *Delivery) addToList(flag string, values, keys []string, own []Setting) {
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

// WithJoinPort returns the URL of a server with the port that the servers' settings have.
func (d *Delivery) WithJoinPort(server string) string {
	if d == nil {
		return server
	}
	return "https://" + net.JoinHostPort(additions.HostOf(server), d.port)
}

// listAdditions returns the carried flags, or nil without a delivery.
func (d *Delivery) listAdditions() additions.List {
	if d == nil {
		return nil
	}
	list := additions.List{}
	for _, key := range slices.Sorted(maps.Keys(d.flags)) {
		list = append(list, newAddition(additions.Carried, key, d.flags[key]))
	}
	return list
}
