// Package folders decides which of the submitter's folders exist in a unit without their files, so that the unit can write into them.
// job.yaml, gridctl parallel and Python calls all use Select.
//
// This package is not part of the public API, and may change in any release. It is outside an internal folder only because both
// jobs/manifest and the coordinator's packages import it.
//
// # Mentioned folders
//
// A folder is mentioned if its name, and that of each parent, is an element of a path in the job's command, values or scripts. In a
// shell script every word counts. In other languages only strings and words with a slash do, because a variable such as data says
// nothing about a folder. Comments never count.
//
// A mentioned folder brings all its visible subfolders, unless it appears only in the path of a file, as src does in src/main.py.
// Hidden folders and results folders bring only their mentioned subfolders. Environments, repositories and __pycache__ are left out.
//
// # Folders that the job creates
//
// Some scripts fail or skip their work if their output folder exists. A folder therefore stays absent in two cases:
//
//   - A statement with mkdir, makedirs or dir.create names it.
//   - Such a statement may mean it, because it names a parent or computes its path, and the folder looks like the result of an earlier
//     run. That is so if the folder has entries, and either gridctl has created it or the code does not contain its name.
//
// Job.Unmentioned and Job.RunsPartlyAtHome make exceptions to both cases.
//
// # Limits
//
// The names may take MaxBytes. Mentioned folders come first, then those of Job.Unmentioned, and then subfolders, the shallowest first. A
// folder counts as empty if it has fewer than eight entries, all of them hidden.
package folders
