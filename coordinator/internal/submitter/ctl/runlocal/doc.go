// Package runlocal has the commands that run units on this machine: run and estimate.
// It may use cmdline, console, delivery, jobview, load and logins.
package runlocal
