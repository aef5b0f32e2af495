package policy

import "testing"

func TestOwnerCanOnlyTurnNativeOff(t *testing.T) {
	for _, test := range []struct {
		admin, owner string
		want         bool
		warnings     int
	}{
		{"", "native: true\n", false, 1},
		{"native: false\n", "native: true\n", false, 1},
		{"native: true\n", "native: true\n", true, 0},
		{"native: true\n", "native: false\n", false, 0},
		{"native: true\n", "idle: 1m\n", true, 0},
	} {
		for _, file := range []string{"etc/policy.yaml", "policy.yaml"} {
			p, err := Load(write(t, map[string]string{file: test.admin, "owner.yaml": test.owner}))
			if err != nil {
				t.Fatal(err)
			}
			if p.Native != test.want || len(p.Warnings) != test.warnings {
				t.Errorf("%s, %+v: native is %v, with warnings %q", file, test, p.Native, p.Warnings)
			}
		}
	}
}
