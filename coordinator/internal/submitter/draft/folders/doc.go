// Package folders decides which of the submitter's folders exist in a unit without their files, so that the unit can write into them.
// job.yaml, gridctl parallel and Python calls all use Select.
//
// # Mentioned folders
//
// A folder is mentioned if its name, and that of each parent, is an element of a path in the job's command, values or scripts. In a
// shell script every word counts. In other languages only strings and words with a slash do, because a variable such as data says
// nothing about a folder. Comments never count, and neither do $NAME, {NAME} or a number without a slash.
//
// A mentioned folder brings all its visible subfolders, unless it appears only
//
//   - in the path of a file, as src does in src/main.py;
//   - as a word of a longer string, or as text for a program that package calls knows, as in grep hr;
//   - as a value without a slash, in a job that runs no script.
//
// Hidden folders and results folders bring only their mentioned subfolders. Environments, repositories and __pycache__ are left out.
//
// # Folders that the job creates
//
// Some scripts fail or skip their work if their output folder exists. A folder therefore stays absent in these cases:
//
//   - A statement with mkdir, makedirs or dir.create names it.
//   - The folder has entries, and such a statement may mean it, because it names a parent or computes its path. That does not apply
//     if the code contains the folder's name, unless it assigns that name to a variable of the statement.
//   - An earlier run of the same job has created it. That does not apply to a folder at the top whose name the code contains, unless
//     such a statement may mean it.
//
// Job.Named, Job.Others and Job.RunsPartlyAtHome make exceptions to all three. If the code names a folder that stays absent, it still has its
// subfolders examined, and exists if one of those does.
//
// # Limits
//
// The names may take MaxBytes. Mentioned folders come first, then empty ones, then subfolders, and then Job.Others, the
// shallowest first. The search for subfolders ends at four times that size. A folder counts as empty if it has fewer than eight entries,
// each of them hidden or __pycache__.
package folders
