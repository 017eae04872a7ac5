package k3sconfig

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/text"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3scarry"
)

// A restore brings a server the settings of a backup as a promotion brings those of the other servers. But it only fills
// gaps: the owner is there, so a value of theirs is named and stays.

const (
	s3Flag = "etcd-s3"
	// restoreOperation stands for an operation's ID in the receipt.
	restoreOperation = "restore"
	// maxShownValue is in bytes.
	maxShownValue = 200
)

// Comparison holds the settings of a backup against those of a host. Its lines are for people, and have no secret.
type Comparison struct {
	// Lacking are the settings that only the backup has, as lines of K3s's config.yaml where that is possible.
	Lacking []string
	// Differing are those that the host has with another value.
	Differing []string
	// Unsaved are those that the old server had, but that neither the backup nor the host has.
	Unsaved []string
	// LacksS3 says that the old server saved snapshots to S3, and that the host does not. That is not among Lacking: K3s
	// prunes the bucket for all servers, so a rehearsal would delete the snapshots of the real cluster.
	LacksS3 bool
	// LacksNodeIP says that the backup's pod networks are dual-stack, and that K3s would have to find both addresses itself.
	LacksNodeIP bool

	lackingKeys []string
}

// CompareSaved compares the settings of a backup with this host's. With replacesCarried it leaves out what was carried
// to this host before, as AddSaved does.
func (k Home) CompareSaved(ctx context.Context, saved Bundle, replacesCarried bool) (Comparison, error) {
	u, err := k.ReadUnit(ctx)
	if err != nil {
		return Comparison{}, err
	}
	if checkBundleSize(saved.Items) != nil { // no server has written that
		saved = saved.WithoutFiles()
	}
	var without []string
	if replacesCarried {
		without = append(without, carriedFile)
	}
	given, err := u.Settings(k.Config, without...)
	if err != nil {
		return Comparison{}, err
	}
	own := u.newCollector(given, k.DataDir)
	own.addSettings()
	if err := own.addManifests(); err != nil {
		return Comparison{}, fmt.Errorf("host: read the manifests in %s: %w", k.manifestsDir(), err)
	}
	c := own.compare(saved)
	networks := saved.Items["cluster-cidr"].Values
	c.LacksNodeIP = len(networks) > 0 && given.needsTwoAddresses(networks[0].Text) && len(given["node-ip"]) == 0
	return c, nil
}

func (c *collector) compare(saved Bundle) (out Comparison) {
	setAt := map[string]string{} // also of a default, which is no item
	for flag, values := range c.settings {
		for _, v := range values {
			if v.Value != "" {
				setAt[settingKey(flag, v.Value)] = c.unit.describeSetting(flag, v)
			}
		}
	}

	keys := slices.AppendSeq(slices.Collect(maps.Keys(saved.Items)), maps.Keys(c.Items))
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
		want, isSaved := saved.Items[key]
		have, isHere := c.Items[key]
		isSet := isHere || setAt[key] != ""
		cannotTravel := isSaved && (want.Manual || !want.isValid(key))
		addsUp := strings.HasPrefix(key, k3scarry.SANPrefix) || strings.HasPrefix(key, k3scarry.ManifestPrefix)
		switch {
		case key == k3scarry.TokenKey, want.equals(have): // the restore chooses the token by the data
		case cannotTravel && !isSet:
			out.Unsaved = append(out.Unsaved, clipLine(key))
		case cannotTravel, have.Manual, !isSaved && (addsUp || saved.EtcdOnly):
		case isSet:
			out.Differing = append(out.Differing, describeDifference(key, want, have, setAt[key]))
		case key == s3Flag:
			out.LacksS3 = true
		default:
			out.Lacking, out.lackingKeys = append(out.Lacking, describeItem(key, want)), append(out.lackingKeys, key)
		}
	}
	return out
}

func (i Item) equals(other Item) bool {
	return i.Manual == other.Manual && slices.EqualFunc(i.Values, other.Values, func(a, b Value) bool {
		return a.Text == b.Text && bytes.Equal(a.File, b.File)
	})
}

