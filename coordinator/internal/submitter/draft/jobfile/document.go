package jobfile

import (
	_ "embed" // for schema.json
	"io"
	"os"
	"path/filepath"

	"idlegrid/jobs"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/yamlfile"

	"github.com/goccy/go-yaml/ast"
)

// maxFile bounds a job.yaml, in bytes.
const maxFile = 1 << 20

// Document is a job whose syntax is right, but whose keys have not been checked.
type Document struct {
	name string // of the job in problems
	dir  string // where its paths start
	body ast.Node
}

// Dir returns the folder at which the job's paths start.
func (d *Document) Dir() string { return d.dir }

// Digest identifies the job's text.
func (d *Document) Digest() jobs.Digest { return jobs.DigestOf([]byte(d.body.String())) }

// ReadFile reads the job.yaml at a path. Its error is of type yamlfile.Problems.
func ReadFile(path string) (*Document, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, yamlfile.Problems{{File: path, Message: jobdir.Cause(err)}}
	}
	defer f.Close() // Nothing is written.
	return Read(f, path, filepath.Dir(path))
}

// Read is ReadFile for a job.yaml that is not in a file, such as standard input. Problems call it name, and its paths start at dir.
func Read(from io.Reader, name, dir string) (*Document, error) {
	text, err := io.ReadAll(io.LimitReader(from, maxFile+1))
	if err != nil {
		return nil, yamlfile.Problems{{File: name, Message: jobdir.Cause(err), Hint: jobs.HintOf(err)}}
	} else if len(text) > maxFile {
		return nil, yamlfile.Problems{{File: name, Message: "has more than 1 MiB", Hint: "put what is large into an input file"}}
	}
	body, problem := yamlfile.Parse(text, "a job.yaml")
	if problem == nil && body == nil {
		problem = &yamlfile.Problem{Message: "is empty, expected a job", Hint: "a job has at least a name, a command or program, and units"}
	}
	if problem != nil {
		problem.File = name
		return nil, yamlfile.Problems{*problem}
	}
	return &Document{name, dir, body}, nil
}

// Keys returns the top-level keys of a job.yaml.
func Keys() []string {
	return []string{
		"name", "command", "program", "args", "env", "stdin", "inputs", "outputs", "units", "seed", "packages", "environment",
		"wheels", "platforms", "cores", "memory", "timeout", "retries", "checkpoint", "success_codes", "bundle", "keep", "combine",
		"priority", "max_failures", "copies", "required_outputs", "folders", "reuse", "verify", "compare", "group", "restart_files",
		"send_folder", "accept_risks",
	}
}

//go:embed schema.json
var schema string

// Schema returns a JSON Schema of job.yaml, for editors. It checks keys, types and ranges; only Load checks files, sizes,
// durations and placeholders.
func Schema() string { return schema }
