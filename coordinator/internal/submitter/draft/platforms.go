package draft

import (
	"context"
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

// ThisMachine lists the platform of this machine, for CoverPlatforms.
func ThisMachine(context.Context) ([]string, error) { return []string{jobs.Platform()}, nil }

// CoverPlatforms extends a prepared job that names no platforms to Windows, if list includes it. Windows packages are
// large, so they are not sent to a pool that cannot use them. If they are unavailable, the job stays on Linux.
func (d *Draft) CoverPlatforms(ctx context.Context, list func(context.Context) ([]string, error)) error {
	if !d.Spec.MayAddWindows() {
		return nil
	}
	platforms, err := list(ctx)
	if err != nil || !slices.Contains(platforms, manifest.WindowsPlatform) {
		return err
	}
	options := d.packages
	options.CacheAttempts = true
	switch err := d.Spec.AddWindows(ctx, options); {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		d.packages.Notify(notice.Warningf("this job runs only on Linux, because its packages for Windows are unavailable: %v", err))
	default:
		d.packages.Notify(notice.Infof("this job also runs on Windows (experimental); to prevent that, add platforms: linux-64"))
	}
	return nil
}
