package service

import (
	"context"
	"io"
)

// StopForUpgrade ends the service and its session helpers, so that the program files can be replaced. Install restores both.
func (s Service) StopForUpgrade(ctx context.Context, to io.Writer) error {
	if err := s.Stop(ctx); err != nil {
		return err
	}
	return s.removeHelper(ctx, to)
}
