// Package console prints gridctl's data, messages and progress, and asks its questions. It uses only the standard streams and the
// terminal, and never reaches the grid or a login.
package console
