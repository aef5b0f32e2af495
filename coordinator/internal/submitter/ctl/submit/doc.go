// Package submit has the commands that submit jobs: submit, parallel and serve.
// It may use cmdline, console, delivery, jobview, load, logins, resume, and runlocal for parallel --local.
package submit
