package service

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"idlegrid/jobs"
)

// createRoleAccount calls create with a free user ID from the range that current macOS allows for role accounts, and if
// that fails, from the range of older versions. users is dscl's list of names and IDs.
func createRoleAccount(users string, create func(id string) error) (failures error) {
	taken := strings.Fields(users)
	for _, ids := range []struct{ first, last int }{{450, 499}, {200, 400}} {
		err := jobs.Errorf(jobs.Exhausted, "no user ID from %d to %d is free", ids.first, ids.last)
		for id := ids.last; id >= ids.first; id-- {
			if !slices.Contains(taken, strconv.Itoa(id)) {
				err = create(strconv.Itoa(id))
				break
			}
		}
		if err == nil {
			return nil
		}
		failures = errors.Join(failures, err)
	}
	return failures
}
