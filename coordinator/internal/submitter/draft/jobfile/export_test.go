package jobfile

import (
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/offer"
)

// Finished loads a job without the other files of its folder. It takes the results of Read or ReadFile.
func Finished(d *Document, err error) (*Spec, error) {
	if err != nil {
		return nil, err
	}
	l, err := d.Load(Options{})
	if err != nil {
		return nil, err
	}
	defer l.Close()
	return l.Finish(offer.Choice{})
}

func require(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
