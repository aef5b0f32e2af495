package draft

import (
	"cmp"
	"fmt"
	"os"
	"runtime"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/region"
)

// addZone gives a native job the submitter's time zone, unless it sets TZ.
func (d *Draft) addZone() error {
	m := &d.Spec.Job
	if !m.IsNative() || m.HasVariable("TZ") {
		return nil
	}
	zone, err := ownZone()
	if err == nil && !region.IsUTC(zone) {
		m.Region = manifest.SetVariable(m.Region, manifest.EnvVar{Name: "TZ", Value: zone})
	}
	return err
}

// keepErrorsEnglish lets a job that sets a locale still report a missing file or program in words that gridctl can find.
func (d *Draft) keepErrorsEnglish() {
	m := &d.Spec.Job
	if env := m.Variables(); m.IsNative() && !region.IsC(cmp.Or(env["LC_ALL"], env["LANG"])) && env["LC_MESSAGES"] == "" {
		m.Region = manifest.SetVariable(m.Region, manifest.EnvVar{Name: "LANGUAGE", Value: "en"})
	}
}

func ownZone() (string, error) {
	zone, err := region.Zone()
	if err != nil {
		return "", jobs.WithHint(fmt.Errorf("cannot tell your time zone: %w", err), "name it, as in --env TZ=Europe/Berlin or --env TZ=UTC")
	}
	return zone, nil
}

// addLocale gives the job the submitter's locale for a category, unless a direct run cannot load it either.
func (d *Draft) addLocale(category, locale string) {
	mayBeUnlisted := os.Getenv("LOCPATH") != "" || runtime.GOOS == "windows" // Git for Windows has locales of its own.
	if isInstalled, err := region.HasLocale(locale); isInstalled || err != nil || mayBeUnlisted {
		d.Spec.Job.Region = manifest.SetVariable(d.Spec.Job.Region, manifest.EnvVar{Name: category, Value: locale})
	}
}
