package parallel

// Caller describes where a command line was typed. The zero value is a POSIX shell outside Windows.
type Caller struct {
	// WindowsDir is the absolute path of the current folder on Windows, and empty on other systems.
	WindowsDir string
	// Shell is the name of the parent process, in lower case and without .exe. It is empty if it is not known.
	Shell string
	// CommandLine is the text from which the arguments were split on Windows, and empty on other systems.
	CommandLine string
	// CodePages are the encodings in which Windows programs write lists of files, if not in Unicode.
	CodePages []func(text string) (string, error)
}

func (c *Caller) isPowerShell() bool {
	return c.Shell == "pwsh" || c.Shell == "powershell" || c.Shell == "powershell_ise"
}

// isPOSIXShell reports whether the shell expands wildcards and uses backslashes as escapes, as Git Bash does on Windows too.
func (c *Caller) isPOSIXShell() bool {
	return c.WindowsDir == "" || c.Shell == "bash" || c.Shell == "sh" || c.Shell == "zsh"
}
