"""Calls run in the real sandbox."""

import contextlib
import importlib.util
import io
import linecache
import os
import shutil
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import idlegrid
from fake_grid import ProjectTest


@unittest.skipUnless(sys.platform == "linux" and shutil.which("gridctl"), "the sandbox needs gridctl and Linux")
class Sandboxed(ProjectTest):
    @classmethod
    def setUpClass(cls):
        cache = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.enterClassContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=cache))
        probe = Path(cache, "job.yaml")
        probe.write_text("name: probe\ncommand: 'true'\nunits: 1\n")
        if subprocess.run(["gridctl", "run", probe, "--unit", "0"], cwd=cache, capture_output=True).returncode:
            raise unittest.SkipTest("the sandbox does not work here")
        cls.enterClassContext(idlegrid.Executor(local=True))  # The tests share its gridctl.

    def warnings_of(self, source, *values, files=(), **options):
        """Call the source's f with each value in turn, in a job of its own. Return the messages and errors, and set self.risks."""
        for name in files:
            self.write(name, "1")
        importlib.invalidate_caches()
        linecache.clearcache()  # A test may have run another script of this name.
        source = "import os\nfrom pathlib import Path\n" + source
        f = self.cell(source, str(self.write("script.py", source)))["f"]
        self.risks = []
        with contextlib.redirect_stderr(io.StringIO()) as stderr, idlegrid.Executor(local=True, progress=False, **options) as grid:
            for value in values:
                try:
                    grid.submit(f, value).result()
                except idlegrid.RiskError as error:
                    self.risks += error.risks
                    print(error, file=stderr)
        return stderr.getvalue().partition("idlegrid: earlier in this run")[0]

    def test_files_that_stay_at_home_with_the_folder_are_risks(self):
        for expression, name in ("os.path.exists('.env')", ".env"), ("len(list(Path().glob('run*.log')))", "run*.log"):
            source = f"def f(_): return {expression}"
            shown = self.warnings_of(source, 1, files=[".env", "run1.log"], send_folder=True)
            self.assertEqual(self.risks, [f"missing:{name}"], shown)
            self.assertIn(f'use inputs=["{name}"]', shown)
            self.assertEqual(self.warnings_of(source, 1, send_folder=True, inputs=[name]), "")

    def test_another_program_looks_for_a_file(self):
        shown = self.warnings_of("def f(name): return os.system(f'cat {name}.ini')", "a", files=["a.ini"])
        self.assertEqual(self.risks, ["missing:a.ini"], shown)

    def test_a_failed_write_does_not_offer_to_send_its_folder(self):
        shown = self.warnings_of("def f(name): return os.system(f'date >.{name}/a.txt')", "cache", files=[".cache/old.txt"])
        self.assertIn("create the folder in the function", shown)
        self.assertNotIn("inputs=[", shown)

    def test_the_output_of_an_earlier_run_is_not_missing(self):
        source = "def f(_):\n    os.makedirs('res', exist_ok=True)\n    for name in ('out.txt', 'res/a.txt'): Path(name).write_text('1')"
        self.assertEqual(self.warnings_of(source, 1, 2, files=["out.txt", "res/a.txt", "res/b.txt"]), "")

    def test_imports_and_the_runner_lack_nothing(self):
        for name in ("helper", "unused", "tools/__init__", "tools/a", "tools/b", "space/one/a", "space/two/a"):
            self.write(name + ".py", "")
        source = "import helper, tools.a\ndef f(path):\n    import space.one.a, decimal\n    return helper.__name__, tools.a.__name__, path.read_text()"
        files = ["data/a.csv", "data/b.csv", "tools/x.csv", "tools/y.csv", "packages/a", "shared/a", "changes/a", "results.bin"]
        self.assertEqual(self.warnings_of(source, Path("data/a.csv"), files=files), "")

    def test_a_later_call_appends_to_the_file_of_an_earlier_one(self):
        shown = self.warnings_of("def f(n):\n    with open('b.txt', 'a') as log: log.write(str(n))", 1, 2)
        self.assertEqual((self.risks, Path("b.txt").read_text()), (["kept:*.txt"], "1"), shown)

    def test_files_in_the_home_folder_are_lost(self):
        shown = self.warnings_of("def f(name): (Path.home() / name).write_text('x')", "a", "b")
        self.assertIn('files outside the working directory are not returned: "~/a"\n', shown)
        self.assertEqual(self.risks, ["lost:files"] * 2)

    def test_a_missing_program_is_a_risk(self):
        shown = self.warnings_of("def f(n): os.system(f'no-such-tool > {n}.txt')", 1, 2)
        self.assertEqual((self.risks, os.path.exists("1.txt")), (["program:no-such-tool"] * 2, False))
        self.assertIn("packages=", shown)

    def test_background_processes_of_a_call_may_finish(self):
        source = "def f(_): os.system('(echo 1; sleep 1.5; echo 2; echo 3 > late.txt) > early.txt && echo printed &')"
        self.assertEqual(self.warnings_of(source, 1), "printed\n")
        self.assertEqual([Path(name).read_text() for name in ("early.txt", "late.txt")], ["1\n2\n", "3\n"])

    def test_a_killed_background_process_is_named(self):
        shown = self.warnings_of("def f(_): os.system('echo 1 > kept.txt; sleep 600 &')", 1)
        self.assertRegex(shown, 'calls left background processes that were killed.*"sleep"\n')
        self.assertEqual((self.risks, next(Path(".idlegrid").rglob("kept.txt")).read_text()), (["lost:processes"], "1\n"))

    def test_open_pools_and_helpers_are_no_background_processes(self):
        for statement in [
            "subprocess.Popen('cat', stdin=subprocess.PIPE)",
            "multiprocessing.get_context('spawn').Pool(1); kept.apply(abs, [1])",
            "multiprocessing.Manager(); kept.dict()",
            "concurrent.futures.ProcessPoolExecutor(1); kept.submit(abs, 1).result()",
            *["joblib.Parallel(2)(joblib.delayed(abs)(n) for n in range(2))"] * bool(importlib.util.find_spec("joblib")),
        ]:
            with self.subTest(statement):
                modules = "concurrent.futures, multiprocessing, subprocess" + ", joblib" * ("joblib" in statement)
                source = f"def f(_):\n    import {modules}\n    kept = {statement}\n    os.kept = kept"
                self.assertEqual(self.warnings_of(source, 1, cores=2), "")

    def test_an_earlier_result_that_calls_look_for_is_not_lost(self):
        source = "def f(n):\n    path = Path('tally', f'{n}.txt')\n    path.write_text((path.read_text() if path.exists() else '') + 'x')"
        shown = self.warnings_of(source, 1, files=["tally/1.txt", "tally/2.txt"])
        self.assertIn("replace_files=True overwrites it, but if calls read or append to it, also add it to inputs=", shown)
        backups = Path(re.findall("kept for a week in (.*)", self.warnings_of(source, 1, 2, replace_files=True))[0])
        self.assertEqual([path.read_text() for path in backups.rglob("tally/*")], ["1", "1"])

    def test_every_replaced_file_is_saved(self):
        script = ("import idlegrid, pathlib\ndef f(n):\n    pathlib.Path('out', f'{n}.txt').write_text('new')\n"
                  "with idlegrid.Executor(local=True, replace_files=True) as grid: list(grid.map(f, range(8)))")
        for n in range(8):
            self.write(f"out/{n}.txt", "old")
        ran = subprocess.run([sys.executable, self.write("script.py", script)], capture_output=True, text=True)
        self.assertEqual(ran.returncode, 0, ran.stderr)
        (backups,) = set(re.findall("kept for a week in (.*)", ran.stderr))
        self.assertEqual([path.read_text() for path in Path(backups).glob("out/*")], ["old"] * 8)

    def test_calls_plant_no_code_even_if_they_are_trusted(self):
        source = ("def f(_):\n    for name in 'venv/bin/python sims/.venv/bin/python sims/.Rprofile sims/a.csv'.split():\n"
                  "        Path(name).parent.mkdir(parents=True, exist_ok=True)\n        Path(name).write_text('x')")
        self.assertIn("belongs to an environment", self.warnings_of(source, 1, trust_results=True))
        self.assertEqual((os.listdir("sims"), Path("venv").exists()), (["a.csv"], False))

    def test_workers_that_a_call_does_not_await_may_finish(self):
        self.write("slow.py", "import pathlib, time\ndef write(name): time.sleep(1); pathlib.Path(name).write_text('done')")
        source = ("import concurrent.futures, multiprocessing, slow\ndef f(_):\n"
                  "    multiprocessing.get_context('fork').Process(target=slow.write, args=['a.out']).start()\n"
                  "    pool = concurrent.futures.ProcessPoolExecutor(1)\n    pool.submit(slow.write, 'b.out')\n    pool.shutdown(wait=False)")
        self.assertEqual(self.warnings_of(source, 1), "")
        self.assertEqual([Path(name).read_text() for name in ("a.out", "b.out")], ["done", "done"])

    def test_an_open_executor_may_finish(self):
        for kind in ("Thread", "Process"):
            source = (f"import concurrent.futures\ndef f(_):\n    os.kept = concurrent.futures.{kind}PoolExecutor(1)\n"
                      f"    os.kept.submit(os.system, 'sleep 1; echo late; echo done > {kind}.out')")
            self.assertEqual((self.warnings_of(source, 1), Path(kind + ".out").read_text()), ("late\n", "done\n"))

    def test_a_process_executor_may_outlast_the_wait_for_threads(self):
        source = ("import concurrent.futures, sys\ndef f(_):\n    sys.modules['idlegrid_runner._runner_background'].SHUTDOWN_SECONDS = 1.5\n"
                  "    os.kept = concurrent.futures.ProcessPoolExecutor(1)\n    os.kept.submit(os.system, 'sleep 3; echo done > a.out')")
        self.assertEqual((self.warnings_of(source, 1), Path("a.out").read_text()), ("", "done\n"))
