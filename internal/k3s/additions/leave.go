package additions

import (
	"maps"
	"slices"
)

// After a leave nobody brings a hidden setting back once the owner's value is gone again. So the Place Carried gets
// those that equal the owner's, and Result.Hidden has the others.

// HiddenFile has Result.Hidden. The path begins in K3s's directory of drop-ins, and K3s ignores its folder.
const HiddenFile = CarriedFolder + "/hidden.yaml"

// addCarriedForGood is addCarried for a leave.
func (c *computation) addCarriedForGood(settings []CarriedSetting) {
	for i, s := range settings {
		if c.hasNewerValue(s) && c.equalsOwners(s) {
			settings[i] = c.overrideOwner(s)
		}
	}
	c.out.Additions = append(c.out.Additions, c.showCarried(settings)...)
	c.out.Carried = nil

	hidden := Flags{}
	for _, s := range settings {
		for flag, values := range s.Flags {
			if c.isHidden(s) && len(values) > 0 {
				hidden[flag] = append(hidden[flag], values...)
			}
		}
	}
	for _, flag := range slices.Sorted(maps.Keys(hidden)) {
		c.out.Hidden = append(c.out.Hidden, Addition{Flag: flag, Values: hidden[flag], Appends: c.hasParts(flag), Place: Carried})
	}
}

// equalsOwners reports whether K3s would start in the same way with the carried value as with the owner's.
func (c *computation) equalsOwners(s CarriedSetting) bool {
	carried, isComparable := c.Pack(c.DataDir, s.Key, s.Flags)
	return slices.ContainsFunc(c.listOwnersForms(s), func(owners Flags) bool {
		packed, travels := c.Pack(c.DataDir, s.Key, owners)
		return maps.EqualFunc(owners, s.Flags, slices.Equal) || isComparable && travels && packed.Digest == carried.Digest
	})
}

// isHidden reports whether the Place Carried lacks a part of a setting.
func (c *computation) isHidden(s CarriedSetting) bool {
	if !c.hasNewerValue(s) || !c.isList(s) {
		return c.hasNewerValue(s)
	}
	shown, _ := c.showList(s)
	return len(subtract(SplitItems(s.values()...), shown)) > 0
}
