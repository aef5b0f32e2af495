package operate

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	gridv1 "idlegrid/proto/grid/v1"
)

func shownRollout(t *testing.T, format string, status *gridv1.UpgradeStatus) string {
	t.Helper()
	var out strings.Builder
	if err := showRollout(&console.Console{Stdout: &out, Format: format}, status); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestRolloutOf500Machines(t *testing.T) {
	status := &gridv1.UpgradeStatus{State: "halted", Reason: "the upgrade has failed on 1 machine", Version: "0.0.10"}
	add := func(n int, state, version, message string) {
		for range n {
			i := len(status.GetMachines())
			status.Machines = append(status.Machines, &gridv1.UpgradeMachine{
				Id: []byte{byte(i >> 8), byte(i), 0, 0}, Host: fmt.Sprintf("pc-%03d", i), On: i%10 != 3, State: state, Version: version, Message: message,
			})
		}
	}
	add(4, "current", "0.0.10", "")
	add(2, "waiting", "0.0.9", "it has not received the release yet")
	add(491, "waiting", "0.0.9", "")
	add(2, "manual", "", "no release key is pinned")
	add(1, "failed", "0.0.9", "rolled back to 0.0.9, because\ndpkg failed")
	want := `rollout of 0.0.10: halted (the upgrade has failed on 1 machine); 500 machines: 1 failed, 2 manual, 493 waiting, 4 current
installed: 0.0.9 on 494, 0.0.10 on 4, unknown on 2
next: find the cause; then gridctl upgrade resume continues with the other machines, or gridctl upgrade cancel ends the rollout

failed (1): rolled back to 0.0.9, because dpkg failed
  pc-499
  next: ` + upgradeNextSteps["failed"] + `

manual (2): no release key is pinned
  pc-497, pc-498
  next: ` + upgradeNextSteps["manual"] + `

waiting (491)
  pc-006, pc-007, pc-008, pc-009, pc-010, pc-011 and 485 more (49 of them off)
waiting (2): it has not received the release yet
  pc-004, pc-005

current (4)
  pc-000, pc-001, pc-002, pc-003 (off)
`
	if got := shownRollout(t, console.FormatTable, status); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	var v rolloutView
	if err := json.Unmarshal([]byte(shownRollout(t, console.FormatJSON, status)), &v); err != nil || len(v.Machines) != 500 || v.Counts["waiting"] != 493 {
		t.Errorf("JSON has %d machines and the counts %v: %v", len(v.Machines), v.Counts, err)
	}
}

func TestMachinesCannotFloodOrForgeTheRolloutTable(t *testing.T) {
	status := &gridv1.UpgradeStatus{State: "running", Version: "0.0.10"}
	for i := range 500 {
		text := fmt.Sprint(i, "\x1b[2J\u202e\xff\nforged\t", strings.Repeat("x", 2000))
		status.Machines = append(status.Machines, &gridv1.UpgradeMachine{State: "refused", Host: text, Version: text, Message: text, Platform: text, Keys: []string{text}})
	}
	for _, format := range []string{console.FormatTable, console.FormatWide} {
		if got := shownRollout(t, format, status); strings.ContainsAny(got, "\x1b\u202e\t") || strings.Contains(got, "\nforged") {
			t.Errorf("-o %s has a machine's control characters: %.500q", format, got)
		}
	}
	if got := shownRollout(t, console.FormatTable, status); len(got) > 7000 || !strings.Contains(got, "refused (495) with other messages") {
		t.Errorf("%d bytes: %.5000s", len(got), got)
	}
}

func TestRolloutWarnings(t *testing.T) {
	for _, c := range []struct{ coordinator, pinned, want string }{
		{"0.0.10", "B", ""},
		{"0.0.11", "A", ""},
		{"(devel)", "A", ""},
		{"0.0.9", "A", "release 0.0.10 is newer than the coordinator (0.0.9)"},
		{"0.0.10", "C", "no machine has pinned a key that signed this release (A, B)"},
	} {
		status := &gridv1.UpgradeStatus{Version: "0.0.10", CoordinatorVersion: c.coordinator, Machines: []*gridv1.UpgradeMachine{{}, {Keys: []string{"D", c.pinned}}}}
		if got := strings.Join(rolloutWarnings(status, []string{"A", "B"}), "\n"); !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestRolloutWarnsOfAnOlderRelease(t *testing.T) {
	status := &gridv1.UpgradeStatus{Version: "0.0.10"}
	for _, version := range []string{"0.0.9", "0.0.10", "0.0.11"} {
		status.Machines = append(status.Machines, &gridv1.UpgradeMachine{Version: version, Keys: []string{"A"}})
	}
	if got := strings.Join(rolloutWarnings(status, []string{"A"}), "\n"); got != "release 0.0.10 is older than the version on 1 machine, which will refuse it" {
		t.Error(got)
	}
}
