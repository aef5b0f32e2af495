// Package python gives gridctl the modules with which the Python package finds a script's packages. It is not meant for other
// programs, and is outside internal only because Go embeds no files from a parent folder.
package python

import "embed"

// Discovery has idlegrid/_script_packages.py and the modules that it imports.
//
//go:embed idlegrid/_script_packages.py idlegrid/_packages.py idlegrid/_distributions.py idlegrid/_imports.py idlegrid/_errors.py
//go:embed idlegrid/_program_imports.py idlegrid/_notice.py
var Discovery embed.FS
