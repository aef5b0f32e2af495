"""Evidence of a wrong result raises RiskError, and loses nothing. Correct scripts run without one."""

import contextlib
import importlib
import os
import shutil
import threading
import unittest
from pathlib import Path
from unittest import mock

import joblib

import idlegrid
from fake_grid import TIMEOUT, GridTest
from idlegrid._server import Server

SAVE = "def f(n):\n    with open(f'out/{n}.txt', 'w') as file: file.write(str(10 * n))\n    return n"


@unittest.skipUnless(shutil.which("gridctl"), "the rules for risks are gridctl's")
class RiskTest(GridTest):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(self.root / "cache")))
        self.grid.files_server = self.enterContext(contextlib.closing(Server(local=True, context=None)))

    def function(self, source):
        importlib.invalidate_caches()
        return self.cell(source, str(self.write(f"script{len(source)}.py", source)))["f"]

    def second_run(self):
        """Return a function whose files exist with other contents."""
        self.write("out/1.txt", "1"), self.write("out/2.txt", "2")
        return self.function(SAVE)

    def outputs(self):
        return [path.read_text() for path in sorted(Path("out").iterdir())]


class Raising(RiskTest):
    def test_the_error_of_a_pools_map_has_all_results(self):
        f = self.second_run()
        with idlegrid.Pool() as pool, self.assert_risks("kept:*.txt", "out/1.txt", "replace_files=True", 'accept_risks to ["kept:*.txt"]') as raised:
            pool.map(f, [1, 2])
        self.assertEqual((raised.exception.result(), self.outputs(), len(self.grid.jobs)), ([1, 2], ["1", "2"], 1))
        self.assertCountEqual([path.read_text() for path in Path(".idlegrid").rglob("*.txt")], ["10", "20"])
        with idlegrid.Pool(replace_files=True) as pool:
            self.assertEqual((pool.map(f, [1, 2]), self.outputs()), ([1, 2], ["10", "20"]))

    def test_a_risk_that_the_script_has_not_seen_is_raised_once_at_the_end(self):
        f = self.second_run()
        with self.assert_risks("kept:*.txt"), self.executor() as grid:
            grid.submit(f, 1)
        grid.shutdown()
        with self.assert_risks("kept:*.txt"), idlegrid.Pool() as pool:
            pool.apply_async(f, [1]).wait()
        pool = idlegrid.Pool()
        pool.map_async(f, [1, 2]), pool.close()
        with self.assert_risks("kept:*.txt"):
            pool.join()

    def test_another_error_does_not_count_as_having_seen_a_risk(self):
        f = self.second_run()
        with self.assert_risks("kept:*.txt"), idlegrid.Pool() as pool:
            self.assertRaises(FileNotFoundError, pool.map, f, ["absent/0", 1])

    def test_the_end_does_not_replace_another_error(self):
        with self.assertRaises(ZeroDivisionError), self.executor() as grid:
            grid.submit(self.second_run(), 1), 1 / 0
        with self.assert_risks("kept:*.txt"):
            grid.shutdown()

    def test_joblib_raises_it(self):
        with self.assert_risks("kept:*.txt"), joblib.parallel_config(backend="idlegrid"):
            self.addCleanup(lambda backend=joblib.parallel.get_active_backend()[0]: backend._executor.shutdown())
            joblib.Parallel()([joblib.delayed(self.second_run())(1)])

    def test_a_risk_before_the_upload_stops_only_its_function_until_that_is_repaired(self):
        self.enterContext(mock.patch.dict(os.environ, RATE="3"))
        with self.executor() as grid:
            with self.assert_risks("unset:RATE", "the calls were not sent") as raised:
                list(grid.map(self.function("import os\ndef f(n): return n * int(os.getenv('RATE', 1))"), range(50)))
            self.assertRaisesRegex(idlegrid.GridError, "no result", raised.exception.result)
            self.assertEqual(self.grid.jobs, [])
            self.assertEqual(grid.submit(self.function("def f(n, rate): return n * rate"), 2, 3).result(), 6)

    def test_a_glob_of_which_each_call_gets_a_part(self):
        files = [self.write(f"data/{n}.csv", "").relative_to(self.project) for n in range(2)]
        f = self.function("import glob\ndef f(_): return len(glob.glob('data/*.csv'))")
        with self.assert_risks("missing:data/*.csv", 'inputs=["data/*.csv"]'):
            list(self.executor().map(f, files))
        self.assertEqual(list(self.executor(inputs="data/*.csv").map(f, files)), [2, 2])

    def test_every_unit_that_lacks_a_mentioned_file_raises(self):
        self.write("a.ini", "1")
        f = self.function("import os\ndef f(_): return os.path.exists('a.ini')")
        with self.assert_risks("missing:a.ini"):
            next(self.executor().map(f, "ab"))
        self.assertEqual(self.grid.jobs[0].calls, [1, 1])

    def test_a_result_waits_neither_for_an_accepted_risk_nor_for_a_cancelled_call(self):
        self.write("a.ini", "1")
        gate = self.root / "gate"
        self.addCleanup(gate.touch)
        f = self.function("import os, time\ndef f(gate):\n    while gate and not os.path.exists(bytes.fromhex(gate)): time.sleep(0.05)\n"
                          "    return os.path.exists('a.ini')")
        results = self.executor(accept_risks="missing:a.ini").map(f, ["", bytes(gate).hex()], timeout=TIMEOUT)
        self.assertFalse(next(results))
        grid, scheduler_may_continue = self.executor(), threading.Event()
        grid._scheduler._actions.put(scheduler_may_continue.wait)  # Both calls share a job.
        first, second = grid.submit(f, ""), grid.submit(f, bytes(gate).hex())
        scheduler_may_continue.set()
        self.until(lambda: any(job.waiting for job in list(grid._scheduler._jobs)))
        second.cancel()
        self.assertIsInstance(first.exception(TIMEOUT), idlegrid.RiskError)
        gate.touch()

    def test_units_append_equal_bytes(self):
        f = self.function("def f(n):\n    with open('all.bin', 'ab') as file: return file.write(bytes(4))")
        with self.assert_risks("repeated:all.bin"):
            list(self.executor().map(f, "ab"))

    @unittest.skipUnless(os.name == "posix", "needs cat")
    def test_standard_error_names_a_file_that_exists_here(self):
        self.write("a.ini", "1")
        f = self.function("import os\ndef f(name): return os.system(f'cat {name}.ini | wc -c >{name}.out')")
        with self.assert_risks("missing:a.ini", 'inputs=["a.ini"]', "the files that the calls wrote are in .idlegrid") as raised:
            self.executor().submit(f, "a").result()
        self.assertEqual((raised.exception.result(), os.path.exists("a.out"), len(list(Path(".idlegrid").rglob("a.out")))), (0, False, 1))
        self.assertEqual(self.executor(inputs="a.ini").submit(f, "a").result(), 0)
        self.assertEqual(self.executor().submit(f, "absent").result(), 0)

    def test_a_calls_own_error_stays_and_names_the_missing_file(self):
        self.write("a.ini", "")
        with self.executor() as grid:
            error = grid.submit(self.function("def f(): return open('a.ini').read()")).exception()
        self.assertIsInstance(error, FileNotFoundError)
        self.assertIn("inputs=", str(error.__cause__))

    def test_the_runner_reports_unfinished_work(self):
        f = self.function("import concurrent.futures, os, sys, time\ndef f():\n"
                          "    sys.modules['idlegrid_runner._runner_background'].SHUTDOWN_SECONDS = 0\n"
                          "    os.kept = concurrent.futures.ThreadPoolExecutor(1)\n    os.kept.submit(time.sleep, 600)")
        with self.assert_risks("lost:processes", "hint: make the call wait for it"):
            self.executor().submit(f).result()
        self.assertNotIn("[lost", self.stderr.getvalue())


