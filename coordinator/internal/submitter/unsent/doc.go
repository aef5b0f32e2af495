// Package unsent finds the files and variables that a job's units will lack, compared with a run in the submitter's folder and shell.
//
// A unit sees only the files and variables that are sent, and many programs fall back to a default instead of failing without
// them. Before a job runs, Find searches its commands and scripts for variables and literal names. It cannot see a name that a
// program computes, and does not know whether a file is read or written. A Review settles both with the results of the units.
//
// # Observations
//
// A few units return the record of a trial run; see package executor. A Review reports each path that such a unit looked for in vain, and
// that exists in the job's folder. The record is untrusted, so only paths in that folder are examined, and no file is sent because of it.
//
// A Review also reports each folder into which such a unit could not write, if the job's folder has it (kind Folder). That includes
// hidden folders. It replaces the report that the unit looked for the same folder, or for one that contains it.
//
// A listing does not show which files the program wanted. Review.compareListing therefore compares the number of entries of each
// extension, and reports those of which the unit saw too few. It ignores the entries that are probably not data:
//
//   - In the job's top folder, an extension counts only if the unit saw some of its files. Subfolders, files without an extension,
//     scripts and notes (programKinds) never count there.
//   - Elsewhere, an extension of which the unit saw no file is ignored if the units wrote those files. A folder's only .txt file, script
//     or subfolder is ignored too, if the unit saw other entries there.
//
// If the observed units look for two or more missing files with the same folder and extension, the other units probably do so too. The
// glob is then reported at the end, if it has files here and none of them is sent or written (Review.FilesOfOtherUnits).
//
// A file that a unit looked for and then returned is Rewritten, whether or not the folder has it. A result that would replace the
// user's version of that file then gets a warning.
//
// # Mentions
//
// A variable, or a glob of which a unit gets only a part, is certain to be missing, and is a risk before the upload. Any other name in
// a script may be an output (Missing.MayBeOutput). It is a risk when no unit is open any more, unless a unit has returned that file, or all
// units were observed to their end and none looked for it (Review.Unsettled).
//
// # Reports
//
// A step of a pipeline may fail for lack of a file, and the unit still succeed. ReportedMissing finds such files in its standard error.
//
// # Storage
//
// gridctl keeps a job's Review in the user's cache folder for a year after it was last written, so that a later download can repeat the
// comparison (results.Written). The Review has the observations, and the names of up to 1,000 result files (maxWritten) besides those that
// settle a mention.
package unsent
