// Package cmdline has the arguments and flags that several commands share, and the errors that select an exit code.
// It never reaches the grid or a file. It may use console.
package cmdline
