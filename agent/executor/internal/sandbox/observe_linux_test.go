package sandbox_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// observed asks for a trial run that even a busy machine does not cut short.
func observed(u *executor.Unit) *executor.Unit {
	u.Observe, u.TrialCPU = true, time.Minute
	return u
}

// summary returns an observation in one line, such as "a.ini data/=map[.csv:1] partial".
func summary(t *testing.T, r executor.Result) string {
	t.Helper()
	o, ok := jobs.DecodeObservation(r.Observation)
	if !ok {
		t.Fatalf("the observation is %q", r.Observation)
	}
	words := o.Missing
	for _, l := range o.Listed {
		words = append(words, fmt.Sprintf("%s/=%v", l.Folder, l.Seen))
	}
	if o.Partial {
		words = append(words, "partial")
	}
	return strings.Join(words, " ")
}

func needPython(t testing.TB, module string) {
	if err := exec.Command("/usr/bin/python3", "-c", "import "+module).Run(); err != nil {
		testenv.Missing(t, "/usr/bin/python3 with %s: %v", module, err)
	}
}

func TestObservations(t *testing.T) {
	needPython(t, "os")
	p := newPool(t, executor.Options{})
	prog := program(input(t, "data/a.csv", "1"), input(t, "data/.hidden", ""), input(t, "data/old/b.001", ""), input(t, "lib/m.py", ""), input(t, "space/inner/n.py", ""))
	long := strings.Repeat("x", 200) + "/" + strings.Repeat("y", 200)
	for script, want := range map[string]string{
		`cat data/a.csv /usr/none /tmp/none /workers ../none`:             "",
		`cat b.ini; test -e /work/data/c.ini; test -r ./d.ini; cat b.ini`: "b.ini data/c.ini d.ini",
		`test -e a; cat b`:                      "b a",
		`cd data; cat old/../../e.ini; cd none`: "e.ini data/none",
		`sh -c ./helper.sh`:                     "helper.sh",
		`cat ` + long:                           long,
		`find data >/dev/null`:                  "data/=map[.csv:1 /:1] data/old/=map[:1]",
		`for f in *.csv; do :; done`:            "./=map[/:3]",
		`echo 1 >new; echo 1 >>a.log; cp new copy; mv copy moved; mkdir -p a/b`:       "copy",
		`echo 1 >own; cat own; rm data/a.csv; cat data/a.csv; test -e out; date >out`: "",
		`cat state; echo 1 >state`: "state",
		`test -e checked.db; rm -f deleted.db a.done; true <>new.db <>checked.db <>deleted.db; cat deleted.db; touch a.done`: "new.db",
		`mkdir parts; touch parts/a parts/b; ls parts; mkdir none; ls none`:                                                  "none/=map[]",
		`echo 1 >>totals; touch marker; rm -f parts; echo 1 >>parts`:                                                         "totals",
		`/usr/bin/python3 -c 'import space.inner.n'`:                                                                         "",
		`cat queue renv.lock; rm -f queue; true 9<>run.lock`:                                                                 "queue renv.lock",
		`cat __pycache__/m.pyc`:                               "",
		`PYTHONPATH=lib /usr/bin/python3 -c 'import m, json'`: "",
		`/usr/bin/python3 -c 'import os; os.listdir("lib")'`:  "lib/=map[.py:1]",
		`cat /in/data/a.csv /in/b.ini /inner; ls /in/lib`:     "b.ini lib/=map[.py:1]",
		`sort /in/a >a; test -e /in/b; date >b`:               "a b",
		`ls /work/lib`:                                        "lib/=map[.py:1]",
		`m=/run/grid/project; cat before; test -e $m/tmp/p; cat /tmp/p/a later; test -e $m; cat /tmp/p/b; test -e $m/tmp/p; cat /tmp/p/c`: "a c",
		`test -e /run/grid/project/usr; cat /usr/none a`: "a",
	} {
		if got := summary(t, run(t, p, prog, observed(command("bash", "-c", script)))); got != want {
			t.Errorf("%s\n got %s\nwant %s", script, got, want)
		}
	}
}

