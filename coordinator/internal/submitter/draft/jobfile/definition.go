package jobfile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// Definition is a native job that a program has put together, such as gridctl parallel. Its fields are the keys of a job.yaml, with the
// same syntax and placeholders. A zero field is an absent key.
type Definition struct {
	Name         string
	Command      []string
	Env          []manifest.EnvVar
	Packages     PackageList
	Inputs       []string
	Group        string
	Memory       string
	Timeout      string
	Keep         string
	Cores        uint
	Reuse        bool
	SendFolder   *bool
	Retries      string
	MaxFailures  string
	SuccessCodes []string
	Units        UnitDefinition
}

// PackageList has the keys packages, environment and wheels.
type PackageList struct {
	Specs       []string
	Environment string
	Wheels      []string
}

// UnitDefinition has the keys of units.
type UnitDefinition struct {
	First      uint
	Parameters []manifest.Column
	Table      [][]string // the first row has the names

	Split   string
	Header  string
	Records uint
	Block   string
}

// Document returns the job as Read would. Its problems have no line.
func (d *Definition) Document(name, dir string) *Document {
	return &Document{name, dir, nodeOf(d.keys())}
}

// YAML returns the job.yaml that Read turns into the same Document.
func (d *Definition) YAML() ([]byte, error) {
	var text bytes.Buffer
	const hint = "write a job.yaml with units: {lines: FILE} or {table: FILE}"
	if writeKeys(&text, d.keys(), "", ""); text.Len() > maxFile {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "the job cannot be saved: a job.yaml may have 1 MiB"), hint)
	}
	if _, problem := yamlfile.Parse(text.Bytes(), "a job.yaml"); problem != nil { // It also bounds the items of lists.
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "the job cannot be saved: its job.yaml %s", problem.Message), hint)
	}
	return text.Bytes(), nil
}

// key is a key of job.yaml. Its value is a string, a bareWord, a []string, a [][]string or a []key.
type key struct {
	name  string
	value any
}

// bareWord is a number or keyword, which needs no quotes.
type bareWord string

func number(n uint) bareWord {
	if n == 0 {
		return ""
	}
	return bareWord(strconv.FormatUint(uint64(n), 10))
}

func (d *Definition) keys() []key {
	var env, parameters []key
	for _, v := range d.Env {
		env = append(env, key{v.Name, v.Value})
	}
	u := &d.Units
	for _, c := range u.Parameters {
		parameters = append(parameters, key{c.Name, c.Values})
	}
	var reuse, sendFolder bareWord
	if d.SendFolder != nil {
		sendFolder = bareWord(strconv.FormatBool(*d.SendFolder))
	}
	if d.Reuse {
		reuse = "true"
	}
	keys := append([]key{{"name", d.Name}, {"command", d.Command}, {"env", env}}, d.Packages.keys()...)
	return withoutEmpty(append(keys, []key{
		{"inputs", d.Inputs},
		{"send_folder", sendFolder},
		{"group", d.Group},
		{"memory", d.Memory},
		{"timeout", d.Timeout},
		{"keep", d.Keep},
		{"cores", number(d.Cores)},
		{"reuse", reuse},
		{"retries", bareWord(d.Retries)},
		{"max_failures", bareWord(d.MaxFailures)},
		{"success_codes", d.SuccessCodes},
		{"units", withoutEmpty([]key{
			{"first", number(u.First)},
			{"parameters", parameters},
			{"table", u.Table},
			{"split", u.Split},
			{"header", bareWord(u.Header)},
			{"records", number(u.Records)},
			{"block", u.Block},
		})},
	}...))
}

func (p PackageList) keys() []key {
	return withoutEmpty([]key{{"packages", p.Specs}, {"environment", p.Environment}, {"wheels", p.Wheels}})
}

func withoutEmpty(all []key) []key {
	return slices.DeleteFunc(all, func(k key) bool { return reflect.ValueOf(k.value).Len() == 0 })
}

// noPosition is the token of a value that stands in no file.
var noPosition = &token.Token{Position: &token.Position{}}

// nodeOf returns a key's value in the form that the loader reads, so that one set of checks serves files and definitions.
func nodeOf(value any) ast.Node {
	switch value := value.(type) {
	case []key:
		node := ast.Mapping(noPosition, true)
		for _, k := range value {
			name := ast.String(&token.Token{Value: k.name, Position: noPosition.Position})
			node.Values = append(node.Values, ast.MappingValue(noPosition, name, nodeOf(k.value)))
		}
		return node
	case []string:
		return sequenceOf(value)
	case [][]string:
		return sequenceOf(value)
	case string:
		return &ast.StringNode{Token: noPosition, Value: value}
	}
	return nodeOf(fmt.Sprint(value))
}

func sequenceOf[T any](items []T) ast.Node {
	node := ast.Sequence(noPosition, true)
	for _, item := range items {
		node.Values = append(node.Values, nodeOf(item))
	}
	return node
}

// writeKeys quotes all text as JSON does, so that a value never becomes syntax.
func writeKeys(w *bytes.Buffer, keys []key, parent, indent string) {
	for _, k := range keys {
		if parent == "" && k.name == "wheels" {
			w.WriteString("# These are copies. After you change one of these packages, save the job again.\n")
		}
		name := k.name
		if parent == "env" { // Users choose these names.
			name = quoted(name)
		}
		w.WriteString(indent + name + ":")
		switch value := k.value.(type) {
		case []key:
			w.WriteString("\n")
			writeKeys(w, value, k.name, indent+"  ")
		case [][]string:
			w.WriteString("\n")
			for _, row := range value {
				fmt.Fprintf(w, "%s- %s\n", indent, flowList(row))
			}
		case []string:
			fmt.Fprintf(w, " %s\n", flowList(value))
		case string:
			fmt.Fprintf(w, " %s\n", quoted(value))
		default:
			fmt.Fprintf(w, " %s\n", value)
		}
	}
}

func quoted(text string) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(text) // Encoding a string cannot fail.
	return strings.TrimSuffix(b.String(), "\n")
}

func flowList(values []string) string {
	items := make([]string, len(values))
	for i, value := range values {
		items[i] = quoted(value)
	}
	return "[" + strings.Join(items, ", ") + "]"
}
