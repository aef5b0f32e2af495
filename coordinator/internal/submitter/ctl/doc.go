// Package ctl is gridctl's tree of commands, with the global flags, help, completion and exit codes. The commands are in the
// packages below it, whose comments list the other ones that each may use.
//
// Scripts rely on the rules of gridctl help exit-codes: standard output has only data, and standard error has the messages. Data has
// the formats of -o. Its fields may be added to, but never renamed.
//
// A command is a function NewXCommand that newRoot lists. It gets a console.Console for its output, and a logins.Login if it needs the
// grid. Neither holds anything about its job. It returns its errors instead of printing them, and stops when its context ends.
package ctl
