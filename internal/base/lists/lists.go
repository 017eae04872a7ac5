// Package lists has the few functions on slices that the standard library lacks.
package lists

import "slices"

// Find returns the first item that matches, as it stands in the list, or nil.
func Find[T any](list []T, matches func(T) bool) *T {
	if i := slices.IndexFunc(list, matches); i >= 0 {
		return &list[i]
	}
	return nil
}

// GroupBy puts the items with one key into one group. Groups and items keep their order.
func GroupBy[T any](list []T, key func(T) string) (groups [][]T) {
	place := map[string]int{}
	for _, x := range list {
		k := key(x)
		if _, seen := place[k]; !seen {
			place[k], groups = len(groups), append(groups, nil)
		}
		groups[place[k]] = append(groups[place[k]], x)
	}
	return groups
}

// Union returns the items of both lists in their order, each once.
func Union[T comparable](a, b []T) (all []T) {
	for _, item := range slices.Concat(a, b) {
		if !slices.Contains(all, item) {
			all = append(all, item)
		}
	}
	return all
}

// Without returns a copy of a list without the items of another.
func Without[T comparable](list, other []T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(item T) bool { return slices.Contains(other, item) })
}
