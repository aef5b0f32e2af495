package delivery

import "testing"

func TestCombineHintNamesTheFoldersOfTheResumedCommand(t *testing.T) {
	for origin, want := range map[string]string{
		"":           " --combine job.yaml --allow ../data --allow /models",
		"/srv/study": " --combine /srv/study/job.yaml --allow /srv/data --allow /models",
	} {
		o := Options{Origin: origin, Allow: []string{"../data", "/models"}}
		if got := o.combineArguments("job.yaml"); got != want {
			t.Errorf("got %q, expected %q", got, want)
		}
	}
}
