// Package control has the commands that change a submitted job: cancel, hold, release and priority. They touch no results and no files
// of a job. It may use cmdline, console, jobview and logins.
package control