class NamedMaps(RiskTest):
    def run_map(self, f, **options):
        with self.executor(**options) as grid:
            return list(grid.map(f, [1, 2], name="night"))

    def test_the_next_run_delivers_the_results_with_the_override(self):
        self.write("a.ini", ""), Path("out").mkdir()
        f = self.function(SAVE.replace("return n", "return n + os.path.exists('a.ini')") + "\nimport os")
        for _ in range(2):
            with self.assert_risks("missing:a.ini", "forget('night')"):
                self.run_map(f)
            self.assertEqual((self.grid.states(), self.outputs()), (["running"], []))
        self.assertEqual(self.run_map(f, accept_risks="missing:a.ini"), [1, 2])
        self.assertEqual((self.grid.states(), self.outputs()), (["sealed"], ["10", "20"]))

    def test_the_next_run_delivers_the_files_with_the_repair(self):
        f = self.second_run()
        with self.assert_risks("kept:*.txt"):
            self.run_map(f)
        self.assertEqual((self.run_map(f, replace_files=True), self.outputs(), self.grid.states()), ([1, 2], ["10", "20"], ["sealed"]))

    def test_a_map_that_was_not_sent_can_be_repaired(self):
        self.enterContext(mock.patch.dict(os.environ, RATE="3"))
        f = self.function("import os\ndef f(n): return n * int(os.getenv('RATE', 1))")
        with self.assert_risks("unset:RATE"):
            self.run_map(f)
        self.assertEqual(self.run_map(f, env="RATE"), [3, 6])


class CorrectScripts(RiskTest):
    def test_a_second_run_with_equal_files(self):
        Path("out").mkdir()
        f = self.function(SAVE.replace("return n", "if n == 2: open('last.txt', 'w').close()"))
        for _ in range(2):
            with idlegrid.Pool(progress=False) as pool:
                pool.map(f, [1, 2, 3])
        self.assertEqual((self.outputs(), self.stderr.getvalue()), (["10", "20", "30"], ""))

    def test_stars_are_operators(self):
        self.write("notes.txt", ""), self.write("data/a.csv", "")
        self.write("ops.py", "OPS = {'*': 1, '**': 2}\ndef f(op): return OPS[op] if op in ('*', '**') else 0")
        f = self.function("import ops\nBOTH = ['*', '**']\ndef f(op): return ops.f(op) + len(BOTH)")
        with self.executor(progress=False) as grid:
            self.assertEqual(list(grid.map(f, ["*", "**", ".*"])), [3, 4, 2])
        self.assertEqual(self.stderr.getvalue(), "")

    def test_a_message_about_something_that_the_call_has(self):
        self.write("data/a.csv", "")
        f = self.function("import sys, warnings\ndef f(path):\n    warnings.warn('column not found')\n"
                          "    print(f'key not found in {path}, and data/b.csv does not exist', file=sys.stderr)")
        self.assertIsNone(self.executor().submit(f, "data/a.csv").result())
        self.assertIn("column not found", self.stderr.getvalue())

    def test_an_unused_attribute_may_differ(self):
        self.write("tools.py", "import os\nPROCESS = os.getpid()\ndef f(): return 1")
        self.assertEqual(self.executor().submit(self.function("import tools\ndef f(): return tools.f()")).result(), 1)
