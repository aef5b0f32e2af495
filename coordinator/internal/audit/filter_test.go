package audit

import (
	"fmt"
	"testing"
	"time"
)

func TestFilters(t *testing.T) {
	at := func(hour int) time.Time { return time.Date(2026, 11, 1, hour, 0, 0, 0, time.UTC) }
	alice, pc := Party{Key: "a11ce000", Owner: "alice"}, Party{Key: "0c0c0c0c", Host: "PC-7"}
	job := Job{ID: "de1a7500", Name: "delays"}
	events := []Event{
		{Kind: Enrol, By: pc, Token: "K7QD2MXA"},
		{Kind: Submit, By: alice, Job: job},
		{Kind: Ran, Target: alice, Job: Job{ID: "4e747900", Name: "delays-retry", RerunOf: job.ID}, Machines: []Machine{{Key: pc.Key, Host: pc.Host}}},
		{Kind: Submit, By: Party{Owner: "alice2"}, Job: Job{ID: "07e40000", Name: "other"}},
		{Kind: Revoke, By: Party{User: "root"}, Target: pc},
		{Kind: GroupAdd, Members: []Party{{Owner: "carol"}}},
	}
	for _, c := range []struct {
		filter Filter
		want   string
	}{
		{Filter{}, "012345"},
		{Filter{Who: "carol"}, "5"},
		{Filter{Since: at(1), Until: at(3)}, "12"},
		{Filter{Kinds: []Kind{Enrol, Revoke}}, "04"},
		{Filter{Who: "Alice"}, "12"},
		{Filter{Who: "pc-7"}, "024"},
		{Filter{Who: "0c0c0c"}, "024"},
		{Filter{Who: "0c0c0"}, ""},
		{Filter{Who: "root"}, "4"},
		{Filter{Job: "de1a75"}, "12"},
		{Filter{Job: "delays", Kinds: []Kind{Ran}}, "2"},
		{Filter{Token: "k7qd2m"}, "0"},
		{Filter{Who: "alice", Job: "other"}, ""},
	} {
		got, matches := "", c.filter.matcher()
		for i, e := range events {
			if e.Time = at(i); matches(&e) {
				got += fmt.Sprint(i)
			}
		}
		if got != c.want {
			t.Errorf("%+v selects %q, want %q", c.filter, got, c.want)
		}
	}
}
