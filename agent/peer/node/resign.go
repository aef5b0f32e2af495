package node

import (
	"context"
	"errors"
	"os"
	"time"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/rpc"
	gridv1 "idlegrid/proto/grid/v1"
)

// resignTimeout bounds the wait for a coordinator that may be off.
const resignTimeout = 6 * time.Second

// ErrNotRevoked means that the coordinator answered an agent that is leaving, but did not revoke its key.
var ErrNotRevoked = errors.New("the coordinator did not revoke the key")

// Resign asks the coordinator to revoke the key of a state folder or login, before the caller deletes it. After an error, a copy
// of the key may still have access.
func Resign(ctx context.Context, folder string) error {
	dir, err := os.OpenRoot(folder)
	if err != nil {
		return err
	}
	defer dir.Close() // nothing was written
	id, err := identity.Load(dir)
	if err != nil {
		return err
	}
	if list, err := LoadRevocations(dir.FS(), id.Root); err == nil && list.Has(id.ID()) { // Without a list, the coordinator decides.
		return nil
	}
	grid, err := LoadGrid(dir)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, resignTimeout)
	defer cancel()
	dialer := rpc.NewDialer(rpc.DialOptions{Identity: func() *identity.Identity { return id }, Root: id.Root})
	defer dialer.Close()
	_, err = firstAnswer(ctx, dialer, grid.Coordinators, func(ctx context.Context, c gridv1.CoordinatorClient) (*gridv1.ResignReply, error) {
		return c.Resign(ctx, &gridv1.ResignRequest{})
	})
	return err
}
