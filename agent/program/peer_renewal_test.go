package program

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/node"
)

func TestStatusShowsARefusedRenewalWhileItIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const refusal = "the operator runs `gridcoordinator approve 3fa94c21`"
		state := identitytest.Folder(t)
		if err := errors.Join(identitytest.NewGrid(t).Agent().Save(state), node.SaveGrid(state, node.Grid{RenewalRefused: refusal})); err != nil {
			t.Fatal(err)
		}
		for _, isDue := range []bool{false, true} {
			var out bytes.Buffer
			err := StatusOf{State: state.Name(), Format: FormatWide, Stopped: node.ErrNotRunning}.stopped(&out)
			if text := out.String(); err == nil || strings.Contains(text, refusal) != isDue || strings.Contains(text, "renews itself") == isDue {
				t.Errorf("due: %t; got %s%v", isDue, text, err)
			}
			time.Sleep(119 * 24 * time.Hour)
		}
	})
}
