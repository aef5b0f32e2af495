package child

import "bytes"

const (
	sectionCustom = 0
	sectionData   = 11

	opI32Const = 0x41
)

// Toolchain describes how a module was built, as far as that affects how it runs.
type Toolchain struct {
	Go bool
	// StackAboveData reports that a stack overflow would overwrite static variables instead of trapping. That is the
	// layout of wasm-ld without --stack-first. The stack's size is not recorded in a module.
	StackAboveData bool
}

// ToolchainOf inspects a module. It returns the zero value for a malformed one.
func ToolchainOf(wasm []byte) (t Toolchain) {
	var stackTop, dataStart uint64
	err := sections(wasm, func(id byte, _, content []byte) error {
		r := bytesReader{b: content}
		switch id {
		case sectionCustom: // Go's linker writes this section even with -ldflags=-s.
			t.Go = t.Go || string(r.bytes(r.number())) == "producers" && bytes.Contains(r.b, []byte("Go cmd/compile"))
		case sectionGlobal: // wasm-ld puts the stack pointer first.
			if r.number() > 0 && bytes.Equal(r.bytes(3), []byte{typeI32, 1, opI32Const}) {
				stackTop = r.number()
			}
		case sectionData:
			if r.number() > 0 && bytes.Equal(r.bytes(2), []byte{0, opI32Const}) {
				dataStart = r.number()
			}
		}
		return nil
	})
	if err != nil {
		return Toolchain{}
	}
	t.StackAboveData = dataStart > 0 && stackTop > dataStart
	return t
}
