// Package offer decides whether the other files of a job's folder go with the job. gridctl and both clients call Choose.
//
// The files are sent if the job asks for them, or if the user has agreed on a terminal. Answers keeps that answer with the login.
//
// # Questions
//
// There is no question if the user has already typed the shell's next command; see keyboard.Keyboard.IsFree. A no to a question that has
// only the outputs of earlier runs ends only the questions about outputs.
//
// The commands of one Makefile or script share a process group, except on Windows. If one of them leaves a question unanswered, the others
// ask none in any folder. After a yes, they ask none that has only new outputs of the same script.
//
// # Files that are never offered
//
// These are not needed, so the folder counts as whole without them:
//
//   - the command's own files (Job.Own), and the temporary folders of gridctl;
//   - __pycache__, the hidden caches of tools, and the files that a file manager writes;
//   - environments of Python, conda, renv and npm.
//
// These stay at home, and the user is not reminded of them:
//
//   - other hidden files and folders, results folders, broken links and special files.
//
// These stay at home, and a message names them:
//
//   - files that look private by the rules of package sent. That includes the first MiB of scripts and notebooks, and the text
//     of other files up to 64 KiB;
//   - folders that have a key.pem, as a login does;
//   - folders that are named cache, end in _cache or -cache, or have a CACHEDIR.TAG;
//   - *.log, log.txt and nohup.out, because a program such as tee may be writing the command's output there;
//   - links that lead outside or have an absolute target, and links to folders behind another link. Other links count as their targets;
//   - files that cannot be read, or whose names do not work on all PCs.
//
// # Limits
//
// An offer has at most 1,000 files and 64 MiB. To meet the second limit, it leaves out up to ten of the largest files if each has more
// than 4 MiB. The search gives up after 10,000 folders without sent files, or 50,000 entries that are never offered, so that its cost
// does not grow with a large tree.
package offer
