// Package unsent finds the files and variables that a job's units will lack, compared with a run in the submitter's folder and shell.
//
// A unit sees only the files and variables that are sent, and many programs fall back to a default instead of failing without
// them. Before a job runs, Find searches its commands and scripts for variables and literal names. It cannot see a name that a
// program computes, and does not know whether a file is read or written. A Review settles the latter with the units' results.
//
// # Mentions
//
// A variable, or a glob of which a unit gets only a part, is certain to be missing, and is a risk before the upload. Any other name in
// a script may be an output (Missing.MayBeOutput). It is a risk when no unit is open any more, unless a unit has returned that file.
//
// # Reports
//
// A step of a pipeline may fail for lack of a file, and the unit still succeed. ReportedMissing finds such files in its standard error.
//
// # Storage
//
// gridctl keeps a job's Review in the user's cache folder for a year after it was last written, so that a later download can repeat the
// comparison (provenance.Store). The Review has the names of up to 1,000 result files (maxWritten), besides those that settle
// a mention.
package unsent
