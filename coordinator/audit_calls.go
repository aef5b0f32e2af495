package coordinator

import (
	"bytes"
	"context"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	grpcpeer "google.golang.org/grpc/peer"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/rpc"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/audit"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxUserName bounds the name of an administrator's account, in bytes.
const maxUserName = 100

// auditedServer registers services whose calls, except streams, pass through Coordinator.auditCall.
type auditedServer struct{ coordinator *Coordinator }

// RegisterService implements grpc.ServiceRegistrar.
func (s auditedServer) RegisterService(service *grpc.ServiceDesc, implementation any) {
	audited := *service
	audited.Methods = slices.Clone(service.Methods)
	for i, method := range service.Methods {
		audited.Methods[i].Handler = func(server any, ctx context.Context, decode func(any) error, guard grpc.UnaryServerInterceptor) (any, error) {
			return method.Handler(server, ctx, decode, func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
				return guard(ctx, req, info, func(ctx context.Context, req any) (any, error) {
					return s.coordinator.auditCall(ctx, info.FullMethod, req, handle)
				})
			})
		}
	}
	s.coordinator.node.Server.RegisterService(&audited, implementation)
}

// auditCall handles a call, and logs what it has changed or why it was refused.
func (c *Coordinator) auditCall(ctx context.Context, method string, req any, handle grpc.UnaryHandler) (any, error) {
	if rpc.Caller(ctx).Role == peer.Agent && method != gridv1.Coordinator_Enrol_FullMethodName {
		return handle(ctx, req) // An agent calls by itself, so even a refusal would show when its PC is on.
	}
	e := c.callEvent(ctx)
	switch req := req.(type) {
	case *gridv1.SubmitRequest:
		if req.GetManifest() == nil && req.GetCheckBytes() == 0 { // gridctl's question whether a job without files is too large
			return handle(ctx, req)
		}
		if rpc.Caller(ctx).Role == peer.Submitter {
			defer c.follower.Submitting(jobs.JobID(jobs.DigestOf(req.GetManifest().GetPayload())), e.Address)()
		}
	case *gridv1.EnrolRequest:
		e.By = audit.Party{} // The token decides, whatever certificate the caller has.
		if token, err := identity.ParseToken(req.GetToken()); err == nil {
			e.Token = token.ID
		}
	}
	reply, err := handle(ctx, req)
	if err == nil {
		c.describeCall(&e, method, req, reply)
	} else if isRefusal(err) {
		e.Kind, e.Call, e.Reason = audit.Refused, methodOf(method), err.Error()
	}
	if e.Kind != "" {
		c.audit.Record(e)
	}
	return reply, err
}

func isRefusal(err error) bool {
	return slices.Contains([]jobs.ErrorKind{jobs.Denied, jobs.Expired, jobs.Invalid, jobs.Exhausted, jobs.Corrupt}, jobs.KindOf(err))
}

// callEvent returns an event without a kind that names the caller.
func (c *Coordinator) callEvent(ctx context.Context) audit.Event {
	who := rpc.Caller(ctx)
	if who.ID == c.node.ID() {
		e := audit.Event{By: audit.Party{Role: audit.Administrator}}
		if users := metadata.ValueFromIncomingContext(ctx, audit.UserHeader); len(users) > 0 {
			e.By.User = program.Brief(users[0], maxUserName)
		}
		return e
	}
	e := audit.Event{By: audit.PartyOf(who)}
	e.By.Host = c.inventory.Entry(who.ID).GetDetails().GetHost()
	if from, ok := grpcpeer.FromContext(ctx); ok && from.Addr != nil {
		e.Address, _, _ = net.SplitHostPort(from.Addr.String()) // An address without a port is not an IP address.
	}
	return e
}