func TestFailedWrites(t *testing.T) {
	needPython(t, "os")
	p, prog := newPool(t, executor.Options{}), program(input(t, "data/a.csv", "1"))
	python := func(code string) string { return `/usr/bin/python3 -c 'import os, pathlib, shutil; ` + code + `'` }
	for script, want := range map[string]struct{ unwritable, missing string }{
		`date >a; date >data/b; mkdir c data/d; date >/tmp/none/a; date >/in/none/a`: {},
		`date >out/a; date >out/b; date >/work/.cache/a; cd data; date >x/y/a`:       {"out .cache data/x/y", ""},
		`date >>out/totals`:                               {"out", "out/totals"},
		`mkdir a/b c/d/`:                                  {"a c", ""},
		`date >a; mv a data/out/`:                         {"data/out", "data/out"},
		`date >a/b/c; mkdir a`:                            {"a/b", ""},
		`date >a/b/c; mkdir x/a`:                          {"a/b x", ""},
		`date >out/a; mkdir out; rm -r out`:               {},
		`date >out/a; ln -s data out`:                     {},
		python(`open("a", "x"); os.rename("a", "out/a")`): {"out", ""},
		python(`open("a", "x"); os.rename("a", "out/a", dst_dir_fd=os.open("data", os.O_RDONLY))`): {"data/out", ""},
		python(`os.mkdir("out/a", dir_fd=os.open("data", os.O_RDONLY))`):                           {"data/out", ""},
		python(`open("out/a", "x")`): {"out", ""},
		python(`pathlib.Path("a/b/c").mkdir(parents=True); shutil.rmtree("a")`):         {},
		`date >out/a; mkdir new; ` + python(`os.rename("new", "out"); os.rmdir("out")`): {},
	} {
		r := run(t, p, prog, observed(command("bash", "-c", script+"; true")))
		o, ok := jobs.DecodeObservation(r.Observation)
		if unwritable, missing := strings.Join(o.Unwritable, " "), strings.Join(o.Missing, " "); !ok || unwritable != want.unwritable || missing != want.missing {
			t.Errorf("%s\n got %q and %q\nwant %q", script, unwritable, missing, want)
		}
	}
}

func TestFailedWritesAreBounded(t *testing.T) {
	r := run(t, newPool(t, executor.Options{}), program(), observed(shell(`for i in {1..1100}; do ! true >out$i/a; done 2>/dev/null; ! cat read`)))
	if o, ok := jobs.DecodeObservation(r.Observation); !ok || summary(t, r) != "read partial" || len(o.Unwritable) < 100 {
		t.Errorf("got %s", r.Observation)
	}
}

func TestObservationIsBounded(t *testing.T) {
	r := run(t, newPool(t, executor.Options{}), program(), observed(shell(`for i in {1..5000}; do test ! -e file$i; done; ! cat read`)))
	if got := summary(t, r); !strings.HasPrefix(got, "read file1 file2 ") || !strings.HasSuffix(got, " partial") {
		t.Errorf("got %.100s…", got)
	}
}

func TestRewrittenFilesAreObserved(t *testing.T) {
	p, prog := newPool(t, executor.Options{}), program(input(t, "sent", "1"))
	for script, want := range map[string]string{
		`test -e out || date >out`:                                                           "out",
		`test -s d/out || { mkdir -p d; date >d/out; }`:                                      "d/out",
		`n=0; test -e n && n=$(cat n); echo $n >n`:                                           "n",
		`test -e totals; echo 1 >>totals; cp sent copy`:                                      "totals",
		`echo 1 >>a.log; echo 1 | tee -a b.log`:                                              "",
		`mkdir /tmp/p; cd /tmp/p; test -e /run/grid/project/tmp/p; test -e out || date >out`: "out",
		`date >out; test -e out; date >a.log`:                                                "",
		`test -e out; sort -o out sent`:                                                      "",
		`test -e out; date >part; mv part out`:                                               "",
		`test out -nt sent || date >out`:                                                     "",
		`test -e out && mv out old; date >out`:                                               "",
		`test -e out && test $(stat -c%s out) -gt 1000 || date >out`:                         "out",
		`ln -s /tmp/none e; test -e e/out || { rm -f e; mkdir e; date >e/out; }`:             "e/out",
		`test -e a && { date >a; exit; }; date >a; test -e unreached; date >unreached`:       "unreached",
		`test -e sent; date >sent`:                                                           "",
		`test -e old; rm -f old; date >old`:                                                  "",
		`test -d folder || mkdir folder; : 9>a.lock`:                                         "",
		`test -L link; date >link`:                                                           "",
	} {
		r := run(t, p, prog, observed(shell("set +e; "+script)))
		if o, ok := jobs.DecodeObservation(r.Observation); !ok || strings.Join(o.Rewritten, " ") != want || len(o.Missing) > 0 {
			t.Errorf("%s: the observation is %s, want only %q", script, r.Observation, want)
		}
	}
}

// The second trial run ends in the first sleep, and never reaches the other file.
func TestSkippedFileOfALongUnitIsObserved(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	u := observed(shell(`if test -e notes; then sleep 5; fi; date >notes; test -e later || date >later; sleep 5`))
	u.TrialCPU = time.Second
	r := run(t, newPool(t, executor.Options{}), program(), u)
	if o, _ := jobs.DecodeObservation(r.Observation); !o.Partial || strings.Join(o.Rewritten, " ") != "notes" {
		t.Errorf("the observation is %s", r.Observation)
	}
}
