package gridclient

import (
	"context"

	"google.golang.org/grpc"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// NativePlatforms returns the platforms, such as win-64, of the enrolled machines that run native jobs, whether they are on or
// off. An older coordinator knows none.
func (g *Client) NativePlatforms(ctx context.Context) (platforms []string, err error) {
	err = g.CallCoordinator(ctx, "submit", func(ctx context.Context, conn grpc.ClientConnInterface) error {
		reply, err := gridv1.NewInventoryClient(conn).Platforms(ctx, &gridv1.InventoryRequest{})
		platforms = reply.GetNative()
		return err
	})
	if jobs.KindOf(err) == jobs.Unsupported {
		return nil, nil
	}
	return platforms, err
}
