package gridclient

import (
	"bytes"
	"context"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

// SendPackage uploads a package of an agent release to the coordinator.
func (g *Client) SendPackage(ctx context.Context, data []byte) error {
	to, err := g.coordinator(ctx)
	if err == nil {
		err = g.retryBusy(ctx, peer.Coordinator, busyTimeout, func() error {
			_, err := new(blobs.Client).Send(ctx, to, peer.UpgradeJob(), jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}, bytes.NewReader(data))
			return err
		})
	}
	return needsCoordinator("upgrade start", err)
}
