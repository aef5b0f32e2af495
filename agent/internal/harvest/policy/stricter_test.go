package policy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/jobs"
)

// loadSetting returns a key's setting when an administrator's file and the owner's file set it. Empty values are left out.
func loadSetting(t *testing.T, key, adminFile, admin, owner string) (Setting, []string) {
	t.Helper()
	files := map[string]string{}
	for file, value := range map[string]string{adminFile: admin, OwnerFile: owner} {
		if value != "" {
			files[file] = key + ": " + value
		}
	}
	p, err := Load(write(t, files))
	if err != nil {
		t.Fatal(err)
	}
	setting, _ := p.Setting(key)
	return setting, p.Warnings
}

func TestOwnerCanOnlyTighten(t *testing.T) {
	// A new key must be added here.
	values := map[string]struct{ strict, loose string }{
		"cores": {"1", "2"}, "others_cpu": {"5%", "50%"}, "memory": {"5%", "80%"}, "disk_write": {"1MiB/s", "unlimited"},
		"network": {"1KiB/s", "unlimited"}, "disk": {"1GiB", "unlimited"}, "free_memory": {"50%", "5%"},
		"idle": {"1h", "10s"}, "idle_locked": {"1h", "0s"}, "resume_after": {"1h", "10s"}, "give_back_after": {"1m", "1h"},
		"keep_frozen": {"0s", "20h"}, "on_battery": {"false", "true"}, "min_charge": {"90%", "5%"}, "max_temperature": {"60", "unlimited"},
		"metered": {"false", "true"}, "presenting": {"false", "true"}, "hours": {"{mon: 18:00-24:00}", "{}"},
		"exclusive": {`["zoom"]`, "[]"}, "native": {"false", "true"}, "keep_awake": {"false", "true"},
		"submitters": {`["0123abcd"]`, "[]"}, "jobs": {`["render-*"]`, "[]"},
	}
	for _, key := range Keys() {
		v, ok := values[key[strings.Index(key, ".")+1:]]
		if !ok {
			t.Errorf("this test has no values for %s", key)
			continue
		}
		for _, file := range []string{"etc/policy.yaml", LocalFile} {
			got, warnings := loadSetting(t, key, file, v.strict, v.loose)
			if got.Value != v.strict || got.Layer == Owner || len(warnings) != 1 {
				t.Errorf("the owner loosened %s of %s: %+v, warnings %q", key, file, got, warnings)
			}
			for _, admin := range []string{v.loose, v.strict} {
				got, warnings = loadSetting(t, key, file, admin, v.strict)
				if got.Value != v.strict || got.Layer != Owner || len(warnings) != 0 {
					t.Errorf("the owner cannot tighten %s: %s of %s: %+v, warnings %q", key, admin, file, got, warnings)
				}
			}
		}
		want := v.loose
		if key == "native" {
			want = "false"
		}
		if got, _ := loadSetting(t, key, LocalFile, "", v.loose); got.Value != want {
			t.Errorf("%s is %s when only the owner sets it, want %s", key, got.Value, want)
		}
	}
}

func TestPartlyStricterValuesAreCombined(t *testing.T) {
	for _, c := range []struct{ key, admin, owner, want string }{
		{"away.cores", "50%", "2", "50%, at most 2"},
		{"away.cores", "2", "50%", "50%, at most 2"},
		{"away.cores", "2", "100%", "2"},
		{"away.cores", "50%", "0", "0"},
		{"away.cores", "0%", "2", "0%"},
		{"max_temperature", "70", "80", "70"},
		{"exclusive", "[zoom, obs]", "[game, zoom]", `["zoom", "obs", "game"]`},
		{
			"hours", "{mon: 00:00-07:00 and 18:00-24:00, tue: 18:00-24:00, sat: none}", "{mon: 06:00-20:00, tue: 08:00-18:00, wed: none}",
			"{mon: 06:00-07:00 and 18:00-20:00, tue: none, wed: none, sat: none}",
		},
	} {
		if got, _ := loadSetting(t, c.key, LocalFile, c.admin, c.owner); got.Value != c.want {
			t.Errorf("%s: %s and %s give %s, want %s", c.key, c.admin, c.owner, got.Value, c.want)
		}
	}
	capped := fewerCores(Amount{N: 50, Percent: true}, Amount{N: 3})
	for machine, want := range map[int]int{1: 1, 4: 2, 16: 3} {
		if got := capped.Of(machine); got != want {
			t.Errorf("%s of %d cores is %d, want %d", capped, machine, got, want)
		}
	}
}

func TestStoreRefusesLooserValues(t *testing.T) {
	paths := write(t, map[string]string{"etc/policy.yaml": "idle: 10m\n"})
	state, err := os.OpenRoot(filepath.Dir(paths.Owner))
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	s := Open(paths)
	for _, c := range []struct{ key, value, refusal, want string }{
		{"idle", "30m", "", "30m"},
		{"idle", "20m", "", "20m"}, // the owner's earlier value is not a limit
		{"idle", "5m", "idle: " + paths.Machine[0] + ":1 sets it to 10m, and the owner can only make it stricter", "20m"},
		{"native", "true", "native: only an administrator can turn it on", "false"},
	} {
		err := s.SetOwner(state, c.key, &c.value)
		if c.refusal == "" && err != nil || c.refusal != "" && (jobs.KindOf(err) != jobs.Denied || err.Error() != c.refusal) {
			t.Errorf("set %s to %s: got %v, want %q", c.key, c.value, err, c.refusal)
		}
		p, err := s.Policy()
		if got, _ := p.Setting(c.key); err != nil || got.Value != c.want || len(p.Warnings) != 0 {
			t.Errorf("after setting %s to %s: %+v, warnings %q, %v", c.key, c.value, got, p.Warnings, err)
		}
	}
}
