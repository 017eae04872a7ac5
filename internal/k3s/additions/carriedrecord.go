package additions

import (
	"maps"
	"slices"
	"strings"

	"suffrage/internal/base/lists"
)

// CarriedRecord has all carried settings, also the hidden ones. It is stored as JSON, and may have secrets.
type CarriedRecord struct {
	Settings []CarriedSetting `json:"settings"`
	// Written has digests of what Suffrage wrote to the Place Carried, by key. Anything else there is an edit of the
	// owner. While the file is replaced, the old digests come before the new ones.
	Written []map[string]string `json:"written"`
}

// CarriedSetting is a flag, or one argument of a component.
type CarriedSetting struct {
	Key string `json:"key"`
	// Flags has two flags for a secret that can also be a file. A flag without values only hides the owner's.
	Flags Flags `json:"flags"`
	// Lasting are the items of a list that a new list in config.yaml does not replace. The servers had them on their
	// command line, or under "KEY+".
	Lasting []string `json:"lasting,omitempty"`
	// Overrides is the digest of what the owner had set when the setting came. Any other value of the owner is newer.
	// OverridesAppended is that of the items which the owner had added to a list with "KEY+".
	Overrides         string `json:"overrides,omitempty"`
	OverridesAppended string `json:"overrides_appended,omitempty"`
}

func (s CarriedSetting) isPart() bool { return strings.Contains(s.Key, "=") }

func (s CarriedSetting) flag() string {
	flag, _, _ := strings.Cut(s.Key, "=")
	return flag
}

func (s CarriedSetting) values() (values []string) {
	for _, flag := range slices.Sorted(maps.Keys(s.Flags)) {
		values = append(values, s.Flags[flag]...)
	}
	return values
}

// loadCarried returns the recorded settings, with the edits that the owner has made in the file.
func (c *computation) loadCarried(present List) []CarriedSetting {
	if c.Carried == nil {
		return c.importCarried(present)
	}

	settings := slices.Clone(c.Carried.Settings)
	if c.LacksCarriedFile {
		return settings
	}

	now := c.digestByKey(present)
	isEdited := func(key string) bool {
		return !slices.ContainsFunc(c.Carried.Written, func(written map[string]string) bool { return written[key] == now[key] })
	}

	// An argument that only hides the owner's has no line of its own, so it goes with its flag.
	settings = slices.DeleteFunc(settings, func(s CarriedSetting) bool {
		line := s.Key
		if s.isPart() && len(s.values()) == 0 {
			line = s.flag()
		}
		return isEdited(line) && now[line] == ""
	})

	for _, edit := range c.splitByKey(present) {
		if !isEdited(edit.Key) {
			continue
		}

		i := slices.IndexFunc(settings, func(s CarriedSetting) bool { return s.Key == edit.Key })
		if i < 0 {
			settings = append(settings, c.overrideOwner(edit))
			continue
		}

		found, _ := present.Find(edit.flag())
		settings[i] = c.applyEdit(settings[i], edit.Flags, found.Appends)
	}
	return settings
}

// applyEdit gives a setting the values that the owner has written to the file.
func (c *computation) applyEdit(s CarriedSetting, edit Flags, appends bool) CarriedSetting {
	if !c.isList(s) {
		s.Flags = edit
		return s
	}

	items := SplitItems(edit[s.Key]...)
	if !appends {
		s.Flags, s.Lasting = edit, intersect(s.Lasting, items)
		return s
	}

	// The file showed only what the owner's list lacks. The other items are hidden, and stay.
	owners := SplitItems(texts(c.ownerValues(s.Key))...)
	shown := subtract(s.Lasting, owners)
	s.Flags = Flags{s.Key: lists.Union(subtract(SplitItems(s.values()...), shown), items)}
	s.Lasting = lists.Union(subtract(s.Lasting, shown), items)
	return s
}

