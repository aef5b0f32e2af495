package executor_test

import (
	"strings"
	"testing"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
)

// BenchmarkVerifiedInput measures what verification adds to short native units with one shared input.
func BenchmarkVerifiedInput(b *testing.B) {
	for name, size := range map[string]int{"1KiB": 1 << 10, "256KiB": 256 << 10, "256MiB": 256 << 20} {
		verified := verifiedInput(b, "data", strings.Repeat("x", size))
		unverified := verified
		unverified.Digest = jobs.Digest{}
		for mode, f := range map[string]executor.File{"verified": verified, "unverified": unverified} {
			b.Run(name+"/"+mode, func(b *testing.B) {
				p, _ := newNativePool(b)
				prog := nativeProgram()
				prog.Inputs = []executor.File{f}
				succeed(b, p, prog, unit("true")) // hashes the file
				for b.Loop() {
					succeed(b, p, prog, unit("true"))
				}
			})
		}
	}
}
