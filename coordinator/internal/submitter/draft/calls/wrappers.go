package calls

import (
	"slices"
	"strings"
)

// wrapper describes a program that runs the command in its arguments. Its lists of options are separated by spaces.
type wrapper struct {
	values   string // the options that take a value, apart from those below
	folder   string // the options whose value is the command's working directory
	replaced string // the options whose value stands for other text in the command
	query    string // the options with which it runs nothing
	operands int    // the words between the options and the command

	subcommand string // the first operand of a tool for environments, without which it is not a wrapper
	flags      string // the options without a value that its stand-in accepts
}

var wrappers = byProgram(map[string]wrapper{
	"builtin busybox chronic nohup setsid unbuffer": {},

	"chrt":           {operands: 1, query: "-p -m"},
	"command":        {query: "-v -V"},
	"env":            {values: "-a -u --argv0 --unset", folder: "-C --chdir"},
	"exec":           {values: "-a"},
	"flock":          {operands: 1, values: "-E -w --conflict-exit-code --timeout --wait"},
	"ionice":         {values: "-c -n --class --classdata", query: "-p"},
	"mpirun mpiexec": {values: "-c -n -np -x --np --bind-to --map-by", folder: "-wdir --wdir"},
	"nice":           {values: "-n --adjustment"},
	"numactl":        {values: "-C -N -i -m -p --cpunodebind --interleave --membind --physcpubind --preferred"},
	"pyenv":          {operands: 1},
	"stdbuf":         {values: "-e -i -o --error --input --output"},
	"taskset":        {operands: 1, query: "-p"},
	"time":           {values: "-f -o --format --output"},
	"timeout":        {operands: 1, values: "-k -s --kill-after --signal"},
	"xargs":          {values: "-E -L -P -a -d -n -s --arg-file --delimiter --max-args --max-chars --max-procs", replaced: "-I"},
	"xvfb-run":       {values: "-e -f -n -p -s -w --error-file --server-args --server-num"},

	// standin/tool.sh has the same options.
	"uv": {
		subcommand: "run", values: "-p --extra --group --package --project --python",
		flags: "-m -q -s --active --all-extras --all-groups --all-packages --frozen --locked --module --no-dev --no-progress --no-sync --offline --quiet --script",
	},
	"pixi":        {subcommand: "run", values: "-e -m --environment --manifest-path", flags: "-q --as-is --frozen --locked --no-install --no-progress --quiet"},
	condaPrograms: {subcommand: "run", values: "-n -p --name --prefix", flags: "-s --live-stream --no-capture-output"},
})

// wrapping says how a program runs the command in its arguments.
type wrapping struct {
	start       int // the position of that command, or the number of words if there is none
	folder      string
	replaced    string
	assignments []string // NAME=VALUE
	options     []string // OPTION or OPTION=VALUE
}

func unwrap(words []string) wrapping {
	name, found := programName(words[0]), wrapping{start: len(words)}
	if name == "find" {
		return unwrapFind(words)
	}
	w, isWrapper := wrappers[name]
	for i := 1; i < len(words) && isWrapper; i++ {
		switch word := words[i]; {
		case isListed(word, w.query):
			return found
		case word == "--":
		case strings.HasPrefix(word, "-") && (word != "-" || name != "uv"):
			option, value, next := readOption(words, i, w.values+" "+w.folder+" "+w.replaced)
			found.options = append(found.options, strings.TrimSuffix(option+"="+value, "="))
			if i = next - 1; isListed(option, w.folder) {
				found.folder = value
			} else if isListed(option, w.replaced) {
				found.replaced = value
			}
		case name == "env" && strings.Contains(word, "=") && words[i-1] != "-S":
			found.assignments = append(found.assignments, word)
		case w.subcommand != "":
			isWrapper, w.subcommand = word == w.subcommand, ""
		case w.operands > 0:
			w.operands--
		default:
			found.start = i
			return found
		}
	}
	return found
}

func unwrapFind(words []string) wrapping {
	i := slices.IndexFunc(words, func(word string) bool { return word == "-exec" || word == "-execdir" })
	switch {
	case i < 0:
		return wrapping{start: len(words)}
	case words[i] == "-execdir":
		return wrapping{start: i + 1, replaced: "{}", folder: Unknown}
	}
	return wrapping{start: i + 1, replaced: "{}"}
}

// readOption reads the option at position i, and returns the position after it. withValues lists the options that take a value. Of a
// group such as -uWignore, the result is the option with the value.
func readOption(words []string, i int, withValues string) (option, value string, next int) {
	word := words[i]
	option, value, isAttached := strings.Cut(word, "=")
	if !strings.HasPrefix(word, "--") && !isListed(word, withValues) {
		letters, _, _ := strings.Cut(word[1:], ".") // as in perl -i.save
		at := strings.IndexFunc(letters, func(letter rune) bool { return isListed("-"+string(letter), withValues) })
		if at < 0 {
			return word, "", i + 1
		}
		option, value, isAttached = "-"+word[at+1:at+2], word[at+2:], at+2 < len(word)
	}
	if !isAttached && isListed(option, withValues) && i+1 < len(words) {
		return option, words[i+1], i + 2
	}
	return option, value, i + 1
}
