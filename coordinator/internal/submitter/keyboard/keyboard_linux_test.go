package keyboard

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/terminaltest"
)

const (
	// timeoutVariable makes the test program ask one question with that timeout.
	timeoutVariable = "KEYBOARD_TEST_TIMEOUT"
	// stallVariable makes it pause once at the question, as after Ctrl-Z.
	stallVariable = "KEYBOARD_TEST_STALL"
)

type screen struct{ stalls bool }

func (s *screen) Write(p []byte) (int, error) {
	if s.stalls {
		time.Sleep(maxLateness + pollInterval)
	}
	s.stalls = false
	return os.Stderr.Write(p)
}

func TestMain(m *testing.M) {
	timeout, err := time.ParseDuration(os.Getenv(timeoutVariable))
	if err != nil {
		m.Run()
		return
	}
	switch k := Open(os.Stdin); {
	case k == nil:
		fmt.Println("no keyboard")
	case !k.IsFree():
		fmt.Println("not free")
	default:
		line, err := k.Ask(context.Background(), &screen{os.Getenv(stallVariable) != ""}, "well? ", timeout)
		fmt.Printf("got %q, %v\n", line, err)
	}
}

func TestAsk(t *testing.T) {
	type replies = []terminaltest.Reply
	for name, c := range map[string]struct {
		script  string
		replies replies
		want    string
	}{
		"an answer":                {"ask 1m", replies{{After: "well? ", Text: "y\n"}}, `got "y", <nil>`},
		"the end of input":         {"ask 1m", replies{{After: "well? ", Text: "\x04"}}, `got "", no answer`},
		"an early answer":          {"read x; ask 1m", replies{{Text: "\nyes\n"}, {After: "well? ", Text: "n\n"}}, `got "n", <nil>`},
		"half an early answer":     {"read x; ask 1m", replies{{Text: "\ny"}, {After: "well? ", Text: "\n"}}, `got "", <nil>`},
		"the next command":         {`read x; ask 1m; read x; echo "then $x"`, replies{{Text: "\nmake all\n"}}, "not free\nthen make all"},
		"no answer":                {`ask 1ms; read x; echo "then $x"`, replies{{After: "no answer", Text: "late\n"}}, "then late"},
		"stopped past the timeout": {stallVariable + "=1 ask 1ms", nil, "well? \nwell? "},
		"data on standard input":   {"yes | ask 1m", replies{{After: "well? ", Text: "n\n"}}, `got "n", <nil>`},
		"the null device":          {"ask 1m </dev/null", nil, "no keyboard"},
		"in the background":        {"set -m; ask 1m & wait", nil, "not free"},
		"in a session of its own":  {`setsid -w env ` + timeoutVariable + `=1m "$0"`, nil, "not free"},
	} {
		t.Run(name, func(t *testing.T) {
			script := `ask() { ` + timeoutVariable + `=$1 "$0"; }; ` + c.script
			if seen := terminaltest.Run(t, exec.CommandContext(t.Context(), "bash", "-c", script, os.Args[0]), c.replies...); !strings.Contains(seen, c.want) {
				t.Errorf("the screen has %q, expected %q", seen, c.want)
			}
		})
	}
}
