package manifest

import "idlegrid/jobs/folders"

// Options are the parts of loading a job.yaml that the caller supplies. The functions are among them so that programs which only
// decode manifests do not link them.
type Options struct {
	Check        ProgramCheck   // nil accepts any program
	ReadWorkbook WorkbookReader // nil refuses a table that is a workbook
	// Allow lists the folders into which links in the job's folder may lead. It must come from the submitter, never from a job's
	// files. Relative paths start at the current folder.
	Allow []string
	// Functions has exported functions of bash, by their variables. Those that the job's scripts call are added to its variables.
	Functions map[string]string
	// DeliveryOf is that of folders.Job. The job has its name, command and calls by then.
	DeliveryOf func(job *Spec, folder string) folders.Delivery
	// OtherFiles chooses the rest of Spec.Dir that all units get. setting is the key send_folder, or nil. unitFiles are the user's files that
	// differ between units, in any order. The job has its calls, outputs, group and Sources by then. Without the function, a job that sets
	// the key to true is refused.
	OtherFiles func(job *Spec, setting *bool, unitFiles []string) (Others, error)
}

// Others is the result of Options.OtherFiles.
type Others struct {
	Files, Folders  []string
	SharesUnitFiles bool // see Manifest.SharesUnitFiles
}

// WorkbookReader returns the cells of a workbook's sheet as text, with row 1 first, and notes for the submitter. An empty sheet
// name selects the default. The error reads as the rest of a sentence about the file, and may have a hint.
type WorkbookReader func(data []byte, sheet string) (rows [][]string, notes []string, err error)
