package child

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"idlegrid/agent/executor/internal/guestfs"
	"idlegrid/agent/executor/internal/outputs"
	"idlegrid/agent/executor/internal/wire"
	gridv1 "idlegrid/proto/grid/v1"

	"github.com/tetratelabs/wazero"
	experimentalsys "github.com/tetratelabs/wazero/experimental/sys"
	"github.com/tetratelabs/wazero/experimental/sysfs"
)

// layout selects where the working directory is mounted. WASI has no working directory, so each language picks its own.
type layout int

const (
	// workAtRoot suits wasi-libc (C, C++ and Rust), which starts in /.
	workAtRoot layout = iota
	// workFirst suits Go, which starts in the first mount. That must not be /, because Go matches mounts by string
	// prefix and would open input.csv as put.csv in /in.
	workFirst
)

// mounts returns the guest's file systems. Their order determines their descriptors, which a checkpointed guest
// remembers: add new ones only at the end.
func (g *guest) mounts() wazero.FSConfig {
	config, byName := wazero.NewFSConfig(), map[string]experimentalsys.FS{}
	mount := func(name string, fs experimentalsys.FS) {
		config, byName[name] = config.(sysfs.FSConfig).WithSysFSMount(fs, "/"+name), fs
	}
	if g.layout == workFirst {
		mount("work", guestfs.NewWork(g.in, g.work, nil))
	}
	mount("in", g.in)
	mount("out", g.out)
	if g.kept != nil {
		mount("checkpoint", g.kept)
	}
	mount("tmp", g.tmp)
	mount("dev", guestfs.NewDev(g.session, g.standardInput(), g.stdout, g.stderr))
	if g.layout == workAtRoot {
		mount("", guestfs.NewWork(g.in, g.work, byName))
	}
	return config
}

func (g *guest) standardInput() io.Reader {
	if g.stdin == nil {
		return strings.NewReader("")
	}
	return g.stdin
}

// checkpointedFiles returns the file systems that a checkpoint contains, in the order of their inode numbers.
func (g *guest) checkpointedFiles() []*guestfs.Out {
	if g.kept != nil {
		return []*guestfs.Out{g.kept} // The program starts again and recreates the others.
	}
	return []*guestfs.Out{g.out, g.work, g.tmp}
}

// selectResults applies the job's outputs to the guest's files.
func (g *guest) selectResults() *outputs.Selection {
	s := outputs.New(g.program.load)
	for _, n := range slices.Concat(g.out.Nodes(), g.work.Nodes()) {
		if !n.Dir {
			s.Add(n.Path)
		}
	}
	for _, n := range g.tmp.Nodes() {
		if s.IsEmpty() && !n.Dir && !outputs.IsScratch(n.Path) {
			s.AddTemporary("/tmp/" + n.Path)
		}
	}
	return s
}

// checkResultPaths returns an error if the results of /out and of the working directory cannot share one folder.
func (g *guest) checkResultPaths(results *outputs.Selection) error {
	isFile := map[string]bool{} // false for the parents of results
	for _, n := range slices.Concat(g.out.Nodes(), g.work.Nodes()) {
		if n.Dir || !results.Selects(n.Path) {
			continue
		}
		for name := n.Path; name != "."; name = path.Dir(name) {
			if wasFile, seen := isFile[name]; wasFile || seen && name == n.Path {
				return fmt.Errorf("the program wrote %s both in /out and in its working directory; rename one of them", name)
			}
			isFile[name] = name == n.Path
		}
	}
	return nil
}

func (g *guest) sendResults(results *outputs.Selection, out *wire.Writer) error {
	send := func(name string, piece []byte) error {
		if !results.Selects(name) {
			return nil
		}
		return out.Send(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_File{File: &gridv1.OutFile{Path: name, Data: piece}}})
	}
	if err := g.out.Walk(send); err != nil {
		return err
	}
	return g.work.Walk(send)
}
