// Package deliver takes a job's results to their user. It has the one sequence that every command follows:
//
//	check the destination, fill, review, verify, combine, replace, export, seal
//
// Plan decides which of these steps apply; it is pure. Run carries out all but the last, and Seal the last, so that a caller can show
// the Report and ask in between. Nothing replaces a user's file before the verification has passed. A risk that the user has not
// accepted ends the sequence before anything is replaced or exported, and the results stay in their folder and on the grid.
//
// The results come from a Source: the grid, this machine, or the cache of reused results. The package prints nothing.
package deliver
