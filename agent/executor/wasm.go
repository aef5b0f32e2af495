package executor

import (
	"context"
	"os"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// spareMemory is what a child may take beside its program and what its unit has and has written: Go's heap.
const spareMemory = 512 << 20

// wasmDriver runs WebAssembly programs.
type wasmDriver struct {
	pool  *Pool
	cache *cache
}

func newWasmDriver(p *Pool) *wasmDriver {
	start := func(ctx context.Context) (*process, error) { return p.begin(ctx, nil, childKind{cores: 1}, nil) }
	return &wasmDriver{pool: p, cache: &cache{dir: p.options.Cache, log: p.options.Log, start: start, end: p.end, turn: make(chan struct{}, 1)}}
}

func (d *wasmDriver) prepare(ctx context.Context, prog *Program) error {
	_, err := d.cache.compiled(ctx, prog)
	return err
}

func (d *wasmDriver) start(ctx context.Context, prog *Program, frozen func(bool)) (*process, error) {
	dir, err := d.cache.compiled(ctx, prog)
	if err != nil {
		return nil, err
	}
	o := loadOptions{cache: dir}
	if o.inputs, err = d.verifiedInputs(ctx, prog.Inputs); err != nil {
		return nil, err
	}
	if o.stdinChecksums, err = d.checksums(ctx, "standard input", prog.Stdin, prog.StdinDigest); err != nil {
		return nil, err
	}
	c, err := d.pool.begin(ctx, nil, childKind{cores: d.pool.cores(prog)}, frozen)
	if err != nil {
		return nil, err
	}
	if err := c.loadModule(ctx, prog, o); err != nil {
		d.pool.end(c)
		return nil, err
	}
	return c, nil
}

func (d *wasmDriver) run(ctx context.Context, c *process, u *Unit) (_ Result, err error) {
	if len(u.Extents) > 0 {
		return Result{}, jobs.Errorf(jobs.Invalid, "a WebAssembly unit needs whole files, not extents")
	}
	request := runRequest(u)
	if request.Inputs, err = d.verifiedInputs(ctx, u.Inputs); err != nil {
		return Result{}, err
	}
	if request.StdinChecksums, err = d.checksums(ctx, "standard input", u.Stdin, u.StdinDigest); err != nil {
		return Result{}, err
	}
	return c.run(ctx, u, request, d.pool.scratch, d.pool.options.Log)
}

// loadOptions say what a child does with a program.
type loadOptions struct {
	cache          string // folder of the compiled program
	compileOnly    bool
	inputs         []*gridv1.ExecutorFile
	stdinChecksums []byte
}

// loadModule gives the child a WebAssembly program.
func (p *process) loadModule(ctx context.Context, prog *Program, o loadOptions) error {
	request := loadRequest(prog)
	request.Program, request.Cache, request.CompileOnly, request.Stdin = prog.Path, o.cache, o.compileOnly, prog.Stdin
	if o.compileOnly {
		return p.load(ctx, prog, request)
	}
	request.Inputs, request.StdinChecksums = o.inputs, o.stdinChecksums
	l, code := prog.limits(), uint64(0)
	if info, err := os.Stat(prog.Path); err == nil { // else the child will say that it is gone
		code = 6 * uint64(info.Size()) // twice as it is, and compiled, which takes four times as much
	}
	if err := p.limit(prog.Memory + uint64(l.Stdout+l.Stderr+2*l.OutBytes) + code + spareMemory); err != nil {
		return err
	}
	return p.load(ctx, prog, request)
}
