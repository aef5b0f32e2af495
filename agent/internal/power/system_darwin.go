package power

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"time"
)

// Inhibit runs caffeinate until its input is closed, which also happens if the agent crashes.
func (System) Inhibit(context.Context) (release func() error, err error) {
	cmd := exec.Command("/usr/bin/caffeinate", "-i", "/bin/cat")
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return func() error { return errors.Join(input.Close(), cmd.Wait()) }, nil
}

var mainsSleep = regexp.MustCompile(`(?ms)^AC Power:.*?^\s*sleep\s+(\d+)`)

// SleepTimeout returns the idle time after which the Mac sleeps on mains power, or zero for never.
func (System) SleepTimeout(ctx context.Context) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "/usr/bin/pmset", "-g", "custom").Output()
	if err != nil {
		return 0, fmt.Errorf("pmset: %w", err)
	}
	minutes := mainsSleep.FindSubmatch(out)
	if minutes == nil {
		return 0, errors.New("pmset lists no sleep timeout for mains power")
	}
	return time.ParseDuration(string(minutes[1]) + "m")
}
