package main

import (
	"context"
	"errors"
	"strings"
	"testing"

	"idlegrid/agent/internal/local"
)

func TestAHungAgentIsNotReportedAsStopped(t *testing.T) {
	state := shortDir(t)
	path := local.DefaultPath(state)
	l, err := local.Listen(path) // Nothing accepts its connections.
	if err != nil {
		t.Fatal(err)
	}
	hung := unreached(state, path, context.DeadlineExceeded)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	stopped := unreached(state, path, errors.New("refused"))
	if !strings.HasPrefix(hung.Error(), "the agent does not answer") || stopped.Error() != "the agent does not run" {
		t.Errorf("hung: %v; stopped: %v", hung, stopped)
	}
}
