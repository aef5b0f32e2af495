// Package delivery prints the messages and hints for package deliver, which makes all decisions about results. It has no commands,
// and neither reads nor submits a job. It seals jobs, has them verified, and cancels a one-line job whose command no PC has.
// It may use cmdline, console, jobview and logins.
package delivery
