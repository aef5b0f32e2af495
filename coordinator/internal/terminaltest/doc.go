// Package terminaltest runs commands on a pseudo-terminal of Linux, for tests of their questions.
package terminaltest
