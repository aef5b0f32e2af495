package draft

import (
	"fmt"

	"idlegrid/coordinator/internal/submitter/warnings"
)

// Form is the way in which the user has written a job. It has the advice that differs between a job.yaml and a Line.
type Form struct {
	// Caller selects the remedies of package warnings.
	Caller warnings.Caller
	// AcceptExitCode1 is the change that makes exit code 1 a success.
	AcceptExitCode1 string
	// OrInputFlag follows the advice to add inputs if the job is not at hand, because it may then have had the other form.
	OrInputFlag string
	// KeyNote follows a hint that names a key of job.yaml.
	KeyNote string

	listAll                 string // the command or flag that lists all missing things
	sendInput, createFolder string
	orCreateFolder          func(name string) string
	inputFlag               string // "" if inputs are listed under a key
}

// The forms.
var (
	FileForm = &Form{
		Caller: warnings.JobFile, AcceptExitCode1: "add success_codes: [0, 1] to job.yaml", OrInputFlag: " or pass them with --input",
		listAll: "gridctl validate", sendInput: "add it to inputs", createFolder: "add it to folders",
		orCreateFolder: func(name string) string { return fmt.Sprintf(", or add %q to folders if units only write there", name) },
	}
	LineForm = &Form{
		Caller: warnings.OneLine, AcceptExitCode1: "pass --success-codes 0,1", KeyNote: " (--save writes a job.yaml)",
		listAll: "--dry-run", sendInput: "send it with --input", createFolder: "make your program create it", inputFlag: "--input",
		orCreateFolder: func(string) string { return "" }, // No flag stands for the key folders.
	}
)
