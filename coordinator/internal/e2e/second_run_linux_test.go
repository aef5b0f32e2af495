package e2e_test

import (
	"path/filepath"
	"testing"

	"idlegrid/jobs/testenv"
)

// secondRuns are bash scripts that each run a job twice in a folder of their own, with the output that they must give.
var secondRuns = []struct{ name, script, stdout string }{
	{
		"a sourced password", `
		mkdir conf; echo 'REGION=north; WAREHOUSE_PASSWORD=x' >conf/site.sh; echo '. ./conf/site.sh; echo $REGION $1' >count.sh
		for run in 1 2; do
			gridctl parallel --name leak sh count.sh ::: 4 2>log || echo "exit $?"; tail -1 log
			gridctl parallel --input conf/site.sh sh count.sh ::: 4
		done
		gridctl status leak || echo unknown`,
		"exit 1\nhint: keep private data out of the job; or, to send it anyway, pass --accept-risk conf/site.sh\nnorth 4\n" +
			"exit 1\nhint: keep private data out of the job; or, to send it anyway, pass --accept-risk conf/site.sh\nnorth 4\nunknown\n",
	},
	{
		"a nested folder that is no longer empty", `
		mkdir -p res/a; printf 'name: nested\ncommand: sh r.sh y\nunits: 1\n' >job.yaml
		for v in v1 v2; do
			echo "echo $v >res/a/\$1.txt; echo ok" >r.sh
			gridctl parallel --replace sh r.sh ::: x; gridctl submit job.yaml --wait --replace --collect . >&2; cat res/a/*
		done`,
		"ok\nv1\nv1\nok\nv2\nv2\n",
	},
	{
		"a computed subfolder", `
		mkdir -p reports/north/monthly; touch reports/north/monthly/old.txt
		for v in 6 7; do
			echo "import sys, pathlib; pathlib.Path('reports', sys.argv[1], 'monthly', 'sum.txt').write_text('$v ')" >report.py
			gridctl parallel --replace /usr/bin/python3 report.py ::: north; cat reports/north/monthly/sum.txt
		done`,
		"6 7 ",
	},
	{
		"120 sample folders", `
		mkdir $(seq -f s%g 120)
		for v in v1 v2; do
			echo "for n in \$(seq \$1 2 120); do echo $v >s\$n/out.txt; done; true" >r.sh
			gridctl parallel --replace sh r.sh ::: 1 2; cat s*/out.txt | uniq -c | xargs
		done`,
		"120 v1\n120 v2\n",
	},
	{
		"a script that skips existing folders", `
		printf 'name: skip\ncommand: sh r.sh ${unit}\nunits: 2\n' >job.yaml
		for v in v1 v2; do
			echo "out=res/\$1; [ -d \$out ] && exit; mkdir -p \$out; echo $v \$1 >\$out/x" >r.sh
			gridctl submit job.yaml --wait --replace --collect . >&2; cat res/*/x
		done`,
		"v1 0\nv1 1\nv2 0\nv2 1\n",
	},
	{
		"a script that copies its folders, and one that writes into them", `
		mkdir runs; echo x >template; printf 'name: copy\ncommand: sh r.sh ${unit}\ninputs: template\nunits: 2\n' >job.yaml
		for v in v1 v2; do
			echo "[ -d runs/\$1 ] && exit; install -D template runs/\$1/t; echo $v >runs/\$1/x" >r.sh
			gridctl submit job.yaml --wait --replace --collect . >&2; cat runs/*/x
		done
		echo 'echo next >runs/$1/y' >next.sh; gridctl parallel sh next.sh ::: 0 1; cat runs/*/y`,
		"v1\nv1\nv2\nv2\nnext\nnext\n",
	},
	{
		"reuse after a delivery", `
		echo 'mkdir -p sizes; echo $GRID_SEED >sizes/$1' >size.sh
		line() { gridctl parallel --reuse --replace sh "$@" 2>&1 | grep -E '^(reusing|changed|warning)'; }
		line size.sh ::: a b; seed=$(cat sizes/a); mkdir __pycache__; line size.sh ::: a b
		echo '[ $1 = c ] && echo c >made/c; true' >other.sh; echo made >where
		line other.sh {} where ::: a b
		gridctl parallel 'mkdir made; touch made/{}' ::: x
		line other.sh {} where ::: a b c; cat made/c
		line size.sh ::: a b; [ "$seed" = "$(cat sizes/a)" ]
		mkdir mine; line size.sh ::: a b`,
		"reusing the results of 0 of 2 units\nreusing the results of 2 of 2 units\n" +
			"reusing the results of 0 of 2 units\nchanged since the last run: the command\n" +
			"reusing the results of 2 of 3 units\nc\nreusing the results of 2 of 2 units\n" +
			"reusing the results of 0 of 2 units\nchanged since the last run: the folder mine (new)\n",
	},
	{
		"Python calls that write through a shell", `
		mkdir out; echo x >a.txt
		for v in 1 2; do
			printf 'import idlegrid, os\nwith idlegrid.Pool(replace_files=True) as pool:\n    pool.map(os.system, ["echo %s >out/a.txt"])\n' $v >main.py
			PYTHONPATH=$PACKAGE "$PYTHON" main.py; cat out/a.txt
		done`,
		"1\n2\n",
	},
}

// pythonAndPackage returns a Python with the tests' libraries, and the folder of this tree's Python package.
func pythonAndPackage(t *testing.T) (python, pkg string) {
	t.Helper()
	needMicromamba(t)
	python, err := cachedCondaPython(pythonTestPackages)
	if err != nil {
		t.Fatal(err)
	}
	pkg, err = filepath.Abs("../../client/python")
	if err != nil {
		t.Fatal(err)
	}
	return python, pkg
}

// TestSecondRunInTheSameFolder checks that the files which a first run leaves do not change the result of the second.
func TestSecondRunInTheSameFolder(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	python, pkg := pythonAndPackage(t)
	g := nativeGridOf(patientGrid(t, 3*patience), 1)
	g.put(g.path("project", "empty"), "")
	for _, c := range secondRuns {
		t.Run(c.name, func(t *testing.T) {
			const inOwnFolder = `mkdir "$0"; cd "$0"; PYTHON=$2 PACKAGE=$3 bash -ec "$1" || echo "exit code $?"`
			if out := g.asSubmitter(0, "bash", "-c", inOwnFolder, c.name, c.script, python, pkg); out.stdout != c.stdout {
				t.Errorf("got\n%s\nwant\n%s\n%s", out.stdout, c.stdout, out.stderr)
			}
		})
	}
}
