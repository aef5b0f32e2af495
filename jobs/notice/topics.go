package notice

import (
	"fmt"
	"strings"
)

// Topic is a kind of evidence that a job's results differ from those of a direct run.
type Topic struct {
	Name string
	kind Kind
}

// This table sorts all such evidence, for gridctl and both clients. A Risk is evidence of a wrong or incomplete result. A Note is a
// harmless difference, or one that only may happen.
//
// Users write the names of risks into commands and job files, so those must not change. Each has a colon and a subject, which tells it
// from a private file or variable. The subject is in the table, or comes from About.
var (
	MissingFile    = sorted(Risk, "missing")           // units lack a file, folder or glob that exists here
	UnsetVariable  = sorted(Risk, "unset")             // units lack a variable or function that is set here
	FileAttribute  = sorted(Risk, "attribute")         // the job uses the times or permissions of files
	OtherProgram   = sorted(Risk, "program")           // units lack a program, or the PC's stands in for the user's
	OtherPackage   = sorted(Risk, "package")           // units lack a package, or get other code under its name
	OtherBuild     = sorted(Risk, "build")             // gridctl brings a tool whose build is known to differ
	LostFiles      = sorted(Risk, "lost:files")        // units wrote files that cannot be returned
	LostProcesses  = sorted(Risk, "lost:processes")    // units ended before their background processes
	RepeatedFile   = sorted(Risk, "repeated")          // several units wrote the same contents to a file, perhaps by appending
	SkippedUnits   = sorted(Risk, "combine:skipped")   // the combine step lacks the outputs that units already had
	TableHeader    = sorted(Risk, "table:header")      // a table's header looks like data
	TableBytes     = sorted(Risk, "table:bytes")       // a table cannot hold some bytes of the output
	OutdatedOutput = sorted(Risk, "printed:withdrawn") // printed output is no longer accepted
	UnsentValue    = sorted(Risk, "value")             // Python calls lack a value or setting that the script has changed
	KeptFile       = sorted(Risk, "kept")              // a script continues without a file that its Python calls wrote

	Interpretation = sorted(Note, "interpretation") // gridctl may read a command, value or file otherwise than the user means it
	Unknown        = sorted(Note, "unknown")        // gridctl cannot tell whether the job needs a file or package
	MayDiffer      = sorted(Note, "may-differ")     // a difference that matters only for some programs, such as a package's version
	SameResults    = sorted(Note, "same")           // all units gave one result, or have one seed
	Restarted      = sorted(Note, "restarted")      // a unit has resumed, or a copy has replaced it
	Unverified     = sorted(Note, "unverified")     // the job asks for a verification that this command has not made
	Harmless       = sorted(Note, "harmless")       // such as an input that a unit has deleted, or a file that was renamed
)

// kinds has the table by the part of each name before its colon.
var kinds = map[string]Kind{}

func sorted(kind Kind, name string) Topic {
	prefix, _, _ := strings.Cut(name, ":")
	kinds[prefix] = kind
	return Topic{name, kind}
}

// About returns the topic for one subject, such as a path.
func (t Topic) About(subject string) Topic { return Topic{t.Name + ":" + subject, t.kind} }

// Newf returns a notice on the topic.
func (t Topic) Newf(format string, args ...any) Notice {
	n := newf(t.kind, format, args...)
	n.Name = t.Name
	return n
}

// Sort sets the kind of a notice that another program has named after a topic, such as missing:.env.
func (n *Notice) Sort() error {
	prefix, _, _ := strings.Cut(n.Name, ":")
	if n.Kind = kinds[prefix]; n.Kind == "" {
		return fmt.Errorf("%.80q is not the name of a risk or note", n.Name)
	}
	return nil
}

// CutRisk splits the name of a risk to results, such as missing:.env. For any other name, topic is empty.
func CutRisk(name string) (topic, subject string) {
	if topic, subject, found := strings.Cut(name, ":"); found && kinds[topic] == Risk {
		return topic, subject
	}
	return "", name
}
