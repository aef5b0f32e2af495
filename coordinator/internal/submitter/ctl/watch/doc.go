// Package watch has the commands that only read jobs: status, describe, watch, top, wait, why and logs. Locally, status
// deletes expired resume records, with their temporary folders. It may use cmdline, console, jobview and logins.
package watch
