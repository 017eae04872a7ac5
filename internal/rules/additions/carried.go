package additions

import (
	"maps"
	"slices"
	"strings"
)

// The CarriedRecord has the settings that came with the vote, and the Place Carried has those that K3s needs now. So a
// newer value of the owner only hides a carried one. The record changes in three ways: a promotion replaces it, the
// owner edits that Place, or all other voters have a newer value.

const carriedReason = "it came from the other servers with the vote"

// Flags has the values of some of K3s's flags, by their long names.
type Flags map[string][]string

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

// Packed is a setting in the form in which it travels between servers.
type Packed struct {
	// Digest is the one that the servers report for it. It is empty for K3s's default.
	Digest string
	// Flags name copies of the setting's files, and Files has the contents of those copies, by name.
	Flags Flags
	Files map[string][]byte
}

// addCarried adds the carried settings that the owner's newer values do not hide. The token has rules of its own.
func (c *computation) addCarried() {
	isCarried := func(a Addition) bool { return a.Place == Carried && a.Flag != "token-file" }
	if c.Role == Undecided || c.Role == Agent {
		c.keep(carriedReason, isCarried)
		return
	}

	present := c.Present.Filter(isCarried)
	c.out.Record.Carried = nil
	if c.Carried == nil && len(present) == 0 {
		return
	}

	settings := c.loadCarried(present)
	for i, s := range settings {
		settings[i] = c.followVoters(s)
	}

	next := c.showCarried(settings)
	c.out.Additions = append(c.out.Additions, next...)

	// After a leave nobody would bring a hidden setting back.
	if c.Request.Leave {
		c.out.Carried = nil
		return
	}

	written := []map[string]string{c.digestByKey(present), c.digestByKey(next)}
	c.out.Carried = &CarriedRecord{Settings: settings, Written: slices.CompactFunc(written, maps.Equal)}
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
	s.Flags = Flags{s.Key: union(subtract(SplitItems(s.values()...), shown), items)}
	s.Lasting = union(subtract(s.Lasting, shown), items)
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

// hasNewerValue reports whether the owner has set another value since the setting came. A deleted one leaves a gap.
func (c *computation) hasNewerValue(s CarriedSetting) bool {
	owners := c.ownerValues(s.Key)
	if !c.isList(s) {
		return isNewer(owners, s.Overrides)
	}

	plain, appended, later := splitLayers(owners)
	return isNewer(plain, s.Overrides) || isNewer(appended, s.OverridesAppended) || len(later) > 0
}

func isNewer(owners []Value, overridden string) bool {
	return len(owners) > 0 && digestValues(owners) != overridden
}

// followVoters makes the owner's newer value the carried one if all other voters have it too. So an outdated value
// never returns.
func (c *computation) followVoters(s CarriedSetting) CarriedSetting {
	if c.Fleet.AllVotersHave == nil || !c.hasNewerValue(s) {
		return s
	}

	owners := c.ownerValues(s.Key)
	candidates := []Flags{c.ownerFlags(s.Key)}
	_, appended, later := splitLayers(owners)
	if c.isList(s) { // the others may combine it with their command line
		candidates = append(candidates, Flags{s.Key: union(c.combineList(s), SplitItems(texts(later)...))})
	}

	carried, isComparable := c.Pack(c.DataDir, s.Key, s.Flags)
	for _, candidate := range candidates {
		newer, travels := c.Pack(c.DataDir, s.Key, candidate)
		isCarriedAlready := isComparable && newer.Digest == carried.Digest
		if !travels || isCarriedAlready || !c.Fleet.AllVotersHave(s.Key, newer.Digest) {
			continue
		}

		s.Flags = newer.Flags
		if c.isList(s) {
			added := SplitItems(texts(slices.Concat(appended, later))...)
			s.Lasting = intersect(union(s.Lasting, added), SplitItems(s.values()...))
		}

		if c.out.Files == nil {
			c.out.Files = map[string][]byte{}
		}
		maps.Copy(c.out.Files, newer.Files)
		break
	}
	return s
}

// showCarried returns what the Place Carried needs for these settings.
func (c *computation) showCarried(settings []CarriedSetting) (shown List) {
	show := func(flag string, values []string, appends bool) {
		if appends && len(values) == 0 {
			return
		}

		alias := c.Owner.Last(flag).Alias
		shown = append(shown, Addition{Flag: flag, Alias: alias, Values: values, Appends: appends, Place: Carried, Reason: carriedReason})
	}

	parts := map[string][]CarriedSetting{}
	for _, s := range settings {
		isChanged := c.hasNewerValue(s)
		switch {
		case isChanged && c.isList(s):
			values, appends := c.showList(s)
			show(s.Key, values, appends)
		case isChanged: // it is hidden
		case s.isPart():
			parts[s.flag()] = append(parts[s.flag()], s)
		default:
			for _, flag := range slices.Sorted(maps.Keys(s.Flags)) {
				show(flag, s.Flags[flag], false)
			}
		}
	}

	for _, flag := range slices.Sorted(maps.Keys(parts)) {
		values, appends := c.showParts(flag, parts[flag])
		show(flag, values, appends)
	}
	return shown
}

// combineList returns the items that K3s should have read up to the Place Carried. As on the servers that the list came
// from, a new list in the owner's files replaces only the items that were in such a list.
func (c *computation) combineList(s CarriedSetting) []string {
	plain, appended, later := splitLayers(c.ownerValues(s.Key))
	items := SplitItems(s.values()...)

	switch {
	case isNewer(plain, s.Overrides):
		items = union(SplitItems(texts(slices.Concat(plain, appended))...), s.Lasting)
	case isNewer(appended, s.OverridesAppended):
		items = union(items, SplitItems(texts(appended)...))
	}

	// K3s adds these by itself, and rejects a network that it gets twice.
	return subtract(items, SplitItems(texts(later)...))
}

// showList adds to the owner's list if that is enough, and otherwise replaces it.
func (c *computation) showList(s CarriedSetting) (values []string, appends bool) {
	plain, appended, _ := splitLayers(c.ownerValues(s.Key))
	owners := SplitItems(texts(slices.Concat(plain, appended))...)
	items := c.combineList(s)

	if isNewer(plain, s.Overrides) {
		return subtract(items, owners), true
	}
	return items, false
}

// showParts adds arguments to the owner's. To override one of those it replaces the list, and repeats the others.
func (c *computation) showParts(flag string, parts []CarriedSetting) (values []string, appends bool) {
	var copies []string
	appends = true
	for _, v := range c.Owner[flag] {
		isOverridden := slices.ContainsFunc(parts, func(s CarriedSetting) bool { return s.Key == c.KeyOf(flag, v.Text) })
		switch {
		case !v.precedesCarried():
		case isOverridden:
			appends = false
		default:
			copies = append(copies, v.Text)
		}
	}

	for _, s := range parts {
		values = append(values, s.values()...)
	}
	if appends {
		return values, true
	}
	return append(copies, values...), false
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

// ownerValues returns the owner's values of one setting.
func (c *computation) ownerValues(key string) (values []Value) {
	for _, flag := range slices.Sorted(maps.Keys(c.Owner)) {
		for _, v := range c.Owner[flag] {
			if c.KeyOf(flag, v.Text) == key {
				values = append(values, v)
			}
		}
	}
	return values
}

// ownerFlags is ownerValues by flag.
func (c *computation) ownerFlags(key string) Flags {
	flags := Flags{}
	for flag, values := range c.Owner {
		for _, v := range values {
			if c.KeyOf(flag, v.Text) == key {
				flags[flag] = append(flags[flag], v.Text)
			}
		}
	}
	return flags
}

// hasParts reports whether each value of a flag is a setting of its own, as a component's arguments are.
func (c *computation) hasParts(flag string) bool { return strings.Contains(c.KeyOf(flag, ""), "=") }

// isList reports whether a setting is a whole list, such as "disable".
func (c *computation) isList(s CarriedSetting) bool { return !s.isPart() && c.IsList(s.Key) }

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
