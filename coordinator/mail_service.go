package coordinator

import (
	"context"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/admission"
	"idlegrid/coordinator/internal/audit"
	"idlegrid/coordinator/internal/mailer"
	"idlegrid/coordinator/internal/mailrelay"
	"idlegrid/jobs"
	"idlegrid/jobs/when"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// testMailTimeout is shorter than that of other mails, because a person waits.
	testMailTimeout = 30 * time.Second
	// maxReportedRuns bounds the work for one DeliveryReport.
	maxReportedRuns = 1000
)

// mailService answers the mail commands of gridcoordinator and gridctl.
type mailService struct {
	gridv1.UnimplementedMailServer
	coordinator *Coordinator
	settings    mailrelay.Settings // as of the start
}

func optionalAddress(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	return mailrelay.ParseAddress(text)
}

// SetAddress changes the address of one login, or of all submitters' logins of an owner.
func (s *mailService) SetAddress(ctx context.Context, req *gridv1.MailAddressRequest) (*gridv1.KeyListReply, error) {
	c := s.coordinator
	if err := c.node.AllowSelf(ctx, gridv1.Mail_SetAddress_FullMethodName); err != nil {
		return nil, err
	}
	address, err := optionalAddress(req.GetAddress())
	if err != nil {
		return nil, err
	}
	logins, err := pick(c.knownCallers(), req.GetKey(), req.GetOwner())
	if err != nil {
		return nil, err
	}
	logins = slices.DeleteFunc(logins, func(who identity.Caller) bool {
		return who.Role != peer.Submitter || address != "" && c.node.Revocations().Has(who.ID)
	})
	if len(logins) == 0 {
		return nil, jobs.WithHint(jobs.Errorf(jobs.NotFound, "that names no submitter with access to the grid, and only submitters get mails"),
			"`gridcoordinator keys` lists the roles and states")
	}
	reply := &gridv1.KeyListReply{}
	for _, who := range logins {
		if err := c.admit.SetMail(who.ID, address); err != nil {
			return nil, err
		}
		e := c.callEvent(ctx)
		e.Kind, e.Target = audit.MailAddress, audit.PartyOf(who)
		c.audit.Record(e)
		entry, err := c.admit.Entry(who.ID)
		if err != nil {
			return nil, err
		}
		reply.Keys = append(reply.Keys, &gridv1.ListedKey{Id: who.ID[:], Entry: entry})
	}
	return reply, nil
}

// SendTest reads coordinator.yaml again, so that the operator can try settings without a restart.
func (s *mailService) SendTest(ctx context.Context, req *gridv1.TestMailRequest) (*gridv1.TestMailReply, error) {
	c := s.coordinator
	if err := c.node.AllowSelf(ctx, gridv1.Mail_SendTest_FullMethodName); err != nil {
		return nil, err
	}
	address, err := mailrelay.ParseAddress(req.GetAddress())
	if err != nil {
		return nil, err
	}
	config, err := admission.LoadConfig(c.dir)
	if err != nil {
		return nil, err
	}
	if !config.Mail.IsSet() {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s in %s has no key mail", admission.ConfigFile, c.o.State),
			`add a line such as: mail: {server: "smtp.example.com:587", from: grid@example.com}`)
	}
	ctx, cancel := context.WithTimeout(ctx, testMailTimeout)
	defer cancel()
	reply := &gridv1.TestMailReply{Server: config.Mail.Server(), NeedsRestart: config.Mail != s.settings}
	message := mailrelay.Message{To: address, Subject: "idlegrid: test mail", Body: "The grid's coordinator can send mail to this address.\n"}
	if err := (mailrelay.Relay{Settings: config.Mail, Dir: c.o.State}).Send(ctx, message); err != nil {
		reply.Problem, reply.Hint = err.Error(), jobs.HintOf(err)
	}
	return reply, nil
}

// Subscription shows and changes whether the caller's login gets mails.
func (s *mailService) Subscription(ctx context.Context, req *gridv1.MailSubscriptionRequest) (*gridv1.MailSubscription, error) {
	who, err := rpc.Allow(ctx, gridv1.Mail_Subscription_FullMethodName)
	if err == nil && req.Off != nil {
		err = s.coordinator.admit.SetMailOff(who.ID, req.GetOff())
	}
	if err != nil {
		return nil, err
	}
	entry, err := s.coordinator.admit.Entry(who.ID)
	return &gridv1.MailSubscription{Address: entry.GetMail(), Off: entry.GetMailOff(), Configured: s.settings.IsSet()}, err
}

// ReportDelivery ignores runs that are not the caller's, and those that can get no mail because they are sealed, cancelled or expired.
func (s *mailService) ReportDelivery(ctx context.Context, req *gridv1.DeliveryReport) (*gridv1.DeliveryReply, error) {
	c := s.coordinator
	who, err := rpc.Allow(ctx, gridv1.Mail_ReportDelivery_FullMethodName)
	if err != nil {
		return nil, err
	}
	if stage := req.GetDelivered(); stage < mailer.Running || stage > mailer.Ended || len(req.GetRuns()) > maxReportedRuns {
		return nil, jobs.Errorf(jobs.Invalid, "the report has an unknown stage, or more than %d runs", maxReportedRuns)
	}
	var runs []jobs.JobID
	var expires time.Time
	for _, id := range req.GetRuns() {
		if len(id) != len(jobs.JobID{}) || !c.node.Store.IsRunnable(jobs.JobID(id)) {
			continue
		}
		if run, err := c.node.Store.Job(jobs.JobID(id)); err == nil && run.Manifest.Submitter == who.ID { // Otherwise it has just expired.
			runs = append(runs, run.ID)
			expires = when.Later(run.Manifest.Expires, expires)
		}
	}
	if err := c.mailer.RecordDelivery(runs, expires, req.GetDelivered()); err != nil {
		return nil, err
	}
	entry, err := c.admit.Entry(who.ID)
	return &gridv1.DeliveryReply{Subscribed: s.settings.IsSet() && c.mailAddress(who.ID, entry) != ""}, err
}
