package gridclient

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer/records"
	gridv1 "idlegrid/proto/grid/v1"
)

// reportTimeout is short, because results must be readable without the coordinator.
const reportTimeout = 2 * time.Second

// ReportDelivery sends a gridv1.DeliveryReport, and returns whether this login gets mails.
func (g *Client) ReportDelivery(ctx context.Context, runs []records.Job, stage gridv1.MailStage) (subscribed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	req := &gridv1.DeliveryReport{Delivered: stage}
	for _, run := range runs {
		req.Runs = append(req.Runs, run.ID[:])
	}
	err = g.CallCoordinator(ctx, "that", func(ctx context.Context, conn grpc.ClientConnInterface) error {
		reply, err := gridv1.NewMailClient(conn).ReportDelivery(ctx, req)
		subscribed = reply.GetSubscribed()
		return err
	})
	return subscribed, err
}

// MailSubscription returns this login's mail settings. Unless off is nil, it first turns the mails off or on.
func (g *Client) MailSubscription(ctx context.Context, off *bool) (reply *gridv1.MailSubscription, err error) {
	err = g.CallCoordinator(ctx, "mail", func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		reply, err = gridv1.NewMailClient(conn).Subscription(ctx, &gridv1.MailSubscriptionRequest{Off: off})
		return err
	})
	return reply, err
}
