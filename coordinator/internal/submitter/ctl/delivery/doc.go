// Package delivery runs package deliver for a command, and prints its messages and hints. It also writes the file of --joblog, seals
// the job, and decides whether the command stays resumable. If not, End deletes its record, and after a success its temporary folder.
// It cancels a one-line job whose command no PC has. It reads no job.yaml, and submits only the checks of a verification.
// It may use cmdline, console, jobview and logins.
package delivery
