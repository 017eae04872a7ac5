package membership

import (
	"slices"
	"time"
)

// only returns the items that match, in a new list.
func only[T any](list []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool { return !matches(x) })
}

// every reports whether all items match.
func every[T any](list []T, matches func(T) bool) bool {
	return !slices.ContainsFunc(list, func(x T) bool { return !matches(x) })
}

// count returns how many items match.
func count[T any](list []T, matches func(T) bool) int {
	n := 0
	for _, x := range list {
		if matches(x) {
			n++
		}
	}
	return n
}

// sum adds up a number of each item.
func sum[T any, N ~int64 | ~float64](list []T, of func(T) N) (total N) {
	for _, x := range list {
		total += of(x)
	}
	return total
}

// each calls a function for each item and returns the results.
func each[T, R any](list []T, of func(T) R) []R {
	var out []R
	for _, x := range list {
		out = append(out, of(x))
	}
	return out
}

// subsets returns every choice of n items. Each keeps the order of the list.
func subsets[T any](list []T, n int) (out [][]T) {
	if n == 0 {
		return [][]T{nil}
	}
	for i := n - 1; i < len(list); i++ {
		for _, before := range subsets(list[:i], n-1) {
			out = append(out, append(before, list[i]))
		}
	}
	return out
}

// trueFirst compares two conditions for sorting: true comes before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// earlier returns the earlier of two times. With it, no age is negative after a clock was set back.
func earlier(a, b time.Time) time.Time {
	return slices.MinFunc([]time.Time{b, a}, time.Time.Compare)
}
