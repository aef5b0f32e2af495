// Package results keeps the results of a job in a folder:
//
//	DIR/units/000017/{stdout,stderr,meta.json,out/...}   what a unit gave; six digits, more from a million on
//	DIR/units.json                                       all units: unit, status, reason, digest, parameters
//	DIR/combined/{stdout,stderr,meta.json,out/...}       what the job's combine program made of it
//	DIR/job.json                                         which job all this is of
//
// out/ is there when the unit left result files. The folder of a unit that failed has what its last attempt
// wrote before it failed.
//
// What it promises:
//   - A unit's folder appears by one rename: it is whole or not there. Whether it is still what the unit gave
//     is checked against its digest, so that whoever was interrupted goes on with what is missing.
//   - combined/ never stands beside units that it was not made of.
//   - Nothing is written outside DIR, whatever a program calls its files. A name that this system would take
//     for something else is an error, and leaves nothing behind.
//   - The results of one job are never mixed with those of another. A job may take over a folder in which another
//     has left only failures, and removes them.
//   - Only intact results are deleted without a backup; see package undo.
//   - One program at a time writes to DIR, where its file system has locks.
//
// An Archive writes the folder's layout as a zip stream. The packages below this one export results in other forms: table joins the
// units' output, userfolder copies their files into one of the user's folders, and provenance records what those two have written.
//
// What it does not do: it fetches nothing and decides no unit's status.
package results
