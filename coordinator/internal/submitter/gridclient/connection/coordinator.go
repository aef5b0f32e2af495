package connection

import (
	"context"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// AskCoordinator is Ask for the coordinator. If that is unavailable, the error says that purpose needs it.
func (c *Conn) AskCoordinator[S, Q, R any](ctx context.Context, purpose string, service func(grpc.ClientConnInterface) S, method Method[S, Q, R], req Q, o ...grpc.CallOption) (reply R, err error) {
	m, err := c.CoordinatorMember()
	if err == nil {
		reply, err = c.Ask(ctx, m, service, method, req, o...)
	}
	return reply, NeedsCoordinator(purpose, err)
}

// ReportWrongResults reports to the coordinator that verifying one of this submitter's jobs found wrong results of a PC, in wrong
// of compared runs. Operators then see the PC as faulty.
func (c *Conn) ReportWrongResults(ctx context.Context, job jobs.JobID, pc jobs.AgentID, wrong, compared int) error {
	if wrong < 1 || wrong > compared || uint64(compared) > math.MaxUint32 {
		return jobs.Errorf(jobs.Invalid, "cannot report %d wrong runs of %d", wrong, compared)
	}
	req := &gridv1.WrongResultsRequest{Job: job[:], Agent: pc[:], Wrong: uint32(wrong), Compared: uint32(compared)}
	_, err := c.AskCoordinator(ctx, "reporting a faulty PC", gridv1.NewVerificationClient, gridv1.VerificationClient.ReportWrongResults, req)
	return err
}

// Coordinator returns the coordinator as a peer for blobs, too, if it answers.
func (c *Conn) Coordinator(ctx context.Context) (blobs.Peer, error) {
	m, err := c.CoordinatorMember()
	if err != nil {
		return blobs.Peer{}, err
	}
	if err := c.Call(ctx, m, rpc.Ping); err != nil {
		return blobs.Peer{}, err
	}
	conn, err := c.dialer.Conn(m.Address, m.ID)
	return blobs.Peer{ID: m.ID, Conn: conn}, err
}

// CoordinatorMember returns the coordinator as the pool sees it.
func (c *Conn) CoordinatorMember() (peer.Member, error) {
	members := c.Members()
	switch i := slices.IndexFunc(members, func(m peer.Member) bool { return m.Role == peer.Coordinator }); {
	case i < 0:
		return peer.Member{}, jobs.Errorf(jobs.Unavailable, "it is not in the pool")
	case members[i].HasOldProtocol():
		return peer.Member{}, jobs.Errorf(jobs.Unsupported, "the coordinator is older than %s, which this gridctl needs", peer.OldestRelease)
	default:
		return members[i], nil
	}
}

// NeedsCoordinator explains an error that may come from the coordinator's absence or version.
func NeedsCoordinator(what string, err error) error {
	if jobs.KindOf(err) == jobs.Unsupported && jobs.HintOf(err) == "" {
		return jobs.WithHint(err, "ask the operator to upgrade gridcoordinator")
	}
	if jobs.KindOf(err) != jobs.Unavailable || IsBusy(err) {
		return err
	}
	return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "%s needs the coordinator: %w", what, err),
		"submitted jobs keep running without it; try again when it runs")
}

// reportTimeout is short, because results must be readable without the coordinator.
const reportTimeout = 2 * time.Second

// ReportDelivery sends a gridv1.DeliveryReport, and returns whether this login gets mails.
func (c *Conn) ReportDelivery(ctx context.Context, runs []records.Job, stage gridv1.MailStage) (subscribed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	req := &gridv1.DeliveryReport{Delivered: stage}
	for _, run := range runs {
		req.Runs = append(req.Runs, run.ID[:])
	}
	reply, err := c.AskCoordinator(ctx, "that", gridv1.NewMailClient, gridv1.MailClient.ReportDelivery, req)
	return reply.GetSubscribed(), err
}

// Accounts asks the coordinator for the CPU time of a period, and for its prices.
func (c *Conn) Accounts(ctx context.Context, since, until time.Time) (*gridv1.AccountsReply, error) {
	req := &gridv1.AccountsRequest{SinceMs: since.UnixMilli(), UntilMs: until.UnixMilli()}
	return c.AskCoordinator(ctx, "the account book", gridv1.NewAccountsClient, gridv1.AccountsClient.List, req)
}

// Groups returns the groups that this user may see or, unless name is empty, the one with that name.
func (c *Conn) Groups(ctx context.Context, name string) (groups []*gridv1.GroupState, err error) {
	reply, err := c.AskCoordinator(ctx, "a group", gridv1.NewGroupsClient, gridv1.GroupsClient.List, &gridv1.GroupListRequest{Name: name})
	groups = reply.GetGroups()
	if err == nil && name != "" && len(groups) != 1 {
		err = jobs.Errorf(jobs.Invalid, "the coordinator lists %d groups named %s", len(groups), name)
	}
	return groups, err
}