// describeCall completes the event of a successful call. It sets no kind if the call is not logged.
func (c *Coordinator) describeCall(e *audit.Event, method string, req, reply any) {
	switch method {
	case gridv1.Coordinator_Enrol_FullMethodName:
		if key, err := identity.ParseRequest(req.(*gridv1.EnrolRequest).GetCsr()); err == nil { // Enrol has accepted it.
			e.Kind, e.By = audit.Enrol, c.describeKey(identity.KeyIDOf(key))
		}
	case gridv1.Tokens_Register_FullMethodName:
		token := reply.(*gridv1.TokenState)
		e.Kind, e.Token, e.Uses, e.Expires = audit.TokenCreate, token.GetId(), token.GetUses(), time.Unix(token.GetExpires(), 0).UTC()
		e.Target = audit.PartyOf(identity.Caller{Role: peer.Role(token.GetRole()), Owner: token.GetOwner()})
	case gridv1.Tokens_Revoke_FullMethodName:
		e.Kind, e.Token = audit.TokenRevoke, reply.(*gridv1.TokenState).GetId()
	case gridv1.Inventory_Drain_FullMethodName:
		drain := req.(*gridv1.DrainRequest)
		if e.Kind, e.Target = audit.Undrain, c.describeKey(jobs.KeyID(drain.GetId())); drain.GetDrained() {
			e.Kind = audit.Drain
		}
	case gridv1.Inventory_ClearFaults_FullMethodName:
		if reply.(*gridv1.ClearFaultsReply).GetCleared() > 0 {
			e.Kind, e.Target = audit.ClearFaults, c.describeKey(jobs.KeyID(req.(*gridv1.ClearFaultsRequest).GetId()))
		}
	case gridv1.Tokens_Approve_FullMethodName:
		e.Kind, e.Target = audit.Approve, c.describeKey(jobs.KeyID(reply.(*gridv1.ListedKey).GetId()))
	case gridv1.Backups_Snapshot_FullMethodName:
		e.Kind = audit.Backup
	case gridv1.Groups_Add_FullMethodName:
		c.describeGroupChange(e, audit.GroupAdd, req.(*gridv1.GroupChange))
	case gridv1.Groups_Remove_FullMethodName:
		c.describeGroupChange(e, audit.GroupRemove, req.(*gridv1.GroupChange))
	case gridv1.Upgrades_Start_FullMethodName:
		if status := reply.(*gridv1.StartUpgradeReply).GetStatus(); status != nil { // Otherwise packages are missing, and nothing has started.
			list := req.(*gridv1.StartUpgradeRequest).GetRelease().GetList()
			e.Kind, e.Version, e.Release = audit.UpgradeStart, status.GetVersion(), jobs.DigestOf(list).String()
		}
	case gridv1.Upgrades_Pause_FullMethodName:
		e.Kind, e.Version = audit.UpgradePause, reply.(*gridv1.UpgradeStatus).GetVersion()
	case gridv1.Upgrades_Resume_FullMethodName:
		e.Kind, e.Version = audit.UpgradeResume, reply.(*gridv1.UpgradeStatus).GetVersion()
	case gridv1.Upgrades_Cancel_FullMethodName:
		e.Kind, e.Version = audit.UpgradeCancel, reply.(*gridv1.UpgradeStatus).GetVersion()
	case gridv1.Verification_ReportWrongResults_FullMethodName:
		c.describeWrongResults(e, req.(*gridv1.WrongResultsRequest))
	}
}

// describeWrongResults needs a report that the service has accepted, so that its IDs are valid.
func (c *Coordinator) describeWrongResults(e *audit.Event, report *gridv1.WrongResultsRequest) {
	id := jobs.JobID(report.GetJob())
	e.Kind, e.Target = audit.WrongResults, c.describeKey(jobs.KeyID(report.GetAgent()))
	e.Job, e.Wrong, e.Compared = audit.Job{ID: id.String()}, report.GetWrong(), report.GetCompared()
	job, err := c.node.Store.Job(id)
	if err == nil {
		e.Job, err = c.follower.DescribeJob(job)
	}
	if err != nil && jobs.KindOf(err) != jobs.NotFound { // It may have expired during the call.
		c.log.Warn("cannot read a job; its audit event lacks details", "job", id, "err", err)
	}
}

// describeGroupChange needs a change that the service has accepted, so that its IDs are valid.
func (c *Coordinator) describeGroupChange(e *audit.Event, kind audit.Kind, change *gridv1.GroupChange) {
	e.Kind, e.Group = kind, change.GetName()
	for _, id := range slices.CompactFunc(slices.SortedFunc(slices.Values(change.GetMachines()), bytes.Compare), bytes.Equal) {
		e.Members = append(e.Members, c.describeKey(jobs.KeyID(id)))
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(change.GetSubmitters()))) {
		e.Members = append(e.Members, audit.Party{Role: peer.Submitter.String(), Owner: name})
	}
}
