// Package resume records the commands that wait for results, and finishes those that were interrupted. It does not load or submit
// a job. It may use cmdline, console, delivery and logins.
package resume
