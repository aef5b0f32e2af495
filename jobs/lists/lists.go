// Package lists has the operations on slices that package slices lacks.
package lists

import (
	"iter"
	"slices"
)

// Set returns the distinct items of a list.
func Set[T comparable](list []T) map[T]bool {
	set := make(map[T]bool, len(list))
	for _, item := range list {
		set[item] = true
	}
	return set
}

// Map returns the result of convert for each item, in order. It returns nil for an empty list, which JSON encodes as null.
func Map[T, U any](list []T, convert func(T) U) []U {
	converted := slices.Grow([]U(nil), len(list))
	for _, item := range list {
		converted = append(converted, convert(item))
	}
	return converted
}

// TryMap is Map for a conversion that can fail. It stops at the first error.
func TryMap[T, U any](list []T, convert func(T) (U, error)) ([]U, error) {
	converted := slices.Grow([]U(nil), len(list))
	for _, item := range list {
		result, err := convert(item)
		if err != nil {
			return nil, err
		}
		converted = append(converted, result)
	}
	return converted, nil
}

// Filter returns a new list of the items that match, or nil if none does.
func Filter[T any](list []T, match func(T) bool) (found []T) {
	for _, item := range list {
		if match(item) {
			found = append(found, item)
		}
	}
	return found
}

// Count returns the number of items that match.
func Count[T any](list []T, match func(T) bool) (n int) {
	for _, item := range list {
		if match(item) {
			n++
		}
	}
	return n
}

// Find returns the first item that matches, or the zero value.
func Find[T any](list []T, match func(T) bool) (item T, found bool) {
	if i := slices.IndexFunc(list, match); i >= 0 {
		return list[i], true
	}
	return item, false
}

// Unique removes the repetitions of earlier items in place, and returns the shortened list.
func Unique[T comparable](list []T) []T {
	seen := map[T]bool{}
	return slices.DeleteFunc(list, func(item T) bool {
		again := seen[item]
		seen[item] = true
		return again
	})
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
