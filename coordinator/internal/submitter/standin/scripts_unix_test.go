//go:build unix

package standin

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestScripts(t *testing.T) {
	dir, packages := t.TempDir(), contents(t)
	files := map[string]string{
		"bin/python": "#!/bin/sh\necho python \"$@\"", "lib.sh": `declare kept=yes; echo "$#:${1-}:${BASH_SOURCE[0]}"`, "own/bin/activate": "echo own",
		"shift.sh": "shift", "outer.sh": ". ./lib.sh",
	}
	for _, members := range packages {
		for name, text := range members {
			files[name] = text
		}
	}
	for name, text := range files {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	for script, want := range map[string]string{
		"uv sync --frozen; uv -q run --extra a --group=b -p 3.12 -- python a.py -n 1": "python a.py -n 1",
		"uv run a.py -m; uv run -m pkg a; uv run --script tool; uv run -":             "python a.py -m\npython -m pkg a\npython tool\npython -",
		"pixi install; pixi run -e r -m pixi.toml --as-is printf %s. 'a b' c":         "a b.c.",
		"conda run -n ml -s python a.py; micromamba run -p /e python b.py":            "python a.py\npython b.py",
		"uv run sh -c 'exit 3' || echo $?":                                            "3",
		"uv run --with x a.py || echo $?":                                             "uv --with is not available on the grid\n127",
		"conda install x || echo $?":                                                  "conda install is not available on the grid\n127",

		`eval "$(conda shell.bash hook)"; . "$(conda info --base)/etc/profile.d/conda.sh"; conda activate ml; conda deactivate; echo ok`: "ok",
		"source ~/absent/bin/activate && deactivate && source activate ml && . own/bin/activate":                                         "own",
		`set -- "a b" c; . ./lib.sh; source ./lib.sh x; echo $kept $#; set --; . ./lib.sh`:                                               "2:a b:./lib.sh\n1:x:./lib.sh\nyes 2\n0::./lib.sh",
		`f() { . ./lib.sh; echo "$*"; }; set -- a b; f c; . ./shift.sh; echo "$*"; . ./outer.sh x y z; echo "$*"`:                        "1:c:./lib.sh\nc\nb\n3:x:./lib.sh\nb",
		"set +e; source ./absent.sh 2>/dev/null; echo $?":                                                                                "1",
	} {
		cmd := exec.CommandContext(t.Context(), "bash", "-euc", script)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir + "/bin:/usr/bin:/bin", "CONDA_PREFIX=" + dir, "HOME=" + dir, "BASH_ENV=" + dir + "/etc/idlegrid/source.sh"}
		if out, err := cmd.CombinedOutput(); err != nil || strings.TrimSpace(string(out)) != want {
			t.Errorf("%s: %v\n%s", script, err, out)
		}
	}
}