// describeItem returns "flag: value", unless the value is a file or may be secret.
func describeItem(key string, item Item) string {
	flag, _, _ := strings.Cut(key, "=")
	switch value, isShown := item.publicValue(flag); {
	case isShown:
		return clipLine(flag + ": " + value)
	case item.Values[0].File != nil:
		return clipLine(key) + " (a file)"
	}
	return clipLine(key) + " (its value may be secret)"
}

func describeDifference(key string, saved, here Item, place string) string {
	flag, _, _ := strings.Cut(key, "=")
	if place != "" {
		place = " (" + place + ")"
	}
	was, showsSaved := saved.publicValue(flag)
	is, showsHere := here.publicValue(flag)
	if !showsSaved || !showsHere {
		return clipLine(key) + " has another value here" + place
	}
	return fmt.Sprintf("%s: the backup has %s, and this host has %s%s", clipLine(flag), clipLine(was), clipLine(is), place)
}

// publicValue returns an item's values as text, unless one is a file or may be secret.
func (i Item) publicValue(flag string) (value string, isPublic bool) {
	var values []string
	for _, v := range i.Values {
		if v.File != nil || mayBeSecret(flag, v.Text) {
			return "", false
		}
		values = append(values, v.Text)
	}
	if len(values) == 0 {
		return "the default", true
	}
	return strings.Join(values, ","), true
}

func clipLine(s string) string { return text.Clip(text.Line(s), maxShownValue) }

// AddSaved gives this host the settings, files and manifests of a backup that it lacks. They replace all that was carried
// before. forGood is for a K3s without a vote, whose additions nobody computes again. A second call repeats the first.
func (k Home) AddSaved(ctx context.Context, saved Bundle, forGood bool) error {
	if err := k.removeDelivery(); err != nil {
		return err
	}
	c, err := k.CompareSaved(ctx, saved, false)
	if err != nil || len(c.lackingKeys) == 0 {
		return err
	}
	u, err := k.ReadUnit(ctx)
	if err != nil {
		return err
	}
	given, err := u.Settings(k.Config)
	if err != nil {
		return err
	}

	d := newDelivery(filepath.Join(k.Config, carriedDir), c.lackingKeys, saved.Items, given)
	d.operation = restoreOperation
	if err := k.WriteCarriedFiles(d); err != nil {
		return err
	}
	return u.request(ctx, k.folder(k.Config), k.Config, additions.Voter,
		additions.Request{Carried: d.listAdditions(), Lasting: saved.Lasting, Leave: forGood})
}

// WithoutFiles returns the bundle without the items that have a file. It still names them.
func (b Bundle) WithoutFiles() Bundle {
	b.Items = maps.Clone(b.Items)
	for key, item := range b.Items {
		if !slices.Contains(secretFileFlags, key) && slices.ContainsFunc(item.Values, func(v Value) bool { return v.File != nil }) {
			b.Items[key] = Item{Manual: true}
		}
	}
	return b
}

// BundleOfNode returns what the arguments of a server's Node show of its cluster-wide settings. K3s splits each flag from
// its value there, and hides secrets (pkg/nodeconfig). So only public settings get a value.
func BundleOfNode(args []string) Bundle {
	given := Settings{}
	for i, word := range args {
		flag, _ := resolveAlias(strings.TrimLeft(word, "-"))
		if !strings.HasPrefix(word, "-") {
			continue
		}
		value := "true"
		if i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") {
			value = args[i+1]
		}
		given[flag] = append(given[flag], Setting{Value: value})
	}

	c := collector{Bundle: Bundle{Items: map[string]Item{}, EtcdOnly: true}, settings: given} // it may lack any setting
	for flag, fallback := range equalFlags {
		c.addWholeFlag(flag, fallback)
	}
	for key := range given.ClusterWide() {
		if _, has := c.Items[key]; !has {
			c.addValue(key, Value{}, false)
		}
	}
	return c.Bundle
}
