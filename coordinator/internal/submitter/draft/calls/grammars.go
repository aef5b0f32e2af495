package calls

import "strings"

// textFilters do not open a file that their standard input names, except as opensNamedFiles says.
const textFilters = "echo printf basename dirname expr seq sleep true false mkdir tr cut paste sort uniq rev tac head tail wc cat tee nl fold " +
	"grep egrep fgrep sed awk gawk mawk jq bc dc base64 od xxd gzip date iconv cksum md5sum sha1sum sha256sum sha512sum"

// grammar describes a program's arguments. All lists are separated by spaces.
type grammar struct {
	operand Role            // unless it is Path, the options have this role too
	values  map[Role]string // the options that take a value, by the role of that value
	// scriptOptions is set if the first operand is a pattern or a script. It lists the options that replace this operand.
	scriptOptions string
	pairs         string // the options in values that take a name before their value
	lists         string // the options in values that take all words up to the next option
	suffixed      string // the options with an optional value, which must be in the same word
}

var grammars = byProgram(map[string]grammar{
	"echo printf basename dirname yes": {operand: Printed},
	"tr expr seq sleep printenv":       {operand: Text},
	"mkdir":                            {operand: Output},
	"grep egrep fgrep zgrep bzgrep xzgrep": {scriptOptions: "-e -f --regexp --file", values: map[Role]string{
		Text: "-e -m -A -B -C -d -D --regexp --max-count --after-context --before-context --context --label",
		File: "-f --file --exclude-from", selection: "--include",
	}},
	"rg": {scriptOptions: "-e -f --regexp --file --files", values: map[Role]string{
		Text: "-e -m -A -B -C -g -j -r -t -T --regexp --max-count --context --glob --iglob --replace --type --type-not",
		File: "-f --file --ignore-file",
	}},
	"sed": {scriptOptions: "-e -f --expression --file", suffixed: "-i", values: map[Role]string{Text: "-e -l --expression", File: "-f --file"}},
	"awk gawk mawk nawk": {scriptOptions: "-e -f -E --source --file --exec", values: map[Role]string{
		Text: "-e -F --source --field-separator", File: "-f -E -i -v --file --exec --include --assign",
	}},
	"jq": {scriptOptions: "-f --from-file", pairs: "--arg --argjson --slurpfile --rawfile --argfile", values: map[Role]string{
		Printed: "--arg", Text: "--argjson --indent", File: "--slurpfile --rawfile --argfile", Path: "-L",
	}},
	"find": {values: map[Role]string{
		Text: "-type -regex -iregex -printf -user -group -size -maxdepth -mindepth", selection: "-name -iname -path -ipath -wholename",
	}},
	"test [":       {values: map[Role]string{Text: "-n -z"}},
	"cut":          {values: map[Role]string{Text: "-b -c -d -f --delimiter --output-delimiter"}},
	"paste":        {values: map[Role]string{Text: "-d --delimiters"}},
	"sort join":    {values: map[Role]string{Text: "-k -t --field-separator"}},
	"head tail":    {values: map[Role]string{Text: "-c -n --bytes --lines"}},
	"date":         {values: map[Role]string{Text: "-d --date"}},
	"ls tree":      {values: map[Role]string{Excluded: "-I --hide"}},
	"diff":         {values: map[Role]string{Excluded: "-x", Text: "-I"}},
	"zip unzip":    {lists: "-x --exclude", values: map[Role]string{Excluded: "-x"}},
	"tar du rsync": {},
})

func byProgram[T any](shared map[string]T) map[string]T {
	each := map[string]T{}
	for programs, g := range shared {
		for program := range strings.FieldsSeq(programs) {
			each[program] = g
		}
	}
	return each
}
