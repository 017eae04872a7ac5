package additions

import (
	"maps"
	"slices"
)

// addCarried keeps the carried settings, except those that the owner has changed since they came. A value that the
// owner deletes leaves a gap, so the carried one stays.
func (c *computation) addCarried() {
	const reason = "it came from the other servers with the vote"
	isCarried := func(a Addition) bool { return a.Place == Carried && a.Flag != "token-file" }
	carried := c.Present.Filter(isCarried)
	switch {
	case len(carried) == 0:
		c.out.Record.Carried = nil
		return
	case c.Role == Undecided, c.Role == Agent:
		c.keep(reason, isCarried)
		return
	}
	now, before := c.digestOwner(), c.Record.Carried
	if before == nil {
		before = now
	}
	c.out.Record.Carried = maps.Clone(before)
	maps.Copy(c.out.Record.Carried, now)
	for _, a := range carried {
		if a, stays := c.yield(a, before, now); stays {
			a.Reason = reason
			c.out.Additions = append(c.out.Additions, a)
		}
	}
}

// digestOwner returns a digest of each of the owner's settings.
func (c *computation) digestOwner() map[string]string {
	values := map[string][]string{}
	for _, flag := range slices.Sorted(maps.Keys(c.Owner)) {
		for _, v := range c.Owner[flag] {
			key := c.KeyOf(flag, v.Text)
			values[key] = append(values[key], v.Text)
		}
	}
	digests := map[string]string{}
	for key, texts := range values {
		digests[key] = digest(texts...)
	}
	return digests
}

// yield gives way to the owner's changes in one carried flag, and reports whether anything is left to add. A list that
// replaces the owner's has copies of those values that it does not override, and the copies follow the owner.
func (c *computation) yield(a Addition, before, now map[string]string) (_ Addition, stays bool) {
	isChanged := func(value string) bool {
		key := c.KeyOf(a.Flag, value)
		return now[key] != "" && now[key] != before[key]
	}
	ours := map[string][]string{}
	for _, value := range a.Values {
		key := c.KeyOf(a.Flag, value)
		ours[key] = append(ours[key], value)
	}
	var values, owners []string
	for _, value := range a.Values {
		key := c.KeyOf(a.Flag, value)
		if isDeletedCopy := !a.Appends && now[key] == "" && digest(ours[key]...) == before[key]; isDeletedCopy {
			delete(c.out.Record.Carried, key)
		} else if !isChanged(value) {
			values = append(values, value)
		}
	}
	isTouched := len(values) < len(a.Values)
	for _, v := range c.Owner[a.Flag] {
		if a.Appends || v.Source != File && v.Source != LateFile {
			continue
		}
		if owners = append(owners, v.Text); isChanged(v.Text) {
			values, isTouched = append(values, v.Text), true
		}
	}
	a.Values = values
	return a, !isTouched || !slices.Equal(slices.Sorted(slices.Values(values)), slices.Sorted(slices.Values(owners)))
}
