// Package sandbox is the executor child that runs native programs. It speaks the same protocol as the WebAssembly
// child, so the pool supervises both in the same way.
//
// On Linux the child is PID 1 of new user, mount, PID, network, IPC, UTS and cgroup namespaces. It builds a minimal root
// file system once and then runs the units of one job, one after the other, without capabilities and under a seccomp
// filter. After each unit it kills the remaining processes and deletes the unit's files. When it dies, the kernel kills
// every process in the sandbox.
//
// On Windows the child stays outside the sandbox. It starts each unit in an AppContainer without network access and in a Job
// Object. There are no mounts, so a unit works on copies of its inputs.
//
// After a command has exited, its other processes may keep running for BackgroundTime, or for one second if it has exited for a
// checkpoint. The unit's jobs.OmissionLine names the programs that must then be killed.
//
// Units list folders in the order of package listing. On Linux that holds only for Python.
//
// Other systems have no sandbox: Attributes returns an error.
//
// # The record of a trial run
//
// A trial run records the missing paths that the unit looks for in its own folders, and the folders that it lists (lookups_linux.go). It
// leaves out the paths that are probably not inputs:
//
//   - a path that the unit only checks for and then writes, or deletes before it tries to read it;
//   - a .log or .lock file to which the unit appends;
//   - a folder that has only files which the unit wrote;
//   - Python's listing of a folder with modules by its absolute path, because every import does that;
//   - GDAL's listing of the folder of an open file, because the companion files that it looks for are sent.
//
// The files that it checks for and then writes are recorded apart, as rewritten. A second trial run shows which of them matter
// (earlier_linux.go). It lets the unit find a placeholder for each, and keeps only those that the unit reads, appends to or skips.
//
// It also records the missing folder of a failed write: an open that would create a file, a mkdir, or the target of a rename. It leaves
// out a folder that the unit creates afterwards.
//
// The encoded record has at most 2,800 bytes, which a confidential job's report can carry (jobs.MaxObservation). That is room for about a
// hundred paths. Files that the unit tried to read come before those that it only checked for. The folders of failed writes, and then
// the rewritten files, get the remaining room.
//
// A record is partial if the unit may have looked for other paths too. That is so if the record was shortened or exceeded maxLookups, if
// the trial run failed or reached its time limit, or if it ended with another exit code or number of output lines than the unit.
package sandbox
