package main

import (
	"archive/zip"
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

//go:embed probe.py
var probe []byte

// answerModule is a WebAssembly program that prints 42. It has one section on each line.
const answerModule = "\x00asm\x01\x00\x00\x00" +
	"\x01\x0c\x02\x60\x04\x7f\x7f\x7f\x7f\x01\x7f\x60\x00\x00" + // the types of fd_write and _start
	"\x02\x23\x01\x16wasi_snapshot_preview1\x08fd_write\x00\x00" + // the import
	"\x03\x02\x01\x01" + // one function
	"\x05\x03\x01\x00\x01" + // one page of memory
	"\x07\x13\x02\x06memory\x02\x00\x06_start\x00\x01" + // the exports
	"\x0a\x0f\x01\x0d\x00\x41\x01\x41\x00\x41\x01\x41\x0c\x10\x00\x1a\x0b" + // fd_write(1, 0, 1, 12)
	"\x0b\x11\x01\x00\x41\x00\x0b\x0b\x08\x00\x00\x00\x03\x00\x00\x0042\n" // a vector for the 3 bytes at address 8, and those

const (
	pythonPackages = "packages: [python=3.13]"
	numpyPackages  = "packages: [python=3.13, numpy]"
	wheelName      = "acceptance_wheel-1.0-py3-none-any.whl"
	// gridctlTimedOut is the exit code for --timeout.
	gridctlTimedOut = 124
	// frozenFor is longer than the gap in time that probe.py waits for.
	frozenFor = 8 * time.Second
)

// nativeSteps runs the probes, and each check of probe.py, as a job. Most need no service, because runNative can do without.
func (t *trial) nativeSteps() []step {
	if !t.system.native {
		return nil
	}
	const python = "Python"
	check := func(name string) func() error {
		return func() error { return t.runPython(name, pythonJob(pythonPackages, name)) }
	}
	steps := []step{t.selfTestStep()}
	if t.system.isWindows {
		steps = append(steps, t.probeSteps()...)
	}
	steps = append(steps, []step{
		{name: python, needs: unpackStep, timeout: downloadTimeout, run: check("start")},
		{name: "Python with numpy", needs: python, timeout: downloadTimeout, run: func() error {
			return t.runPython("numpy", pythonJob(numpyPackages, "numpy"))
		}},
		{name: "multiprocessing", needs: python, run: check("multiprocessing")},
		{name: "asyncio", needs: python, run: check("asyncio")},
		{name: "subprocess and the null device", needs: python, run: check("devnull")},
		{name: "files and real paths", needs: python, run: check("paths")},
		{name: "ssl and ctypes", needs: python, run: check("libraries")},
		{name: "a unit cannot read the agent's key", needs: python, run: t.checkKeyIsUnreadable},
		{name: "the memory limit", needs: python, run: t.exceedMemory},
		{name: "freeze and resume", needs: python, run: t.freezeAndResume},
		{name: "a wheel", needs: python, timeout: installTimeout, run: t.runWheel},
	}...)
	var last []step
	if t.withR {
		last = []step{{name: "R", needs: unpackStep, timeout: downloadTimeout, run: t.runR}}
	}
	if !t.system.isWindows {
		return append(steps, last...)
	}
	steps = append(steps, step{name: "path length in Python", needs: python, run: func() error {
		return t.runProbe("long-path", errWarning, pythonJob(pythonPackages, "long_path"))
	}})
	return append(steps, t.withPreparedSandbox(append([]step{
		{name: "batch files, with a prepared sandbox", needs: prepareStep, run: t.probeBatchFiles},
		// These do not need the step Python, because the preparation may be what Python lacked.
		{name: "the null device, with a prepared sandbox", needs: prepareStep, timeout: installTimeout, run: check("devnull")},
		{name: "real paths, with a prepared sandbox", needs: prepareStep, run: check("paths")},
	}, last...))...)
}

func (t *trial) selfTestStep() step {
	return step{name: "the sandbox's self-test", needs: "install", run: func() error { return t.doctor(judgeSandbox) }}
}

func (t *trial) write(name string, content []byte) error {
	return os.WriteFile(filepath.Join(t.dir, name), content, 0o600)
}

// platform returns the line of job.yaml that selects this machine's platform.
func platform() string {
	switch {
	case runtime.GOOS == "windows":
		return "platforms: win-64"
	case runtime.GOARCH == "arm64":
		return "platforms: linux-aarch64"
	}
	return "platforms: linux-64"
}

// nativeJob is a job of one unit.
type nativeJob struct {
	command  []string
	input    string // the name of its only input
	content  []byte // of that input
	packages string // the line of job.yaml, if any
	further  []string
}

func pythonJob(packages, check string, args ...string) nativeJob {
	return nativeJob{
		command: append([]string{"python", "probe.py", check}, args...), input: "probe.py", content: probe,
		packages: packages, further: []string{"memory: 512MiB"},
	}
}

// writeJob writes the job.yaml of a job of one unit, with the given further lines.
func (t *trial) writeJob(name string, lines ...string) error {
	lines = append([]string{"name: " + name, "units: {count: 1}", "retries: 0", "timeout: 2m"}, lines...)
	return t.write(name+".yaml", []byte(strings.Join(lines, "\n")+"\n"))
}

func (t *trial) writeNativeJob(name string, job nativeJob) error {
	if job.packages != "" {
		if _, err := exec.LookPath("micromamba"); err != nil {
			return fmt.Errorf("%w: micromamba on PATH", errMissing)
		}
	}
	lines := []string{`command: ["` + strings.Join(job.command, `", "`) + `"]`, "inputs: [" + job.input + "]", "send_folder: false", job.packages, platform()}
	return errors.Join(t.write(job.input, job.content), t.writeJob(name, append(lines, job.further...)...))
}

func (t *trial) submit(name string) error {
	return t.runAll([]string{t.tool("gridctl"), "submit", name + ".yaml"})
}

// collect runs a command of gridctl that writes a job's results, and returns one file of its unit.
func (t *trial) collect(file string, command ...string) (string, error) {
	folder, err := os.MkdirTemp(t.dir, "results")
	if err != nil {
		return "", err
	}
	// gridctl must end before it is killed, so that it reports the job's state.
	timeout := max(time.Until(t.deadline), minCommandTimeout) - 10*time.Second
	_, jobErr := t.run(t.tool("gridctl"), append(command, "--timeout", timeout.Round(time.Second).String(), "-d", folder)...)
	unit := filepath.Join(folder, "units", "000000")
	text, err := os.ReadFile(filepath.Join(unit, file))
	fmt.Fprintf(&t.transcript, "-- %s\n%s", file, plainLines(string(text)))
	if jobErr == nil {
		return string(text), err
	}
	if stderr, err := os.ReadFile(filepath.Join(unit, "stderr")); err == nil { // A unit that never started has none.
		fmt.Fprintf(&t.transcript, "-- stderr\n%s", plainLines(string(stderr)))
		jobErr = withLastLine(jobErr, string(stderr))
	}
	return string(text), jobErr
}

// result waits for a submitted job, and returns one file of its unit.
func (t *trial) result(name, file string) (string, error) {
	text, err := t.collect(file, "results", name, "--wait")
	if err != nil {
		_ = t.runAll([]string{t.tool("gridctl"), "why", name}) // for the transcript
	}
	if exitCode(err) == gridctlTimedOut { // The job would keep a core from the next one.
		err = errors.Join(err, t.runAll([]string{t.tool("gridctl"), "cancel", name, "--yes"}))
	}
	return text, err
}

// runNative runs a job, and returns one file of its unit. If the service would decline the job, gridctl runs it in the same kind of
// sandbox, but under the tester's account. An earlier step has then already failed.
func (t *trial) runNative(name, file string, job nativeJob) (string, error) {
	if err := t.writeNativeJob(name, job); err != nil {
		return "", err
	}
	if !acceptsJob(t.findings, job.packages != "") {
		t.notes = append(t.notes, "run by gridctl, because the service cannot run this job")
		return t.collect(file, "run", name+".yaml")
	}
	if err := t.submit(name); err != nil {
		return "", err
	}
	return t.result(name, file)
}

// printed returns a function that checks a unit's output.
func printed(want string) func(got string, err error) error {
	return func(got string, err error) error {
		if err == nil && strings.TrimSpace(got) != want {
			return fmt.Errorf("the unit printed %.100q instead of %q", got, want)
		}
		return err
	}
}

func (t *trial) runPython(name string, job nativeJob) error {
	return printed("passed")(t.runNative(name, "stdout", job))
}

func (t *trial) runWebAssembly() error {
	if err := errors.Join(t.write("answer.wasm", []byte(answerModule)), t.writeJob("answer", "program: answer.wasm")); err != nil {
		return err
	}
	if err := t.submit("answer"); err != nil {
		return err
	}
	return printed("42")(t.result("answer", "stdout"))
}

func (t *trial) checkKeyIsUnreadable() error {
	key := filepath.Join(t.system.state, "key.pem")
	if _, err := os.Stat(key); err != nil {
		return fmt.Errorf("%w: the agent's key: %w", errMissing, err)
	}
	return t.runPython("confined", pythonJob(pythonPackages, "confined", filepath.ToSlash(key)))
}

func (t *trial) exceedMemory() error {
	meta, err := t.runNative("greedy", "meta.json", pythonJob(pythonPackages, "greedy"))
	switch {
	case err == nil:
		return errors.New("a unit used twice its memory limit")
	case strings.Contains(strings.ToLower(meta), "memory"):
		return nil
	}
	return fmt.Errorf("the unit failed for another reason than memory: %w", err)
}

// freezeAndResume pauses the agent while a unit runs that ends only after it has been frozen.
func (t *trial) freezeAndResume() error {
	if !acceptsJob(t.findings, true) {
		return fmt.Errorf("%w: a service that runs jobs with packages", errMissing)
	}
	if err := t.writeNativeJob("frozen", pythonJob(pythonPackages, "frozen")); err != nil {
		return err
	}
	if err := t.submit("frozen"); err != nil {
		return err
	}
	status := func(want string) error {
		return t.await(func() error { return t.expect(want, t.system.agent, "status", "-o", "json") })
	}
	if err := status(`"frozen": false`); err != nil {
		return err
	}
	if err := t.sleep(frozenFor); err != nil { // Python has to start.
		return err
	}
	if err := t.runAll([]string{t.system.agent, "pause"}); err != nil {
		return err
	}
	if err := errors.Join(status(`"frozen": true`), t.sleep(frozenFor), t.runAll([]string{t.system.agent, "resume"})); err != nil {
		return err
	}
	return printed("passed")(t.result("frozen", "stdout"))
}

func (t *trial) runWheel() error {
	const info = "acceptance_wheel-1.0.dist-info/"
	var wheel bytes.Buffer
	archive := zip.NewWriter(&wheel)
	for _, file := range [][2]string{
		{"acceptance_wheel.py", "ANSWER = 42\n"},
		{info + "METADATA", "Metadata-Version: 2.1\nName: acceptance-wheel\nVersion: 1.0\n"},
		{info + "WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n"},
		{info + "RECORD", "acceptance_wheel.py,,\n"},
	} {
		w, err := archive.Create(file[0])
		if err != nil {
			return err
		}
		if _, err := w.Write([]byte(file[1])); err != nil {
			return err
		}
	}
	if err := archive.Close(); err != nil {
		return err
	}
	if err := t.write(wheelName, wheel.Bytes()); err != nil {
		return err
	}
	job := pythonJob(pythonPackages, "wheel")
	job.further = append(job.further, "wheels: ["+wheelName+"]")
	return t.runPython("wheel", job)
}

func (t *trial) runR() error {
	job := nativeJob{
		command: []string{"Rscript", "answer.R"}, input: "answer.R", content: []byte("library(stats)\ncat(median(c(41, 43)))\n"),
		packages: "packages: [r-base]",
	}
	if err := printed("42")(t.runNative("r", "stdout", job)); err != nil {
		return fmt.Errorf("%w: %w", errWarning, err)
	}
	return nil
}
