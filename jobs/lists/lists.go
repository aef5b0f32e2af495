// Package lists has the operations on slices that package slices lacks.
package lists

import "iter"

// Set returns the distinct items of a list.
func Set[T comparable](list []T) map[T]bool {
	set := make(map[T]bool, len(list))
	for _, item := range list {
		set[item] = true
	}
	return set
}

// Groups iterates over the longest parts of a list in which all items have the same key. Sort the list to get each key once.
func Groups[List ~[]T, T any, Key comparable](list List, keyOf func(*T) Key) iter.Seq2[Key, List] {
	return func(yield func(Key, List) bool) {
		for rest := list; len(rest) > 0; {
			key, n := keyOf(&rest[0]), 1
			for n < len(rest) && keyOf(&rest[n]) == key {
				n++
			}
			if !yield(key, rest[:n:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// TrueFirst compares two conditions for a sort in which the items that meet them come first.
func TrueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
