package sent

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

const (
	// A value from minSecretLength is unlikely to occur by chance. A shorter one counts only as a whole word, or after a flag.
	minWordLength, minSecretLength = 4, 8
	// searchedAtOnce is the number of files that are open together. They may be on a network share.
	searchedAtOnce = 8
)

// withoutQuoting removes the characters that quoting for a shell or a manifest adds to a text.
var withoutQuoting = strings.NewReplacer(`'`, "", `"`, "", `\`, "", "$", "").Replace

// Secret is a value that looks private, and that a job has outside its files.
type Secret struct {
	Name   string `json:"name"`   // of the variable or function from which it comes
	Reason string `json:"reason"` // a phrase such as "its value is in the command"
	// Code is optional Python code that shows the value. The value then looks private only if that code seems to set a password.
	Code string `json:"code,omitempty"`
}

// SecretsIn returns the variables of this process that look like credentials, and whose values occur in some texts. place describes
// the texts.
func SecretsIn(texts []string, place string) (secrets []Secret) {
	all := sync.OnceValue(func() string { return withoutQuoting(strings.Join(texts, "\n")) })
	for _, entry := range slices.Sorted(slices.Values(os.Environ())) {
		name, value, _ := strings.Cut(entry, "=")
		plain := withoutQuoting(value)
		pattern, length := regexp.QuoteMeta(strings.ToValidUTF8(plain, "\ufffd")), len(plain)
		if length < minSecretLength {
			pattern, length = `(^|\W|-\w)`+pattern+`(\W|$)`, significantLength(name, plain)
		}
		if len(plain) < minWordLength || !isCredential(name, length) && !loginInWords.MatchString(value) {
			continue
		}
		if _, err := os.Lstat(value); err != nil && regexp.MustCompile(pattern).MatchString(all()) {
			secrets = append(secrets, Secret{Name: name, Reason: "the value of this variable is in " + place})
		}
	}
	return secrets
}

// Risks returns a notice for each file or value that looks private, unless the user has named or accepted it. It searches the other
// files for passwords.
func (j Job) Risks(accepted risk.Accepted) (risks []notice.Notice) {
	concerns := make([]string, len(j.Files))
	var searches sync.WaitGroup
	for first := range min(searchedAtOnce, len(j.Files)) {
		searches.Go(func() {
			for i := first; i < len(j.Files); i += searchedAtOnce {
				if f := j.Files[i]; !f.Named && !accepted.Covers(f.Path) {
					concerns[i] = j.concernAbout(f)
				}
			}
		})
	}
	searches.Wait()
	for i, f := range j.Files {
		if concerns[i] != "" {
			risks = append(risks, notice.Riskf(f.Path, "%s (%s; %s)", oneLine(f.Path), oneLine(f.Reason), concerns[i]))
		}
	}
	for _, s := range j.Secrets {
		switch {
		case accepted.Covers(s.Name) || slices.Contains(j.Variables, s.Name):
		case s.Code == "":
			risks = append(risks, notice.Riskf(s.Name, "%s (%s)", oneLine(s.Name), oneLine(s.Reason)))
		case passwordLine("", calls.Python, []byte(s.Code)) > 0:
			risks = append(risks, notice.Riskf(s.Name, "%s (%s; it seems to have a password)", oneLine(s.Name), oneLine(s.Reason)))
		}
	}
	return slices.CompactFunc(risks, func(a, b notice.Notice) bool { return a.Name == b.Name })
}

// concernAbout returns why a file looks private, or "".
func (j Job) concernAbout(f File) string {
	switch {
	case LooksPrivate(f.Path):
		return "its path looks private"
	case f.Concern != "":
		return f.Concern
	}
	switch line, err := j.search(f); {
	case err != nil:
		return fmt.Sprintf("cannot search it for passwords: %v", err)
	case line > 0:
		return fmt.Sprintf("line %d seems to have a password", line)
	}
	return ""
}

func (j Job) search(f File) (line int, _ error) {
	opened, err := j.Open(f)
	if err != nil {
		return 0, err
	}
	defer opened.Close() // It is only read.
	return FindPassword(f.Path, f.Language, opened)
}

// Warning lists some of the job's risks, one on each line. It returns "" if there are none.
func (j Job) Warning(risks []notice.Notice) string {
	if len(risks) == 0 {
		return ""
	}
	lines := []string{fmt.Sprintf("the job includes %s that may be private, and that %s can read:", program.Count(len(risks), "item"), j.Readers())}
	for _, r := range risks {
		lines = append(lines, "  "+r.Text)
	}
	return strings.Join(lines, "\n")
}

// Refusal returns the error for some of the job's risks, or nil if there are none.
func (j Job) Refusal(risks []notice.Notice, accepted risk.Accepted) error {
	if len(risks) == 0 {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Denied, "%s", j.Warning(risks)),
		"keep private data out of the job; or, to send it anyway, %s", accepted.Remedy(risks))
}
