// Package fetch has the commands for the results of a submitted job: results, retry and verify.
// It may use cmdline, console, delivery, jobview, logins, load for the job.yaml of --combine, and resume for a retry of an interrupted
// command.
package fetch
