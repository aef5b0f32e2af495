// Package console prints gridctl's data, messages and progress, and asks its questions. It uses only the standard streams and the
// terminal, and knows no command, login or job.
package console
