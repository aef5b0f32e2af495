// Package draft selects the files, folders, variables and packages of a job. Prepare turns a job.yaml, or the Line of gridctl parallel, into
// a Draft. gridctl and both clients call it, and their summaries, questions and warnings only read the result.
//
// The packages below this folder choose all of a job's files. They run in this order:
//
//  1. Package parallel turns a command line into a Line, whose inputs are the files that its words name. A job.yaml skips this step.
//  2. Package jobfile checks the job, and adds the files that it names. A new kind of input is added there. It reads tables and splits
//     files with sheet and workbook. It then adds the scripts that calls finds, their imports, and the companions of all those files.
//  3. Package offer may add the other files of the job's folder.
//  4. Package folders selects the folders that exist in a unit without their files.
//  5. Package unsent finds the files and variables that the units will lack, and sent those that look private. Neither adds a file.
//
// A job that reaches above its folder is loaded again in step 2, with a root; see loadInRoot. After step 4, its texts are searched for the
// folder's absolute path. Before step 5, a Line gets the packages of its project, and those that package software chooses. Finally, the
// packages are solved. Package winpath recognises Windows paths for several of the steps.
//
// The remedies for missing files and failed units differ between a job.yaml and a Line. Form has them, and Adviser reports them.
//
// # Private data
//
// Package sent decides which files and values look private. They leave only if their jobfile.Origin is Named, if Options.Accepted covers them, or
// if the user agrees on a terminal. Draft.Approve applies that before every upload.
package draft
