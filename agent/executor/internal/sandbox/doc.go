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
package sandbox
