package child

import (
	"context"
	"math"

	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"
)

// Descriptors and error numbers of WASI preview 1.
const (
	stdoutDescriptor = 1
	stderrDescriptor = 2

	errnoBadDescriptor = 8
	errnoNotSupported  = 58
)

// instantiateWASI provides wazero's WASI with two functions wrapped, which both concern the standard streams.
func (p *program) instantiateWASI(ctx context.Context) error {
	original, err := wasi_snapshot_preview1.NewBuilder(p.runtime).Compile(ctx)
	if err != nil {
		return err
	}
	w := wasiWrapper{program: p, original: original.ExportedFunctions()}
	builder := p.runtime.NewHostModuleBuilder(wasi_snapshot_preview1.ModuleName)
	wasi_snapshot_preview1.NewFunctionExporter().ExportFunctions(builder)
	replace := func(name string, f api.GoModuleFunc) {
		builder.NewFunctionBuilder().WithGoModuleFunction(f, w.original[name].ParamTypes(), w.original[name].ResultTypes()).Export(name)
	}
	replace("fd_close", w.fdClose)
	replace("fd_renumber", w.fdRenumber)
	_, err = builder.Instantiate(ctx)
	return err
}

type wasiWrapper struct {
	program  *program
	original map[string]api.FunctionDefinition
}

// call calls wazero's implementation and returns its error number.
func (w wasiWrapper) call(ctx context.Context, module api.Module, name string, stack ...uint64) uint64 {
	w.program.heap.tick()
	w.original[name].GoFunction().(api.GoModuleFunction).Call(ctx, module, stack)
	return stack[0]
}

// fdClose records that an output stream was closed, which wazero does not report to the stream.
func (w wasiWrapper) fdClose(ctx context.Context, module api.Module, stack []uint64) {
	if fd := uint32(stack[0]); fd == stdoutDescriptor || fd == stderrDescriptor {
		w.program.guest.streamsChanged = true
	}
	w.call(ctx, module, "fd_close", stack...)
}

// fdRenumber makes freopen work: wazero refuses to replace a standard stream unless it is closed first.
func (w wasiWrapper) fdRenumber(ctx context.Context, module api.Module, stack []uint64) {
	from, to := stack[0], stack[1]
	stack[0] = w.call(ctx, module, "fd_renumber", from, to)
	if stack[0] != errnoNotSupported || uint32(to) > stderrDescriptor {
		return
	}
	// A preopened source stays refused. The invalid address keeps this query from writing to the guest's memory.
	if w.call(ctx, module, "fd_prestat_get", from, math.MaxUint32) != errnoBadDescriptor {
		return
	}
	w.program.guest.streamsChanged = true
	if stack[0] = w.call(ctx, module, "fd_close", to); stack[0] == 0 {
		stack[0] = w.call(ctx, module, "fd_renumber", from, to)
	}
}
