package harvest

import (
	"runtime"
	"slices"
	"time"

	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/agent/internal/harvest/signals"
)

// IneffectiveKeys returns the policy keys that have no effect on this PC, each with the reason. It returns nil without an owner.
func (h *Harvest) IneffectiveKeys() map[string]string {
	if !h.HasOwner() {
		return nil
	}
	return ineffectiveKeys(h.o.Signals.Observe(time.Now()), runtime.GOOS)
}

func ineffectiveKeys(seen signals.Observation, system string) map[string]string {
	reasons := map[string]string{}
	if seen.Power.None {
		reasons["on_battery"], reasons["min_charge"] = "no battery", "no battery"
	}
	if seen.Temperature.None {
		reasons["max_temperature"] = "no readable temperature sensor"
	}
	if seen.Metered.None {
		reasons["metered"] = "the system does not report the network's cost"
	}
	// Without a desktop that reports, it is not yet known whether full-screen programs can be detected.
	hasDesktop := slices.ContainsFunc(seen.Sessions.Value, func(s signals.Session) bool { return s.Kind == signals.Graphical && !s.Input.IsZero() })
	if seen.Presenting.None && hasDesktop {
		reasons["presenting"] = "the desktop does not report calls, films or full-screen programs"
	}
	if system != "linux" && system != "windows" {
		reasons["native"] = "this system has no sandbox"
	}
	if err := policy.CheckWake(system); err != nil {
		reasons["wake"] = err.Error()
	}
	return reasons
}
