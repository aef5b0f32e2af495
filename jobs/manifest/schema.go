package manifest

import _ "embed" // for schema.json

//go:embed schema.json
var schema string

// Schema returns a JSON Schema of job.yaml, for editors. It checks keys, types and ranges; only Load checks files, sizes,
// durations and placeholders.
func Schema() string { return schema }
