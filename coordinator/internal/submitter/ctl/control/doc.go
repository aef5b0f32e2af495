// Package control has the commands that change a submitted job: cancel, hold, release and priority. They touch no results, and locally
// only mark the resume record of a job that is cancelled as a whole. It may use cmdline, console, jobview and logins.
package control
