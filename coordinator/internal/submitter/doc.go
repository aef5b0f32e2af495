// Package submitter only documents the packages below it, which make up gridctl and the Go client. Imports point down this list:
//
//	ctl/*, serve  gridctl's commands, the protocol for other languages, and wording; they decide nothing about results
//	pending       the records from which an interrupted command is resumed
//	deliver       the sequence of verifying, replacing, exporting, combining and sealing
//	collect       the loop that moves finished units into a sink
//	job           a job as its user sees it, with its retries and reused results
//	gridclient    the login, peers, and the records and blobs of one manifest, each in a package below it
//
// The others each do one thing without the grid. draft decides what goes with a job; the packages below it read job.yaml and every kind of input.
// keyboard asks the user a question.
// risk matches the reasons to stop a command with those that the user has accepted.
// local runs it on this machine, results stores its results, reuse caches them, and verify plans and judges checks.
// Below results, table joins the units' output, userfolder copies their files, and provenance records what those two have written.
// flush puts results on disk before the grid may delete its copy. undo replaces the user's files, and keeps their old contents.
// warnings words the warnings about results for every caller.
// releasedir signs and reads agent releases.
// software decides which of the user's programs go with a job, from the installations that pythonenv, condaenv and rlibrary read.
// projectenv finds the environment behind uv run or conda activate, and standin replaces those commands on the PCs.
package submitter
