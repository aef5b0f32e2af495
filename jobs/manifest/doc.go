// Package manifest turns a job.yaml into a checked Spec, a Spec into the canonical Manifest that a
// submitter signs, and a Manifest into units, bundles and shards.
//
// deploy/docs/job-yaml.md describes the file. Package plan resolves a manifest into the command and files of each unit.
//
// # Adding a field
//
// Peers of the first release refuse a manifest that breaks their bounds, and ignore fields that they do not know. A new field
// must therefore leave the old ones within those bounds, name a feature if it changes what a unit does, and list its blobs in
// the input list, which every holder keeps and repairs.
//
// # Promises
//
// Load reports all problems at once, each with its place, and a hint where there is one; it never reads
// outside the job's folder and never panics. Equal manifests have equal bytes, so that a job's ID is a
// function of what it does, who submits it and when. Decode checks every bound, because its input comes
// from anyone. A file that changes between the check and its upload is noticed: File.Open.
//
// The package signs nothing (jobs/record does), sends nothing, and does not judge WebAssembly: a
// ProgramCheck does that. Whether a valid manifest can run on this version is a separate question:
// Supported.
package manifest
