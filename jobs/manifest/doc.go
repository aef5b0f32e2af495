// Package manifest defines the signed description of a job, which every peer needs: the Manifest, its list of inputs, the Index of its
// packed files, and the Table of its units' values. It also divides a job into units, bundles and shards.
//
// It opens no file. Package upload makes a manifest from a job's files, and package plan resolves one into the command and files of
// each unit. Package record signs manifests.
//
// # Adding a field
//
// Peers of the last release refuse a manifest that breaks their bounds, and ignore fields that they do not know. A new field
// must therefore leave the old ones within those bounds, name a feature if it changes what a unit does, and list its blobs in
// the input list, which every holder keeps and repairs.
//
// # Guarantees
//
//   - Equal manifests have equal bytes. A job's ID therefore depends only on its content, its submitter and its creation time.
//   - Decode checks every bound, because its input is untrusted.
//
// A valid manifest may need a newer release; Supported reports whether this one can run it.
package manifest
