// Package jobview words the state of jobs, shows a wait, and prints the output of units. It only reads the jobs that it is given.
// It may use console.
package jobview
