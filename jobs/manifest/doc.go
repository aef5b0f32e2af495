// Package manifest turns a job.yaml into a checked Spec, a Spec into the canonical Manifest that a
// submitter signs, and a Manifest into units, bundles and shards.
//
// deploy/docs/job-yaml.md describes the file. Package plan resolves a manifest into the command and files of each unit.
//
// # Adding a field
//
// Peers of the last release refuse a manifest that breaks their bounds, and ignore fields that they do not know. A new field
// must therefore leave the old ones within those bounds, name a feature if it changes what a unit does, and list its blobs in
// the input list, which every holder keeps and repairs.
//
// # Guarantees
//
//   - Load reports all problems at once, each with its position and, if possible, a hint. It never panics.
//   - A job's files must be in its folder. A link may lead elsewhere only if Options allows that folder.
//   - Equal manifests have equal bytes. A job's ID therefore depends only on its content, its submitter and its creation time.
//   - Decode checks every bound, because its input is untrusted.
//   - File.Open detects a file that has changed between the check and the upload.
//
// Package record signs manifests, and the caller's ProgramCheck validates WebAssembly modules. A valid manifest may need a newer
// release; Supported reports whether this one can run it.
package manifest
