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
