// Package offer decides whether the other files of a job's folder go with the job. gridctl and both clients call Choose.
//
// # Decisions
//
// A job that runs the user's own code needs a decision if its folder has other files. Without one, Choose returns ErrUndecided. These
// decide, in this order: Options.Send, the stored answers, DefaultVariable, and a question. There is no question if the user has already
// typed the shell's next command; see keyboard.Keyboard.IsFree.
//
// A no counts for the folder and script, whichever files appear later. A yes counts for the folder, script, grid and group. It covers the
// files that were offered, those of the submitted units, and the unchanged outputs of such jobs.
//
// Once a yes has covered the whole offer, it also covers later files and other scripts until that run of make or that Python process ends.
// Those files then count as offered. A job for another group, or on this computer, ends that period, because a new file may be its result.
//
// A folder without other files still needs a decision if it has a nested folder, a file that is too large or seems to contain a
// password, or units whose files cannot be shared. If there is nothing to offer, the user may only agree to run without the other
// files, which is stored as a no.
//
// # The files of other units
//
// After a yes, every unit also gets the files of the other units, if they fit the limits together with the other files. A job with
// reuse does not, because each changed file would make all units run again. If there is nothing to decide, the units of
// the user's own code share their files in the same way, because they are sent anyway.
//
// # Files that are never offered
//
// These stay at home without a message:
//
//   - the command's own files (Job.Own), and the temporary folders of gridctl;
//   - __pycache__, the hidden caches of tools, and the files that a file manager writes;
//   - environments of Python, conda, renv and npm;
//   - other hidden files and folders, results folders, broken links and special files.
//
// These stay at home, and a message names them:
//
//   - files that look private by the rules of package sent. That includes the first MiB of scripts and notebooks, and the text
//     of other files up to 64 KiB;
//   - folders that have a key.pem, as a login does;
//   - folders that are named cache, end in _cache or -cache, or have a CACHEDIR.TAG;
//   - *.log, log.txt and nohup.out at the top of the folder, and empty ones elsewhere, because a program such as tee may be writing the
//     command's output there. The logs in a subfolder may be the job's data;
//   - links that lead outside or have an absolute target, and links to folders behind another link. Other links count as their targets;
//   - files that cannot be read, or whose names do not work on all PCs.
//
// # Limits
//
// An offer has at most 1,000 files and 64 MiB. To meet the second limit, it leaves out up to ten of the largest files if each has more
// than 4 MiB. The search gives up after 10,000 folders without sent files, or 50,000 entries that are never offered, so that its cost
// does not grow with a large tree.
package offer
