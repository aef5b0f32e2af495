// Package logins selects the login of a command, and has the commands login, context and forget-answers. It is the only way from a
// command to the grid and to the login's folder. It may use cmdline and console.
package logins
