// Package draft selects the files, folders, variables and packages of a job. Prepare turns a job.yaml, or the Line of gridctl parallel, into
// a Draft. gridctl and both clients call it, and their summaries, questions and warnings only read the result.
//
// Prepare takes these steps:
//
//  1. Package manifest checks the job, follows its command once, and finds its files. Package offer may add the other files of its
//     folder, and package folders selects its folders.
//  2. A Line gets the packages of its project, and those that package software chooses.
//  3. The files, folders and variables become entries. Package unsent adds an entry for each file or variable that the units will lack.
//  4. The packages are solved.
//
// The remedies for missing files and failed units differ between a job.yaml and a Line. Form has them, and Adviser reports them.
//
// # Private data
//
// Package sent decides which files and values look private. They leave only if their Origin is Named, if Options.Accepted covers them, or
// if the user agrees on a terminal. Draft.Approve applies that before every upload.
package draft
