package draft

import (
	"cmp"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/jobs/notice"
)

// disallowed is the kind of a file outside the current folder that the Python package would send if allow= had its folder.
const disallowed unsent.Kind = "disallowed"

var pythonForm = &Form{
	lists:        map[unsent.Kind]string{unsent.File: "use inputs=[%s]", unsent.Variable: "use env=[%s]", disallowed: "use allow=[%s]"},
	nameEachFile: "name the files in inputs=",
	unsendable: map[unsent.Kind]string{
		unsent.Outside:   "make a folder above the job's folder with root=, or pass such files as pathlib.Path arguments, with allow=",
		unsent.Spelling:  unsendable[unsent.Spelling],
		unsent.Attribute: "files keep only their contents and executable bit; pass other attributes as arguments",
		unsent.Folder:    "create the folder in the function, with os.makedirs(..., exist_ok=True)",
	},
}

// Lack is a thing that a client's units lack. The fields beside Missing are optional.
type Lack struct {
	unsent.Missing
	Topic  string `json:"topic"`            // the name of its evidence, by default that of Missing.Risk
	Value  string `json:"value,omitempty"`  // sends it, by default its name
	Remedy string `json:"remedy,omitempty"` // the client's own advice, for a thing without a kind
}

// AdviseCalls returns the unsorted evidence about the things that Python calls lack. Those of one kind and topic share their hint.
// offered has the files that the calls would get with their whole folder. isPublic is set if all machines can read the calls.
func AdviseCalls(lacks []Lack, offered []string, isPublic bool) (evidence []notice.Notice) {
	var order [][3]string
	groups := map[[3]string][]Lack{}
	for _, l := range lacks {
		l.Topic = cmp.Or(l.Topic, l.Risk().Name)
		topic, _, _ := strings.Cut(l.Topic, ":")
		key := [3]string{string(l.Kind), l.Remedy, topic}
		if groups[key] = append(groups[key], l); len(groups[key]) == 1 {
			order = append(order, key)
		}
	}
	for _, key := range order {
		hint := hintForCalls(groups[key], offered, isPublic)
		for _, l := range groups[key] {
			evidence = append(evidence, notice.Notice{Name: l.Topic, Text: "calls lack " + l.String() + " (" + l.Reason + ")", Hint: hint})
		}
	}
	return evidence
}

func hintForCalls(group []Lack, offered []string, isPublic bool) string {
	if advice := cmp.Or(group[0].Remedy, pythonForm.unsendable[group[0].Kind]); advice != "" {
		return advice
	}
	var values []unsent.Missing
	isListed := map[string]bool{}
	for _, l := range group {
		if l.Name = cmp.Or(l.Value, l.Name); !isListed[l.Name] {
			values, isListed[l.Name] = append(values, l.Missing), true
		}
	}
	hint := (&Adviser{Form: pythonForm}).RemedyFor(values)
	if slices.ContainsFunc(values, func(m unsent.Missing) bool { return m.IsAmong(offered) }) {
		hint += "\nsend_folder=True sends the other files of the current folder"
	}
	if isPublic && slices.ContainsFunc(values, func(m unsent.Missing) bool { return !m.CoversPassword }) {
		hint += "\nwithout group=, all machines of the grid can read the files and variables that you send"
	}
	return hint
}
