package calls

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// runBuiltin applies a command that changes the shell's own state, and reports whether it is one.
func (r *reader) runBuiltin(name string, args []string) bool {
	switch name {
	case "source", ".":
		r.source(name, withoutOptions(args))
	case "eval":
		r.readNestedCode(strings.Join(args, " "))
	case "trap":
		if args = withoutOptions(args); len(args) > 1 {
			r.inSubshell(func() { r.readNestedCode(args[0]) })
		}
	case "cd":
		r.cd(args)
	case "pushd":
		r.spend(len(r.pushed) / 16)
		r.pushed = append(slices.Clip(r.pushed), r.folder)
		r.cd(args)
	case "popd":
		if r.changeFolder(Unknown); len(r.pushed) > 0 {
			r.folder, r.pushed = r.pushed[len(r.pushed)-1], r.pushed[:len(r.pushed)-1]
		}
	case "shift":
		r.shift(args)
	case "set":
		r.set(args)
	case "read", "unset", "getopts", "mapfile", "readarray":
		for _, variable := range args {
			r.forget(variable)
		}
	case "printf":
		if len(args) > 1 && args[0] == "-v" {
			r.forget(args[1])
		}
	default:
		return false
	}
	return true
}

func withoutOptions(args []string) []string {
	for len(args) > 0 && len(args[0]) > 1 && args[0][0] == '-' {
		args = args[1:]
	}
	return args
}

func (r *reader) cd(args []string) {
	switch args = withoutOptions(args); {
	case len(args) == 0:
		r.changeFolder("~")
	case args[0] != "-":
		r.changeFolder(cmp.Or(args[0], "."))
	case r.folder != nil:
		r.changeFolder(r.absolute(".", r.folder.previous, r.resolve))
	}
}

func (r *reader) shift(args []string) {
	count, err := strconv.Atoi(cmp.Or(strings.Join(args, ""), "1"))
	switch rest := r.args[1:]; {
	case err != nil || count < 0 || count >= len(rest) && slices.Contains(rest, Unknown) || !r.spend(len(rest)/16):
		r.setArgs([]string{Unknown})
	case count <= len(rest):
		r.setArgs(rest[count:])
	}
}

func (r *reader) setArgs(args []string) { r.args = slices.Concat(r.args[:1], args) }

func (r *reader) set(args []string) {
	for i := 0; i < len(args); {
		word := args[i]
		switch {
		case word == "--":
			r.setArgs(args[i+1:])
			return
		case !strings.HasPrefix(word, "-") && !strings.HasPrefix(word, "+"):
			r.setArgs(args[i:])
			return
		}
		_, value, next := readOption(args, i, "-o")
		if i = next; value == "allexport" || strings.Contains(word, "a") {
			r.exportsAll = word[0] == '-'
		}
	}
}

func (r *reader) source(builtin string, args []string) {
	if len(args) == 0 {
		return
	}
	name := r.resolve(args[0])
	if r.sourceActivation(builtin, name, args[1:]) {
		return
	}
	script := r.findScript(name)
	if script == "" {
		return
	}
	r.add(Call{Program: builtin, Language: Shell, Script: script})
	outer := r.shell
	if r.file = name; len(args) > 1 {
		r.setArgs(args[1:])
	}
	r.readFile(script)
	if r.file = outer.file; len(args) > 1 {
		r.args = outer.args
	}
}
