package e2e_test

import (
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var (
	fencedBlock     = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")
	fileNameComment = regexp.MustCompile(`^(?:#|//) ([\w-]+\.\w+)\n`)
	exitCodeComment = regexp.MustCompile(`# exit code (\d{1,3})$`)
	// jobIDOrDate matches the parts of gridctl's output that differ in each run.
	jobIDOrDate = regexp.MustCompile(`\b(?:[0-9a-f]{12}|\d{4}-\d\d-\d\d)\b`)
	// quotedNumber matches a number, also after regexp.QuoteMeta. It includes a unit of time or size, because gridctl chooses the
	// unit by the value: 24 min become 2.5 hours on a busy machine.
	quotedNumber = regexp.MustCompile(`\d+(?:\\?\.\d+)?(?: (?:s|min|hours|days|[KMGT]iB)\b)?`)
)

// manualPage holds the examples of one page. deploy/docs/develop.md explains how to write them.
type manualPage struct {
	files    map[string]string
	commands []manualCommand
}

// manualCommand is a line after a prompt, with the exit code and the lines of output that the page shows.
type manualCommand struct {
	line     string
	exitCode int
	output   []string
}

// parseManualPage refuses a fenced block that no test would run, except for set-up commands in an sh block.
// TestWindowsSubmitter runs the gridctl line of the powershell block.
func parseManualPage(text string) (manualPage, error) {
	page := manualPage{files: map[string]string{}}
	for _, block := range fencedBlock.FindAllStringSubmatch(text, -1) {
		language, body := block[1], block[2]
		switch name := fileNameComment.FindStringSubmatch(body); {
		case name != nil && page.files[name[1]] == "":
			page.files[name[1]] = body
		case name == nil && (language == "sh" || language == "powershell"):
		case language == "console" && strings.HasPrefix(body, "$ "):
			commands, err := parseTranscript(body)
			if err != nil {
				return manualPage{}, err
			}
			page.commands = append(page.commands, commands...)
		default:
			return manualPage{}, fmt.Errorf("this block starts with neither a prompt nor a new file name:\n%s", body)
		}
	}
	return page, nil
}

func parseTranscript(text string) (commands []manualCommand, err error) {
	for _, part := range strings.Split("\n"+strings.TrimSpace(text), "\n$ ")[1:] {
		lines := strings.Split(part, "\n")
		command := manualCommand{line: lines[0], output: lines[1:]}
		if code := exitCodeComment.FindStringSubmatch(command.line); code != nil {
			if command.exitCode, err = strconv.Atoi(code[1]); err != nil {
				return nil, err
			}
		}
		commands = append(commands, command)
	}
	return commands, nil
}

// checkOutput requires the page's lines in their order. The page may leave out other lines, but no warning.
func (c manualCommand) checkOutput(output string) error {
	varying := jobIDOrDate
	if strings.HasSuffix(c.line, "# the numbers vary") {
		varying = quotedNumber
	}
	var patterns []string
	for _, line := range c.output {
		if line != "…" {
			pattern := varying.ReplaceAllLiteralString(regexp.QuoteMeta(line), varying.String())
			patterns = append(patterns, "^"+strings.ReplaceAll(pattern, "…", ".+")+"$")
		}
	}
	shown := map[string]bool{} // gridctl may repeat its warnings at the end.
	for line := range strings.SplitSeq(output, "\n") {
		if len(patterns) > 0 && regexp.MustCompile(patterns[0]).MatchString(line) {
			patterns, shown[line] = patterns[1:], true
		} else if strings.Contains(strings.ToLower(line), "warning: ") && !shown[line] {
			return fmt.Errorf("the page does not show %q", line)
		}
	}
	if len(patterns) > 0 {
		return fmt.Errorf("no line matches %s", patterns[0])
	}
	return nil
}

func TestParseManualPage(t *testing.T) {
	const file = "```yaml\n# a.yaml\nname: a\n```\n"
	got, err := parseManualPage(file + "```sh\nlogin\n```\ntext\n```console\n$ one\n$ two  # exit code 3\nx\ny\n```\n")
	want := manualPage{
		files:    map[string]string{"a.yaml": "# a.yaml\nname: a\n"},
		commands: []manualCommand{{"one", 0, []string{}}, {"two  # exit code 3", 3, []string{"x", "y"}}},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, expected %+v", got, err, want)
	}
	for _, text := range []string{"```yaml\nname: a\n```\n", "```console\noutput\n```\n", file + file} {
		if _, err := parseManualPage(text); err == nil {
			t.Errorf("accepted %q", text)
		}
	}
}

func TestCheckManualOutput(t *testing.T) {
	for _, c := range []struct {
		page, output string
		ok           bool
	}{
		{"a\n…\nb", "progress\na\nb\n", true},
		{"a\nb", "b\na\n", false},
		{"a\na", "a\n", false},
		{"7.8", "17.8\n", false},
		{"7.8", "708\n", false},
		{"took … s", "took 3 s\n", true},
		{"job 841e1ee0f6c7 until 2027-01-11", "job 0123456789ab until 2030-05-06\n", true},
		{"job 841e1ee0f6c7", "job failed\n", false},
		{"a\n…", "a\nwarning: x\n", false},
		{"a", "a.py:1: GridWarning: x\na\n", false},
		{"warning: x\na", "warning: x\na\n1 warning from above:\nwarning: x\n", true},
	} {
		if err := (manualCommand{output: strings.Split(c.page, "\n")}).checkOutput(c.output); (err == nil) != c.ok {
			t.Errorf("page %q, output %q: got the error %v", c.page, c.output, err)
		}
	}
}

func TestCheckVaryingNumbers(t *testing.T) {
	command := manualCommand{line: "estimate  # the numbers vary", output: []string{"24 min on 3 cores, 0.5 MiB for 5 samples"}}
	for output, ok := range map[string]bool{
		"12 min on 2.5 cores, 28.1 MiB for 4 samples": true,
		"2.5 hours on 3 cores, 1 GiB for 5 samples":   true,
		"90 s on 3 cores, 900 KiB for 5 samples":      true,
		"24 min on no cores, 0.5 MiB for 5 samples":   false,
		"24 weeks on 3 cores, 0.5 MiB for 5 samples":  false,
		"24 min on 3 cores, 0.5 MiB for 5 units":      false,
	} {
		if err := command.checkOutput(output); (err == nil) != ok {
			t.Errorf("output %q: got the error %v", output, err)
		}
	}
}
