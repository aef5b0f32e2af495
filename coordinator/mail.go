package coordinator

import (
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/mailer"
	"idlegrid/coordinator/internal/mailrelay"
	"idlegrid/coordinator/internal/web"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func (c *Coordinator) openMail(settings mailrelay.Settings) (err error) {
	o := mailer.Options{Store: c.node.Store, Jobs: c.jobsForMail, Log: c.log.With("component", "mail")}
	if settings.IsSet() {
		o.Send = mailrelay.Relay{Settings: settings, Dir: c.o.State}.Send
	}
	if c.mailer, err = mailer.New(o); err != nil {
		return err
	}
	c.metrics.MustRegister(c.mailer)
	gridv1.RegisterMailServer(c.node.Server, &mailService{coordinator: c, settings: settings})
	return nil
}

// mailAddress returns the address to which the mails of a key go, or "" if it gets none. entry may be nil.
func (c *Coordinator) mailAddress(id jobs.KeyID, entry *gridv1.KeyEntry) string {
	if entry.GetMailOff() || entry.GetLeft() || c.node.Revocations().Has(id) {
		return ""
	}
	return entry.GetMail()
}

// jobsForMail implements mailer.Options.Jobs.
func (c *Coordinator) jobsForMail() (list []mailer.Job, _ error) {
	register, err := c.admit.Keys()
	if err != nil {
		return nil, err
	}
	runnable := c.node.Store.RunnableJobs()
	f := familiesOf(runnable)
	for _, j := range runnable {
		m := j.Manifest
		address := c.mailAddress(m.Submitter, register[m.Submitter])
		if address == "" || m.NoMail || m.Rerun != nil { // Retries and verifications belong to their originals.
			continue
		}
		row, err := c.webJob(j, f)
		if err != nil {
			return nil, err
		}
		list = append(list, mailer.Job{
			Runs: f.runIDs(j), Name: m.Name, Address: address, Created: m.Created, Expires: m.Expires, Stage: mailStageOf(row),
			Units: row.Units, Accepted: row.Accepted, Failed: row.Failed, Open: row.Open, Uncounted: row.State == web.Unknown,
			Stranded: row.Stranded, Subset: row.Subset,
		})
	}
	return list, nil
}

// runIDs returns the IDs of an original and of its retries.
func (f families) runIDs(original records.Job) []jobs.JobID {
	ids := []jobs.JobID{original.ID}
	for _, retry := range f.retries[original.ID] {
		ids = append(ids, retry.ID)
	}
	return ids
}

// mailStageOf counts a hold by a person as running, because it needs nothing from the submitter.
func mailStageOf(j web.Job) gridv1.MailStage {
	switch {
	case j.State == web.Done, j.State == web.Incomplete, j.State == web.Held && j.Stranded:
		return mailer.Ended
	case j.State == web.Held && j.FailureLimit:
		return mailer.Held
	}
	return mailer.Running
}

// onDownload counts a submitter's download from the web UI as a delivery.
func (c *Coordinator) onDownload(by jobs.KeyID, j web.Job) {
	stage := mailStageOf(j)
	if by != j.Submitter || j.Original != nil || stage == mailer.Running {
		return
	}
	family, err := c.node.Store.Query().FamilyOf(j.ID)
	if err == nil {
		err = c.mailer.RecordDelivery(familiesOf(family).runIDs(records.Job{ID: j.ID}), j.Expires, stage)
	}
	if err != nil {
		c.log.Warn("cannot record a download, so its job may get a needless mail", "job", j.ID, "err", err)
	}
}
