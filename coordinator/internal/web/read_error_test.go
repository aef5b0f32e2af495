package web

import (
	"errors"
	"net/http"
	"strings"
	"testing"
)

func TestAReadErrorIsShownAsAnError(t *testing.T) {
	f, failure := some(), errors.New("the disk has failed")
	p := newPage(t, f, func(o *Options) {
		o.Grid.Jobs = func() ([]Job, error) { return nil, failure }
		o.Grid.Find = func(string) ([]Job, error) { return nil, failure }
	})
	b, id := logIn(t, p, operator()), f.jobs[0].ID
	for _, path := range []string{"/", "/jobs", "/jobs/" + id.String()} {
		if got := b.get(path); got.Code != http.StatusInternalServerError || !strings.Contains(got.Body.String(), "disk has failed") {
			t.Errorf("%s: status %d, %s", path, got.Code, got.Body)
		}
	}
	if _, err := link(p, operator(), id[:]...); !errors.Is(err, failure) {
		t.Errorf("link to a job: %v", err)
	}
}
