package archive

import (
	"slices"

	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// PageLength is the number of jobs in a full result of List.
const PageLength = 1024

// ListRequest begins a comparison with another archive. It has a checksum for each hour in which jobs will expire.
func (a *Archive) ListRequest() (*gridv1.ListArchiveRequest, error) {
	start := a.now().Unix()
	hours, err := a.hoursSince(start)
	if err != nil {
		return nil, err
	}
	req := &gridv1.ListArchiveRequest{After: &gridv1.ArchivedJob{Expires: start}}
	for _, hour := range hours {
		req.Hours = append(req.Hours, &gridv1.ArchivedHour{Hour: record.HourOf(hour.FirstExpiry), Checksum: hour.Checksum})
	}
	return req, nil
}

// List returns a page of the jobs in the hours whose checksums differ from the request's.
func (a *Archive) List(req *gridv1.ListArchiveRequest) ([]*gridv1.ArchivedJob, error) {
	hours, err := a.hoursSince(req.GetAfter().GetExpires())
	if err != nil {
		return nil, err
	}
	theirs := map[uint32]uint64{}
	for _, hour := range req.GetHours() {
		theirs[hour.GetHour()] = hour.GetChecksum()
	}
	hours = slices.DeleteFunc(hours, func(hour Totals) bool { return theirs[record.HourOf(hour.FirstExpiry)] == hour.Checksum })
	return read(a, func(t *tx) (page []*gridv1.ArchivedJob) {
		for _, hour := range hours {
			start, after := hour.FirstExpiry.Unix(), jobs.JobID{}
			if start == req.GetAfter().GetExpires() {
				copy(after[:], req.GetAfter().GetJob())
			}
			for e := range t.expiringAfter(start, after) {
				if e.expires >= endOfHour(start) || len(page) == PageLength {
					break
				}
				page = append(page, &gridv1.ArchivedJob{Job: e.job[:], Expires: e.expires, Checksum: e.checksum})
			}
		}
		return page
	})
}

// Different returns those jobs of another archive's page that are not archived here with the same checksum.
func (a *Archive) Different(page []*gridv1.ArchivedJob) ([]jobs.JobID, error) {
	var listed []jobs.JobID
	for _, theirs := range page {
		job, err := jobs.JobIDFromBytes(theirs.GetJob())
		if err != nil {
			return nil, err
		}
		listed = append(listed, job)
	}
	equal, err := read(a, func(t *tx) map[jobs.JobID]bool {
		equal := map[jobs.JobID]bool{}
		for i, job := range listed {
			for ours := range t.entries(stored.WithPrefix(t.index, expiryKey(page[i].GetExpires(), job))) {
				equal[job] = ours.checksum == page[i].GetChecksum()
			}
		}
		return equal
	})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(listed, func(job jobs.JobID) bool { return equal[job] }), nil
}
