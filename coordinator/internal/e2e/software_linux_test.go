package e2e_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// hidePrograms makes a daemon's machine lack some programs.
func (d *daemon) hidePrograms(names ...string) {
	const script = `
		for name in $1; do
			for file in "/usr/local/bin/$name" "/usr/bin/$name" "/bin/$name"; do
				if [ -f "$file" ]; then mount --bind /dev/null "$file"; fi
			done
		done
		shift
		exec unshare "$@"`
	d.on = func(cmd *exec.Cmd) (err error) {
		cmd.Args = append([]string{
			"unshare", "--map-root-user", "--mount", "sh", "-ec", script, "sh", strings.Join(names, " "),
			"--map-user", strconv.Itoa(os.Getuid()), "--map-group", strconv.Itoa(os.Getgid()),
		}, cmd.Args...)
		cmd.Path, err = exec.LookPath("unshare")
		return err
	}
}

// workload is a command that needs software of the analyst. Its scripts run in bash, with $prefix as the folder of the packages.
type workload struct {
	name, packages, install, command, result, software string
	flags                                              string
	files                                              map[string]string
}

const (
	notebookPackages = "python=3.12 papermill ipykernel numpy=2.2"
	// linkTools makes programs look like an ordinary installation, which is in no environment.
	linkTools = `mkdir -p ../bin; for p in ffmpeg Rscript; do ln -sf $prefix/bin/$p ../bin; done; PATH=${PWD%/*}/bin:$PATH`
	enterVenv = `[ -d ../venv ] || $prefix/bin/python -m venv --system-site-packages --without-pip ../venv; . ../venv/bin/activate`
)

func workloads() []workload {
	notebook := workload{
		name: "notebook", packages: notebookPackages, install: `PATH=$prefix/bin:$PATH`, software: "numpy 2.2",
		command: "papermill study.ipynb out{}.ipynb -p n {}", result: `grep -h 'answer [0-9]' out?.ipynb`,
		files: map[string]string{"rates.py": "RATE = 3", "study.ipynb": `{"nbformat": 4, "nbformat_minor": 4,
			"metadata": {"kernelspec": {"name": "python3", "display_name": "Python", "language": "python"}},
			"cells": [{"cell_type": "code", "metadata": {}, "outputs": [], "execution_count": null,
				"source": "%precision 2\nimport numpy, rates\nprint('answer', n * rates.RATE, numpy.__version__)"}]}`},
	}
	inVenv := notebook
	inVenv.name, inVenv.install = "notebook in a venv", enterVenv+"; cp $prefix/bin/papermill ../venv/bin"
	return []workload{notebook, inVenv, {
		name: "audio", packages: "ffmpeg=7.1", flags: "--accept-risk build:ffmpeg ", software: "software: ffmpeg 7.1",
		install: linkTools + "; for n in 1 2; do [ -f $n.wav ] || ffmpeg -f lavfi -i sine=${n}00:d=1 $n.wav; done",
		command: "ffmpeg -v error -i {}.wav out{}.flac", result: "sha256sum out?.flac",
	}, {
		name: "R", packages: "r-base=4.4 r-data.table r-jsonlite", install: linkTools, software: "(renv.lock has 1.8.8)", command: "Rscript sum.R {}",
		files: map[string]string{
			"renv.lock": `{"Packages": {"jsonlite": {"Version": "1.8.8", "Source": "Repository", "Repository": "CRAN"}}}`,
			"sum.R":     `library(data.table); source("show.R"); report(data.table(x = 1:3)[, sum(x) * as.integer(commandArgs(TRUE))])`,
			"show.R":    `report <- function(x) writeLines(c(jsonlite::toJSON(x), R.version.string, format(packageVersion("jsonlite"))))`,
		},
	}, {
		name: "script around Python", packages: notebookPackages, install: enterVenv, software: "numpy 2.2", command: "bash run.sh {}",
		files: map[string]string{"run.sh": "set -e\npython fit.py $1 | sort", "fit.py": "import sys, numpy\nprint(sys.argv[1], numpy.__version__)"},
	}}
}

// start installs the workload for a submitter whose grid lacks its programs. It returns a function that runs a script there.
func (w workload) start(t testing.TB) (run func(script string) output) {
	needMicromamba(t)
	python, err := cachedCondaPython(w.packages)
	if err != nil {
		t.Fatal(err)
	}
	g := patientGrid(t, 5*patience)
	g.needSandbox()
	agent := g.joinAgent(always, "--cores", "1", "--native")
	agent.hidePrograms("ffmpeg", "R", "Rscript", "python", "python3", "papermill")
	agent.start()
	g.awaitEligible(1)
	g.put(g.path("project", "README"), "")
	for name, text := range w.files {
		g.put(g.path("project", name), text)
	}
	return func(script string) output {
		return g.asSubmitter(0, "bash", "-ec", "unset PYTHONPATH; prefix=$0\n"+w.install+"\nrm -f out*\n"+script, filepath.Dir(filepath.Dir(python)))
	}
}

func TestSoftwareGoesWithTheJob(t *testing.T) {
	testenv.Nightly(t)
	for _, w := range workloads() {
		t.Run(w.name, func(t *testing.T) {
			run := w.start(t)
			direct := run("for n in 1 2; do " + strings.ReplaceAll(w.command, "{}", "$n") + "; done\n" + w.result).stdout
			for repetition := range 2 {
				out := run("gridctl parallel " + w.flags + w.command + " ::: 1 2\n" + w.result)
				if out.says(t, w.software); out.stdout != direct || direct == "" || strings.Contains(out.stderr, "warning: ") {
					t.Errorf("got %q, want %q without a warning\n%s", out.stdout, direct, out.stderr)
				}
				if repetition > 0 && (strings.Contains(out.stderr, "solving") || strings.Contains(out.stderr, "downloading")) {
					t.Errorf("the repetition prepared its packages again:\n%s", out.stderr)
				}
			}
		})
	}
}

// BenchmarkChoosingSoftware reports the CPU time that a repeated dry run takes beyond that of a command without software.
func BenchmarkChoosingSoftware(b *testing.B) {
	for _, w := range workloads() {
		b.Run(w.name, func(b *testing.B) {
			run := w.start(b)
			seconds := func(command string) (sum float64) {
				out := run("TIMEFORMAT='%U %S'; { time gridctl parallel --dry-run " + command + " ::: 1 2 >&3 2>&3; } 3>&2 2>&1")
				if command == w.command {
					out.says(b, w.software)
				}
				for field := range strings.FieldsSeq(out.stdout) {
					part, err := strconv.ParseFloat(field, 64)
					if err != nil {
						b.Fatal(err)
					}
					sum += part
				}
				return sum
			}
			seconds(w.command)
			var added []float64
			for b.Loop() {
				added = append(added, seconds(w.command)-seconds("echo"))
			}
			b.ReportMetric(middle(added), "added-cpu-s")
		})
	}
}
