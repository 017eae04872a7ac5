package additions

import (
	"maps"
	"slices"
	"strings"

	"suffrage/internal/base/lists"
)

// The CarriedRecord has the settings that came with the vote, and the Place Carried has those that K3s needs now. So a
// newer value of the owner only hides a carried one. The record changes in three ways: a promotion replaces it, the
// owner edits that Place, or all other voters have a newer value.

const carriedReason = "it came from the other servers with the vote"

// Flags has the values of some of K3s's flags, by their long names.
type Flags map[string][]string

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

	if c.Request.Leave {
		c.addCarriedForGood(settings)
		return
	}

	next := c.showCarried(settings)
	c.out.Additions = append(c.out.Additions, next...)

	written := []map[string]string{c.digestByKey(present), c.digestByKey(next)}
	c.out.Carried = &CarriedRecord{Settings: settings, Written: slices.CompactFunc(written, maps.Equal)}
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

	_, appended, later := splitLayers(c.ownerValues(s.Key))
	carried, isComparable := c.Pack(c.DataDir, s.Key, s.Flags)
	for _, candidate := range c.listOwnersForms(s) {
		newer, travels := c.Pack(c.DataDir, s.Key, candidate)
		isCarriedAlready := isComparable && newer.Digest == carried.Digest
		if !travels || isCarriedAlready || !c.Fleet.AllVotersHave(s.Key, newer.Digest) {
			continue
		}

		s.Flags = newer.Flags
		if c.isList(s) {
			added := SplitItems(texts(slices.Concat(appended, later))...)
			s.Lasting = intersect(lists.Union(s.Lasting, added), SplitItems(s.values()...))
		}

		if c.out.Files == nil {
			c.out.Files = map[string][]byte{}
		}
		maps.Copy(c.out.Files, newer.Files)
		break
	}
	return s
}

// listOwnersForms returns the owner's value of a setting, in each form in which other servers may have it.
func (c *computation) listOwnersForms(s CarriedSetting) []Flags {
	forms := []Flags{c.ownerFlags(s.Key)}
	if c.isList(s) { // the others may combine it with their command line
		_, _, later := splitLayers(c.ownerValues(s.Key))
		forms = append(forms, Flags{s.Key: lists.Union(c.combineList(s), SplitItems(texts(later)...))})
	}
	return forms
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
		items = lists.Union(SplitItems(texts(slices.Concat(plain, appended))...), s.Lasting)
	case isNewer(appended, s.OverridesAppended):
		items = lists.Union(items, SplitItems(texts(appended)...))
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
