package sandbox_test

import (
	"errors"
	"strings"
	"testing"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

func TestJobOverridesJavaOptions(t *testing.T) {
	p, prog := newPool(t, executor.Options{}), program()
	u := shell(`echo $JAVA_TOOL_OPTIONS; echo "Picked up JAVA_TOOL_OPTIONS: $JAVA_TOOL_OPTIONS" >&2`)
	if r := expect(t, p, prog, u, "-XX:MaxRAMPercentage=100.0 -XX:ErgoHeapSizeLimit=128m -XX:ActiveProcessorCount=1\n"); len(r.Outcome.Stderr) > 0 {
		t.Errorf("stderr %q", r.Outcome.Stderr)
	}
	u.Env = []manifest.EnvVar{{Name: "JAVA_TOOL_OPTIONS", Value: "-Xss4m"}}
	if r := expect(t, p, prog, u, "-Xss4m\n"); string(r.Outcome.Stderr) != "Picked up JAVA_TOOL_OPTIONS: -Xss4m\n" {
		t.Errorf("with the job's own options: stderr %q", r.Outcome.Stderr)
	}
}

// garbageProgram keeps 64 MB alive while it allocates 4 GB.
const garbageProgram = `public class Garbage {
	public static void main(String[] args) {
		byte[][] recent = new byte[160][];
		for (int i = 0; i < 10_000; i++) recent[i % recent.length] = new byte[400_000];
		System.out.println(Runtime.getRuntime().availableProcessors() + " " + (Runtime.getRuntime().maxMemory() > 150 << 20));
	}
}`

func TestJavaStaysWithinItsLimits(t *testing.T) {
	testenv.Nightly(t)
	p, prog := newPool(t, executor.Options{}), program(input(t, "Garbage.java", garbageProgram))
	prog.Command = "java"
	if err := p.Prepare(t.Context(), prog); errors.Is(err, executor.ErrNoCommand) {
		testenv.Missing(t, "a JDK: %v", err)
	}
	if r := expect(t, p, prog, command("java", "Garbage.java"), "1 false\n"); len(r.Outcome.Stderr) > 0 {
		t.Errorf("stderr %q", r.Outcome.Stderr)
	}
	prog = program(prog.Inputs...)
	prog.Memory = 512 << 20
	expect(t, p, prog, command("java", "-Xmx140m", "Garbage.java"), "1 false\n") // the command line overrides the default
	expect(t, p, prog, command("java", "Garbage.java"), "1 true\n")
	expect(t, p, prog, command("java", "-Xms400m", "-version"), "") // more than the default maximum
}

func TestJavaLeavesTheCeilingUnusedIfItCan(t *testing.T) {
	testenv.Nightly(t)
	p, prog := newPool(t, executor.Options{}), program(input(t, "Garbage.java", garbageProgram))
	prog.Command, prog.Memory, prog.MemoryCeiling = "java", 1<<30, 16<<30
	if err := p.Prepare(t.Context(), prog); errors.Is(err, executor.ErrNoCommand) {
		testenv.Missing(t, "a JDK: %v", err)
	}
	for option, want := range map[string]string{
		"-XX:+UseG1GC": "1 true\n", "-XX:+UseSerialGC": "1 true\n", "-XX:ActiveProcessorCount=4": "4 true\n",
		"-Xmx140m": "1 false\n", "-Xms400m": "1 true\n",
	} {
		if r := expect(t, p, prog, command("java", option, "Garbage.java"), want); len(r.Outcome.Stderr) > 0 {
			t.Errorf("%s: stderr %q", option, r.Outcome.Stderr)
		}
	}
}

func TestJavaGrowsSlowlyOnlyBelowTheCeiling(t *testing.T) {
	p := newPool(t, executor.Options{})
	for ceiling, want := range map[uint64]string{
		1 << 30: "Limit=768m\n",
		8 << 30: "Limit=6144m\nG1ExpandByPercentOfAvailable=0\nInitialRAMPercentage=0.5\n",
	} {
		prog := program()
		prog.Memory, prog.MemoryCeiling = 1<<30, ceiling
		expect(t, p, prog, shell(`echo $JAVA_TOOL_OPTIONS | grep -oE '(Limit|G1|Initial)[^ ]*'`), want)
	}
}

// The script hides Java's own error, so only a kill can show that the unit needs more memory.
func TestJavaOutgrowsALimitBelowTheCeiling(t *testing.T) {
	testenv.Nightly(t)
	large := strings.Replace(garbageProgram, "byte[160][]", "byte[3000][]", 1)
	p, prog := newPool(t, executor.Options{}), program(input(t, "Garbage.java", garbageProgram), input(t, "Large.java", large))
	prog.Command, prog.Memory, prog.MemoryCeiling = "java", 1<<30, 8<<30
	if err := p.Prepare(t.Context(), prog); errors.Is(err, executor.ErrNoCommand) {
		testenv.Missing(t, "a JDK: %v", err)
	}
	expect(t, p, prog, command("java", "Garbage.java"), "1 true\n")
	r, err := p.Run(t.Context(), prog, shell("java Large.java >log 2>&1; echo end"))
	if err != nil || r.Failure.Kind != jobs.FailureMemory {
		t.Errorf("got %v, %v", r.Failure, err)
	}
}
