package sandbox

import (
	"bytes"
	"fmt"

	"idlegrid/agent/executor/internal/host"
)

// javaVariable holds options that every Java virtual machine reads before those of its command line.
const javaVariable = "JAVA_TOOL_OPTIONS"

// javaOverhead is the least memory that is left for Java's classes, compiled code and stacks, unless that is over half.
const javaOverhead = 128 << 20

// javaOptions tells Java a unit's share of the machine. Java looks for it in cgroup files, which units cannot see, and would
// otherwise let its heap grow to a quarter of the machine's memory before it collects garbage in earnest.
// The options change only Java's default. With -Xmx, Java would refuse to start if a job passed a larger -Xms.
func javaOptions(cores int, memory uint64) string {
	heap := memory - min(max(memory/4, javaOverhead), memory/2)
	return fmt.Sprintf("-XX:MaxRAMPercentage=100.0 -XX:ErgoHeapSizeLimit=%dm -XX:ActiveProcessorCount=%d", heap>>20, cores)
}

// GrowingJavaVariable returns Java's options, as NAME=value, for a unit whose memory limit can still be raised to a ceiling.
//
// The heap may reach the ceiling, so that a program that needs it is killed and gets more, instead of failing inside Java. It must
// not grow for speed alone, though: by default it starts at 1/64 of the PC's memory, and G1 adds a fifth of the remainder at a time.
// Choosing another collector would not do, because Java refuses to start if the command chooses one too.
func GrowingJavaVariable(cores int, ceiling uint64) string {
	// G1's option is not a stable one. Java must still start if a release reclassifies or removes it.
	const unlock = " -XX:+IgnoreUnrecognizedVMOptions -XX:+UnlockExperimentalVMOptions -XX:+UnlockDiagnosticVMOptions"
	return javaVariable + "=" + javaOptions(cores, ceiling) + unlock + " -XX:G1ExpandByPercentOfAvailable=0 -XX:InitialRAMPercentage=0.5"
}

// withoutJavaNotice removes from a piece of standard error the line with which Java announces the options in the sandbox's
// default variables. It has no switch for that. Java writes the line at once, so a piece has all of it or none.
func withoutJavaNotice(stderr []byte, defaults []string) []byte {
	const prefix = "Picked up " + javaVariable + ": "
	if !bytes.Contains(stderr, []byte(prefix)) {
		return stderr
	}
	if i := host.IndexVariable(defaults, javaVariable+"="); i >= 0 {
		notice := prefix + defaults[i][len(javaVariable+"="):]
		for _, lineEnd := range []string{"\n", "\r\n"} {
			stderr = bytes.ReplaceAll(stderr, []byte(notice+lineEnd), nil)
		}
	}
	return stderr
}
