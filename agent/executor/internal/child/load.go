package child

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"sync/atomic"

	"idlegrid/agent/executor/internal/guestfs"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"

	"github.com/bmatcuk/doublestar/v4"
	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/experimental"
)

// compileWorkers is how many functions are compiled at once.
const compileWorkers = 2

// program is what a child runs units of.
type program struct {
	runtime wazero.Runtime
	module  wazero.CompiledModule
	memory  *memory
	heap    *heap
	guard   *guard
	tree    *guestfs.Tree
	chunks  guestfs.Chunks
	limits  *gridv1.ExecutorLimits
	stdin   stdinSource
	load    *gridv1.ExecutorLoad
	layout  layout
	digest  jobs.Digest
	exposed exposed
	way     Way
	due     *atomic.Int32 // whether a checkpoint is
	page    []byte        // for checkpoints
	stack   []byte        // for checkpoints: what is in the place of the guest's frames
	guest   *guest        // the one that runs
}

// sourceError says that a file is not here as the agent had verified it, or that the cache fails. Whoever made the job is
// not to blame.
type sourceError struct{ error }

// load compiles the program, or takes it compiled from the cache, and looks at its inputs. Its error is a
// sourceError, or a fault of the program or the inputs. The program is nil if only compiling was asked for.
func load(ctx context.Context, l *gridv1.ExecutorLoad) (*program, error) {
	wasm, err := os.ReadFile(l.GetProgram())
	if err != nil {
		return nil, sourceError{fmt.Errorf("program: %w", err)}
	}
	digest := jobs.DigestOf(wasm)
	if want, err := jobs.DigestFromBytes(l.GetDigest()); err != nil || digest != want {
		return nil, sourceError{fmt.Errorf("program: its bytes are not those of digest %x", l.GetDigest())}
	}
	p := &program{limits: l.GetLimits(), digest: digest, heap: newHeap(), memory: newMemory(l.GetMemoryBytes())}
	p.stdin = stdinSource{l.GetStdin(), l.GetStdinChecksums()}
	p.guard = startGuard(compileBase + compileFactor*uint64(len(wasm)))
	ctx = experimental.WithCompilationWorkers(ctx, compileWorkers)
	if err := p.compile(ctx, wasm, l.GetCache()); err != nil {
		return nil, fmt.Errorf("program: %w", err)
	}
	if l.GetCompileOnly() {
		return nil, nil
	}
	if ToolchainOf(wasm).Go {
		p.layout = workFirst
	}
	p.load = l
	for _, glob := range slices.Concat(l.GetOutputs(), l.GetRequiredOutputs()) {
		if !doublestar.ValidatePattern(glob) {
			return nil, fmt.Errorf("outputs: %q is not a valid pattern", glob)
		}
	}
	in := inputs(l.GetInputs())
	if p.tree, err = guestfs.NewTree(in); err != nil {
		return nil, err
	}
	if err := guestfs.CheckSources(in); err != nil {
		return nil, sourceError{err}
	}
	if err := p.instantiateWASI(ctx); err != nil {
		return nil, err
	}
	if _, err := gridBuilder(p.runtime, p).Instantiate(ctx); err != nil {
		return nil, err
	}
	return p, nil
}

// ready settles the heap before the first unit. From here on only heap collects; the explicit collection also
// ends one that may be under way.
func (p *program) ready() {
	debug.SetGCPercent(-1)
	runtime.GC()
	p.heap.live = p.heap.size()
	written := p.limits.GetStdout() + p.limits.GetStderr() + 2*p.limits.GetOutBytes() // in /out and in /checkpoint
	p.guard.bound.Store(p.heap.live + uint64(written) + mostOver)
}

func inputs(files []*gridv1.ExecutorFile) []guestfs.Input {
	inputs := make([]guestfs.Input, len(files))
	for i, f := range files {
		inputs[i] = guestfs.Input{Path: f.GetPath(), Source: f.GetSource(), Size: f.GetSize(), Checksums: f.GetChecksums()}
	}
	return inputs
}

// compile fills runtime and module. If it does not work with the cache, the cache may be damaged: then it is
// deleted and the program compiled without.
func (p *program) compile(ctx context.Context, wasm []byte, dir string) error {
	p.exposed = expose(wasm)
	wasm = p.exposed.wasm
	cache, err := wazero.NewCompilationCacheWithDir(dir)
	if err != nil {
		return sourceError{fmt.Errorf("cache of compiled programs: %w", err)}
	}
	if p.compileWith(ctx, wasm, wazero.NewRuntimeConfig().WithCompilationCache(cache)) == nil {
		return nil
	}
	if err := p.compileWith(ctx, wasm, wazero.NewRuntimeConfig()); err != nil {
		return err
	}
	if err := os.RemoveAll(dir); err != nil {
		return sourceError{fmt.Errorf("damaged cache of compiled programs: %w", err)}
	}
	return nil
}

func (p *program) compileWith(ctx context.Context, wasm []byte, conf wazero.RuntimeConfig) error {
	r := wazero.NewRuntimeWithConfig(ctx, conf)
	m, err := r.CompileModule(ctx, wasm)
	if err == nil {
		err = Check(ctx, r, m)
	}
	if err != nil {
		return errors.Join(err, r.Close(ctx))
	}
	p.runtime, p.module = r, m
	p.way, _ = WayOf(m)
	return nil
}
