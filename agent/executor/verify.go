package executor

import (
	"context"
	"fmt"
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// sourceError returns the error for a failed check of a unit's files. A check that was cancelled has found nothing.
func sourceError(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return fmt.Errorf("%w: %s", ErrSource, child.Text(jobs.Outside(err)))
}

// verifiedInputs describes files for a WebAssembly child, with the checksums against which it verifies every read.
func (d *wasmDriver) verifiedInputs(ctx context.Context, files []File) ([]*gridv1.ExecutorFile, error) {
	inputs := filesToProto(files)
	for i, f := range files {
		var err error
		if inputs[i].Checksums, err = d.checksums(ctx, "input "+f.Path, f.Source, f.Digest); err != nil {
			return nil, err
		}
	}
	return inputs, nil
}

// checksums returns nil for a file without a digest.
func (d *wasmDriver) checksums(ctx context.Context, name, source string, digest jobs.Digest) ([]byte, error) {
	if digest == (jobs.Digest{}) {
		return nil, nil
	}
	checksums, err := d.pool.verifier.Checksums(ctx, source, digest)
	if err != nil {
		return nil, sourceError(ctx, fmt.Errorf("%s: %w", name, err))
	}
	return checksums, nil
}

// verifyFiles checks the inputs and the environment of a sandbox whose unit has run for the given time. Native programs read
// them directly, so damage can only be found afterwards. A failed unit gets the most thorough check, because its failure
// would count against the job. A child that is not a sandbox has nothing to check.
func (p *process) verifyFiles(ctx context.Context, ran time.Duration, failed bool) error {
	if p.stage == nil {
		return nil
	}
	err := p.stage.Verify(ctx, ran, failed)
	if err == nil && p.environment != nil {
		err = p.environment.Verify(ctx, ran, failed)
	}
	if err != nil {
		return sourceError(ctx, err)
	}
	return nil
}
