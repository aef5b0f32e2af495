package jobfile_test

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"

	"github.com/goccy/go-yaml"
	"github.com/google/jsonschema-go/jsonschema"
)

func resolvedSchema(t *testing.T) *jsonschema.Resolved {
	t.Helper()
	var s jsonschema.Schema
	if err := json.Unmarshal([]byte(jobfile.Schema()), &s); err != nil {
		t.Fatal(err)
	}
	resolved, err := s.Resolve(nil)
	if err != nil {
		t.Fatal(err)
	}
	return resolved
}

func TestSchemaHasEveryKey(t *testing.T) {
	keys := slices.Sorted(slices.Values(jobfile.Keys()))
	if got := slices.Sorted(maps.Keys(resolvedSchema(t).Schema().Properties)); !slices.Equal(got, keys) {
		t.Errorf("the schema has %q, the parser %q", got, keys)
	}
}

func TestSchemaAgreesWithTheParser(t *testing.T) {
	schema := resolvedSchema(t)
	dir := folder(t, map[string]string{"t.csv": "a\n1\n", "e.yml": "dependencies: [numpy]\n"})
	for valid, lines := range map[bool][]string{
		true: {
			"command: [a, 1]", "command: true", "args: [a, 1.5]", "env: {A: 1}", "stdin: in.txt", "inputs: data", "outputs: ['*']",
			"units: 1e3", "units: {count: 2, first: 1}", "units: {files: [data]}", "units: {table: t.csv}", "units: {lines: t.csv}",
			"units: {count: 2, table: t.csv}", "units: {folders: data, parameters: {a: 1}}",
			"units: {parameters: {a: [1], b: x, c: {from: 0, to: 1, step: 0.5}}}", "seed: 1", "packages: [numpy]", "environment: e.yml",
			"platforms: [linux-64]", "cores: 1024", "memory: 2GB", "timeout: 1h", "retries: 100", "checkpoint: 0", "success_codes: [0, 3]",
			"bundle: 16384", "keep: 1d", "combine: cat", "combine: {program: job.wasm, args: [a]}", "priority: -100", "max_failures: unlimited",
			"verify: 2%", "compare: {tolerance: 1e-9}", "group: finance",
		},
		false: {
			"name: a b", "command: []", "program: job.wasm", "args: {a: b}", "env: [A]", "units: 0", "units: {}", "units: many",
			"units: {count: 1, sheet: a}", "units: {parameters: {a: []}}", "units: {parameters: {a: {from: 1}}}", "seed: 0", "cores: 1025",
			"memory: 512", "timeout: 600", "retries: 101", "success_codes: []", "bundle: 16385", "combine: {run: a}", "priority: 101",
			"max_failures: 0", "memroy: 1GiB", "verify: 2", "group: a b", "group: [hr]", "group: ''", "verify: true", "compare: diff", "compare: {}", "compare: {tolerance: 1}",
		},
	} {
		for _, line := range lines {
			job := map[string]string{"name": "name: j", "command": "command: a", "units": "units: 1"}
			key, _, _ := strings.Cut(line, ":")
			job[key] = line
			text := strings.Join(slices.Sorted(maps.Values(job)), "\n")
			var value any
			if err := yaml.Unmarshal([]byte(text), &value); err != nil {
				t.Fatal(err)
			}
			_, parserErr := load(t, dir, text)
			if schemaErr := schema.Validate(value); (schemaErr == nil) != valid || (parserErr == nil) != valid {
				t.Errorf("%s: expected valid = %t; schema: %v; parser: %v", line, valid, schemaErr, parserErr)
			}
		}
	}
}
