// Package restart decides when a running program's own restart files are complete, so that a copy of them can be a checkpoint.
//
// The program does not announce the end of a save, so a Watcher polls the files. It takes a provisional copy soon after each change,
// while logs and results still match the saved state. No restart file may be open for writing then. The copy becomes a checkpoint
// once the program has evidently gone back to computing:
//
//   - the files have stayed unchanged for half of the longest recent gap between two changes, or for a minute (maxQuiet); and
//   - either that lasted at least 5 s (minQuiet), or there is only one file, three recent gaps were similar (minRepeats), and the next
//     change rewrote the file instead of extending it. The second case covers a file that is saved up to a few times a second.
//
// A program that computed during the recent gaps must have computed in this one too, because it may otherwise be waiting for the disk
// in the middle of a save (rhythm.isBetweenSaves).
//
// This misjudges only a program that closes all its restart files in the middle of a save, and then pauses for that long.
// All durations are running time, which excludes the time in which the unit was frozen.
package restart
