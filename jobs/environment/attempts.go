package environment

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"time"
)

// attemptLifetime is shorter than solutionLifetime, because a channel may get a missing version on any day.
const attemptLifetime = 24 * time.Hour

// attempt is the cached result of one run of the solver. One of its fields is set.
type attempt struct {
	Packages []solvedPackage `json:"packages,omitempty"`
	Conflict string          `json:"conflict,omitempty"`
}

// runSolver returns the packages that meet specs, in link order. If there are none, the error is a *conflict.
func (r *resolver) runSolver(ctx context.Context, platform string, specs []string) ([]solvedPackage, error) {
	if !r.CacheAttempts {
		return r.runSolverWithRetry(ctx, platform, specs)
	}
	path := r.solutionPath(platform, specs, []string{"an attempt"})
	if cached := readAttempt(path); cached.Conflict != "" {
		return nil, parseConflict(cached.Conflict)
	} else if len(cached.Packages) > 0 {
		return cached.Packages, nil
	}
	packages, err := r.runSolverWithRetry(ctx, platform, specs)
	result := attempt{Packages: packages}
	if c, ok := errors.AsType[*conflict](err); ok {
		result.Conflict = c.explanation
	} else if err != nil {
		return nil, err
	}
	if err := writeAtomically(path, func(w io.Writer) error { return json.NewEncoder(w).Encode(result) }); err != nil {
		return nil, err
	}
	return packages, err
}

// readAttempt returns the zero value for an entry that is missing, expired or damaged. The caller replaces such an entry.
func readAttempt(path string) (cached attempt) {
	if text, err := readLockText(path); err != nil || !isYoungerThan(path, attemptLifetime) || json.Unmarshal(text, &cached) != nil {
		return attempt{}
	}
	return cached
}

func isYoungerThan(path string, age time.Duration) bool {
	info, err := os.Stat(path)
	return err == nil && time.Since(info.ModTime()) < age
}
