package service

import (
	"errors"
	"testing"
)

func TestRoleAccountOnNewAndOldMacOS(t *testing.T) {
	for accepted, want := range map[string]string{"498": "498 ", "399": "498 399 ", "none": "498 399 "} {
		tried := ""
		err := createRoleAccount("_a  499\n_b  400\nroot  0\n", func(id string) error {
			if tried += id + " "; id != accepted {
				return errors.New("out of range")
			}
			return nil
		})
		if tried != want || (err != nil) != (accepted == "none") {
			t.Errorf("macOS accepts %s: tried %q, error %v", accepted, tried, err)
		}
	}
}
