// Package executor runs units in sandboxed child processes. It runs WebAssembly programs on every system, and native programs on
// Linux and Windows. The caller provides local files and calls Pool.Run; this package downloads nothing and retries no failed unit.
//
// A child runs one unit at a time, and is reused for further units of the same program. Both runtimes share the pool's slots, and
// give these guarantees:
//
//   - A unit that crashes, hangs or exceeds a limit does not affect other units. Its standard output and standard error are kept.
//   - A unit is killed when its timeout passes or its context ends.
//   - No child outlives this process, even if this process is killed.
//   - Once Pool.Allow has returned, no more children run than it allows.
//
// # WebAssembly programs
//
// Each unit gets a fresh instance. No folder of the host is mounted: /in shows the given files read-only. Files written to /out,
// /tmp and the working directory are in memory, with quotas.
//
// The same program, arguments, environment, seed and inputs give the same outcome on every machine, except that the bits of a NaN
// may differ between processors. The clock starts at a fixed time. It advances by a millisecond with each reading, and by the time
// that the program sleeps.
//
// A module exports _start or grid_step. If it exports grid_step, the child calls _initialize if that exists, and then calls
// grid_step until it returns 1 instead of 0. Besides WASI preview 1, a module may import checkpoint() and progress(f64) from the
// module grid.
//
// WebAssembly runs in a child for three reasons. wazero is much slower if it must be able to interrupt a program. A program that
// computes would block the agent's garbage collector. And a program that escaped from wazero would be inside the agent.
//
// # Native programs
//
// For a Program with RuntimeNative, the child starts each unit's command in a sandbox: namespaces on Linux, and an AppContainer on
// Windows. Freezing, limits and CPU time cover all processes of a unit. Native units see the machine's clock and installed
// programs, so their outcomes may differ between runs. deploy/docs/programs.md describes their files and checkpoints.
//
// # WebAssembly checkpoints
//
// The module determines how it is checkpointed, and Inspect reports the method:
//
//   - step: the module exports grid_step. Its memory is saved between two steps.
//   - call: the module imports grid.checkpoint, and was processed by wasm-opt --asyncify
//     --pass-arg=asyncify-imports@grid.checkpoint. Its memory and stack are saved at such a call. The stack is unwound into the end
//     of the memory, whose content is restored afterwards. The program traps if its stack exceeds 4 MiB or the memory's size.
//   - files: for all other modules, /checkpoint is saved when it has changed and none of its files is open for writing. It has the
//     quotas of /out. The program restarts with those files. Its earlier output is lost, and its clock and random source restart.
//
// With step and call, a resumed unit has the same outcome as an uninterrupted one. The checkpoint includes the mutable globals, all
// output and written files, the position in standard input, the clock, the random source, and which limits were hit. It omits
// changes to tables and dropped segments, which compilers for WASI preview 1 do not use. No checkpoint is taken while a file or
// folder is open, after standard output or standard error is closed, after a standard stream is redirected, or if a mutable global
// is a vector or a reference. The log then gives the reason.
//
// A checkpoint is one file with the full state, and optionally a second with the 64 KiB pages that have changed since. When the
// changes exceed half of the full state, a new full file is written. Pages of zeros are omitted. Checkpoints come from other
// machines, so their digests are checked and only the child parses them.
//
// To restore globals without running the start function again, the child rewrites the module's exports in memory. It verifies the
// module's digest first.
//
// # Freezing
//
// Pool.Allow freezes and thaws children without their cooperation. It uses a delegated cgroup v2 on Linux if there is one, suspends
// the processes on Windows, and uses signals otherwise. A frozen child keeps its memory; see Pool.FrozenMemory and Pool.EvictFrozen.
// Frozen time counts towards neither a unit's timeout nor its duration.
//
// # Time lost to the machine
//
// Every ten seconds, a unit's Usage says how much time it has lost to this machine (meter.go). Two things count:
//
//   - Waiting for a core, if the unit has used less than half of its cores. Linux records that for each thread. On Windows it is the unused
//     time in which no core was idle either. Other systems do not measure it.
//   - Computing while a core takes over five times as long for a fixed loop as in the agent's first measurement (speed.go).
//
// # How a unit fails
//
//	exit     Unit.Succeeded refuses its exit code, or it exceeded the limit of standard output or /out. The latter
//	         fails with any exit code, because few programs check for a full disk.
//	timeout  It ran longer than Unit.Timeout.
//	memory   It reached Program.Memory and then failed. A unit that copes with a refused allocation can succeed.
//	trap     Its WebAssembly code trapped. The text has wazero's message and stack.
//	crash    Its child died. Result.Killed is set if the child was killed, or the system refused it memory.
//	input    The program does not compile or link, or its inputs conflict.
//
// Too much standard error is not a failure. Beyond the limit, the last 64 KiB are kept, after a line that marks the gap.
//
// # Damaged files
//
// Inputs with a File.Digest and installed packages are verified while they are in use. A WebAssembly child verifies every read. A
// native unit's files are checked after it ends, with an effort that depends on its running time; package integrity has the rules.
//
// A missing or damaged file is this machine's fault, so it gives ErrSource instead of a failed unit. So does an unusable cache of
// compiled programs.
package executor