// importCarried makes a record of what a promotion brings, or of the file that an earlier release wrote.
func (c *computation) importCarried(present List) (settings []CarriedSetting) {
	isReplaced := func(flag string) bool {
		return slices.ContainsFunc(present, func(a Addition) bool { return a.Flag == flag && !a.Appends })
	}

	// A list of arguments that replaces the owner's also hides those arguments that it lacks.
	all := c.splitByKey(present)
	for _, flag := range slices.Sorted(maps.Keys(c.Owner)) {
		if !c.hasParts(flag) || !isReplaced(flag) {
			continue
		}
		for _, v := range c.Owner[flag] {
			key := c.KeyOf(flag, v.Text)
			isListed := slices.ContainsFunc(all, func(s CarriedSetting) bool { return s.Key == key })
			if v.precedesCarried() && !isListed && !c.changedSinceRecord(key) {
				all = append(all, CarriedSetting{Key: key, Flags: Flags{flag: nil}})
			}
		}
	}

	for _, s := range all {
		if s.isPart() && isReplaced(s.flag()) && c.isCopyOfOwners(s) {
			continue
		}

		s = c.overrideOwner(s)
		if c.changedSinceRecord(s.Key) {
			s.Overrides, s.OverridesAppended = c.Record.Carried[s.Key], ""
		}
		if c.isList(s) {
			s.Lasting = c.findLasting(s)
		}
		settings = append(settings, s)
	}
	return settings
}

// changedSinceRecord reports whether the owner has changed a setting since an earlier release last looked at it.
func (c *computation) changedSinceRecord(key string) bool {
	return c.Record.Carried != nil && c.Record.Carried[key] != digestValues(c.ownerValues(key))
}

// isCopyOfOwners reports whether an argument is in the file only because the list there replaces the owner's.
func (c *computation) isCopyOfOwners(s CarriedSetting) bool {
	ours := digest(s.values()...)
	return ours == digestValues(c.ownerValues(s.Key)) || ours == c.Record.Carried[s.Key]
}

// findLasting returns the lasting items of a new list. Earlier releases do not tell them. All of "disable" lasts then,
// because a lost item would install that component for the whole cluster.
func (c *computation) findLasting(s CarriedSetting) []string {
	items := SplitItems(s.values()...)
	lasting, isKnown := c.Request.Lasting[s.Key]
	if !isKnown && s.Key == "disable" {
		return items
	}
	return intersect(items, lasting)
}

// overrideOwner makes a setting win over the values that the owner has now.
func (c *computation) overrideOwner(s CarriedSetting) CarriedSetting {
	owners := c.ownerValues(s.Key)
	if !c.isList(s) {
		s.Overrides = digestValues(owners)
		return s
	}

	plain, appended, _ := splitLayers(owners)
	s.Overrides, s.OverridesAppended = digestValues(plain), digestValues(appended)
	return s
}

// splitByKey returns the settings in these additions, in their order.
func (c *computation) splitByKey(list List) (settings []CarriedSetting) {
	add := func(key, flag string, values ...string) {
		i := slices.IndexFunc(settings, func(s CarriedSetting) bool { return s.Key == key })
		if i < 0 {
			i, settings = len(settings), append(settings, CarriedSetting{Key: key, Flags: Flags{}})
		}
		settings[i].Flags[flag] = append(settings[i].Flags[flag], values...)
	}

	for _, a := range list {
		if !c.hasParts(a.Flag) {
			add(c.KeyOf(a.Flag, ""), a.Flag, a.Values...)
			continue
		}
		for _, value := range a.Values {
			if value != "" { // the owner has deleted the list's last line
				add(c.KeyOf(a.Flag, value), a.Flag, value)
			}
		}
	}
	return settings
}

// digestByKey returns a digest of each setting in these additions. A list of arguments also gets an entry for its flag.
func (c *computation) digestByKey(list List) map[string]string {
	digests := map[string]string{}
	for _, s := range c.splitByKey(list) {
		digests[s.Key] = digest(s.values()...)
	}

	for _, a := range list {
		if c.hasParts(a.Flag) {
			digests[a.Flag] = digest()
		}
	}
	return digests
}
