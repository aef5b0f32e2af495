// Package load turns a command line into a job's draft, and has the commands validate and schema and the dry runs. It reads the
// user's files, but submits and runs nothing. It may use cmdline, console and logins.
package load
