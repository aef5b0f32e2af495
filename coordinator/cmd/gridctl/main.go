// Command gridctl is the submitter's program: it checks jobs, runs them here or on the grid, and gets their
// results. Its verbs are in coordinator/internal/submitter/ctl.
package main

import (
	"os"

	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/submitter/ctl"
	"idlegrid/jobs/heapgrowth"
)

func main() {
	executor.Main() // Does not return in a process that runs units.
	heapgrowth.Limit()
	os.Exit(ctl.Main(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}
