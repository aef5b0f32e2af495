import concurrent.futures
import functools
import importlib
import os
import pickle
import subprocess
import sys
import threading
import types
from pathlib import Path
from unittest import mock

import numpy as np

import fake_grid
import idlegrid
from fake_grid import STOPPED, TIMEOUT, GridTest
from idlegrid import _chunks
from idlegrid._runner import RECORD

EXITING_SCRIPT = """
import atexit, sys
sys.path.append(sys.argv[1])
@atexit.register  # It runs after the package's handler.
def report():
    print("cancelled" if future.cancelled() else f"result {future.result(0)} {grid.states()}")
import fake_grid, idlegrid, pathlib
grid = fake_grid.FakeGrid(pathlib.Path.cwd())
grid.paused = PAUSED
idlegrid._executor.Server = lambda local, context: fake_grid.FakeServer(grid)
future = idlegrid.Executor().submit(abs, -1)
assert not grid.paused
"""


class Futures(GridTest):
    def test_a_map_is_one_job_that_is_sealed(self):
        with self.executor(memory="2GiB", cores=2, timeout=90, group="lab") as grid:
            self.assertEqual(list(grid.map(pow, range(500), [2] * 500)), [n * n for n in range(500)])
        self.assertEqual(self.grid.jobs[0].calls, [250, 250])
        self.assertEqual(set(self.grid.states()), {"sealed"})
        keys = self.grid.jobs[0].keys
        self.assertEqual([keys[k] for k in ("memory", "cores", "timeout", "group")], ["2GiB", 2, "90s", "lab"])

    def test_submit_and_as_completed(self):
        grid = self.executor()
        futures = [grid.submit(lambda n, *, fn: n + fn, n, fn=100) for n in range(20)]
        self.assertEqual(sorted(f.result() for f in concurrent.futures.as_completed(futures, TIMEOUT)), list(range(100, 120)))
        self.assertEqual(list(grid.map(abs, [])), [])

    def test_calls_that_a_unit_had_no_time_for_run_later(self):
        with mock.patch.object(_chunks, "PROBE_SECONDS", 0):
            self.assertEqual(list(self.executor().map(abs, range(0, -6, -1))), list(range(6)))
        self.assertGreater(len(self.grid.jobs), 1)

    def test_a_remote_exception_has_its_type_and_source_line(self):
        script = self.write("script.py", "class Bad(Exception): pass\ndef check(n):\n    if n == 1:\n        raise Bad('one')\n    return n\n")
        names = self.cell(script.read_text(), str(script))
        grid = self.executor()
        futures = [grid.submit(names["check"], n) for n in range(3)]
        with self.assertRaisesRegex(names["Bad"], "one") as raised:
            futures[1].result(TIMEOUT)
        self.assertIn("line 4, in check\n    raise Bad('one')", str(raised.exception.__cause__))
        self.assertEqual([futures[0].result(TIMEOUT), futures[2].result(TIMEOUT)], [0, 2])

    def test_a_class_that_was_defined_in_a_function_returns(self):
        make = self.cell("def make():\n    class Point: pass\n    return Point\n")["make"]()
        self.assertIs(type(self.executor().submit(make).result(TIMEOUT)), make)

    def test_only_the_call_that_ends_its_process_fails(self):
        for code in (0, 9):
            with self.subTest(code=code):
                grid = self.executor()
                futures = [grid.submit(lambda n: (os.write(2, b"last words"), os._exit(code)) if n == 4 else n, n) for n in range(8)]
                error = futures.pop(4).exception(TIMEOUT)
                self.assertIsInstance(error, idlegrid.CallFailedError)
                self.assertIn("  | last words", str(error))
                self.assertEqual([f.result(TIMEOUT) for f in futures], [0, 1, 2, 3, 5, 6, 7])

    def test_a_stopped_call_is_not_repeated(self):
        with self.executor() as grid:
            results = grid.map(lambda code: code and os._exit(code), [0, 0, 0, STOPPED])
        self.assertEqual([next(results) for _ in range(3)], [0, 0, 0])
        self.assertRaisesRegex(idlegrid.CallFailedError, "item 3 failed: stopped", next, results)
        self.assertEqual([job.calls for job in self.grid.jobs], [[2, 2], [1]])  # Only the result of its batch's first call was lost.

    def test_sys_exit_in_a_call_does_not_end_the_caller(self):
        self.assertIsInstance(self.executor().submit(lambda: __import__("sys").exit(3)).exception(TIMEOUT), idlegrid.RemoteError)

    def test_cancelling_all_calls_cancels_the_job(self):
        self.grid.paused = True
        future = self.executor().submit(abs, 1)
        self.grid.wait_for(lambda: self.grid.jobs)
        self.assertRaises(TimeoutError, future.result, 0)
        self.assertTrue(future.cancel())
        self.assertEqual(concurrent.futures.wait([future], 0).done, {future})
        self.grid.wait_for(lambda: self.grid.states() == ["cancelled"])

    def test_a_timeout_of_map_cancels_it(self):
        self.grid.paused = True
        results = self.executor().map(abs, range(9), timeout=0)
        self.grid.wait_for(lambda: self.grid.jobs)
        self.assertRaises(TimeoutError, next, results)
        self.grid.wait_for(lambda: self.grid.states() == ["cancelled"])

    def test_ctrl_c_leaves_only_named_jobs(self):
        self.grid.paused = True
        with self.assertRaises(KeyboardInterrupt), self.executor() as grid:
            grid.map(abs, range(3), name="kept")
            grid.submit(abs, 1)
            self.grid.wait_for(lambda: len(self.grid.jobs) == 2)
            raise KeyboardInterrupt
        self.assertEqual(self.grid.states(), ["running", "cancelled"])

    def test_shutdown_waits_and_refuses_further_calls(self):
        grid = self.executor()
        future = grid.submit(abs, -1)
        grid.shutdown()
        self.assertEqual(future.result(0), 1)
        self.assertRaisesRegex(RuntimeError, "after shutdown", grid.submit, abs, 1)

    def test_only_the_backlogs_of_finished_functions_are_deleted(self):
        grid = self.executor()
        with mock.patch.object(idlegrid._scheduler, "MAX_BACKLOGS", 1):
            grid.submit(abs, 1).result(TIMEOUT)
            self.grid.wait_for(lambda: self.grid.states() == ["sealed"])
            self.grid.paused = True
            futures = [grid.submit(hex, 1), grid.submit(bin, 1)]
            self.grid.wait_for(lambda: sum(sum(job.calls) for job in self.grid.jobs) == 3)
        self.assertEqual(sorted(key[-1] for key in grid._scheduler._backlogs), ["bin", "hex"])
        self.grid.resume()
        self.assertEqual([future.result(TIMEOUT) for future in futures], ["0x1", "0b1"])

    def test_a_callback_may_submit(self):
        grid, chained = self.executor(), concurrent.futures.Future()
        grid.submit(abs, -2).add_done_callback(lambda done: chained.set_result(grid.submit(pow, done.result(), 3)))
        self.assertEqual(chained.result(TIMEOUT).result(TIMEOUT), 8)

    def test_error_output_is_shown_without_control_characters(self):
        self.executor().submit(os.write, 2, b"hello \x1b[2J").result(TIMEOUT)
        self.assertIn("hello \ufffd[2J\n", self.stderr.getvalue())


class Timing(GridTest):
    def test_a_runaway_is_named_even_without_progress(self):
        self.grid.notice = {"kind": "runaway", "template": "{units} has run for 2h", "named_units": [1]}
        for items, name in (2, "the call of abs for item 1"), (4, "a batch of 2 calls of abs (items 1, 3)"):
            list(self.executor(progress=False).map(abs, range(items), timeout=TIMEOUT))
            self.assertIn(f"warning: {name} has run for 2h\nhint: ", self.stderr.getvalue())
            self.assertIn(f"gridctl cancel {self.grid.jobs[-1].keys['name']} --unit 1\n", self.stderr.getvalue())

    def test_a_pool_names_a_long_call(self):
        self.grid.notice = {"kind": "long", "template": "{units} has run for 2h", "named_units": [0]}
        with idlegrid.Pool() as pool:
            pool.map(abs, [1])
        self.assertIn("idlegrid: the call of abs for item 0 has run for 2h", self.stderr.getvalue())

    def test_the_jobs_of_one_function_share_a_notice_of_restarts(self):
        grid = self.executor()
        for count in 3, 4:
            self.grid.notice = {"kind": "restarts", "template": f"{count} restarts"}
            grid.submit(abs, 1).result(TIMEOUT)
        self.assertEqual(self.stderr.getvalue().count("restarts\nhint: calls have no checkpoints"), 1)


class Faults(GridTest):
    def test_a_submission_is_repeated_while_the_coordinator_is_off(self):
        self.grid.refusals.append("unavailable")
        self.assertEqual(self.executor().submit(abs, -1).result(TIMEOUT), 1)
        self.assertIn("waiting: refused", self.stderr.getvalue())

    def test_calls_that_all_crash_take_few_jobs(self):
        with self.executor() as grid:
            results = grid.map(os._exit, [1] * 24)
        self.assertRaisesRegex(idlegrid.CallFailedError, "the call of _exit for item 0 failed: exit code 1", next, results)
        self.assertLess(len(self.grid.jobs), 10)

    def test_a_dataclass_field_whose_default_has_braces(self):
        reply = self.cell("import dataclasses\n@dataclasses.dataclass\nclass Reply:\n    body: str = '{}'")["Reply"]
        self.assertEqual(self.executor().submit(reply, '{"a": 1}').result(TIMEOUT), reply('{"a": 1}'))

    def test_a_frozen_exception(self):
        names = self.cell("import dataclasses\n@dataclasses.dataclass(frozen=True)\nclass Bad(Exception):\n    n: int\n"
                          "def fail(): raise Bad(3)")
        self.assertEqual(self.executor().submit(names["fail"]).exception(TIMEOUT).n, 3)

    def test_a_crash_of_the_scheduler_reaches_every_caller(self):
        self.grid.paused = True
        grid = self.executor()
        future = grid.submit(abs, 1)
        grid._scheduler._actions.put(lambda: 1 / 0)
        self.assertIsInstance(future.exception(TIMEOUT), ZeroDivisionError)
        self.assertRaises(RuntimeError, grid.submit, abs, 1)

    def test_the_end_of_a_script_waits_unless_it_has_failed(self):
        for paused, printed in [(False, "result 1 ['sealed']"), (True, "cancelled")]:
            script = self.write("script.py", EXITING_SCRIPT.replace("PAUSED", str(paused)))
            ran = subprocess.run([sys.executable, script, Path(fake_grid.__file__).parent], capture_output=True, text=True, timeout=TIMEOUT)
            self.assertIn(printed, ran.stdout, ran.stderr)

    def test_a_denied_job_fails_its_calls_only(self):
        self.grid.refusals.append("denied")
        grid = self.executor()
        self.assertEqual(grid.submit(abs, -1).exception(TIMEOUT).kind, "denied")
        self.assertEqual(grid.submit(abs, -1).result(TIMEOUT), 1)

    def test_an_expired_job_runs_again_and_a_cancelled_one_does_not(self):
        grid = self.executor()
        self.grid.endings.append("expired")
        self.assertEqual(grid.submit(abs, -1).result(TIMEOUT), 1)
        self.assertIn("warning: a job expired", self.stderr.getvalue())
        self.grid.endings.append("cancelled")
        self.assertEqual(grid.submit(abs, -1).exception(TIMEOUT).kind, "cancelled")

    def test_malformed_results_fail_the_call(self):
        grid = self.executor()
        for data in (b"", b"short", RECORD.pack(1, 1 << 60), RECORD.pack(float("nan"), 1) + b"R", RECORD.pack(1, 3) + b"R??"):
            with self.subTest(data=data):
                self.grid.tamper = lambda folder: (folder / "out/results.bin").write_bytes(data)
                self.assertEqual(grid.submit(abs, 1).exception(TIMEOUT).kind, "corrupt")

    def test_a_result_runs_code_here_only_with_trust(self):
        class Payload(dict):
            def __reduce__(self):
                return os.mkdir, (marker,)

        marker = str(self.project / "marker")
        self.assertIsInstance(self.executor().submit(Payload).exception(TIMEOUT), idlegrid.UntrustedResultError)
        self.assertFalse(os.path.exists(marker))
        self.executor(trust_results=True).submit(Payload).result(TIMEOUT)
        self.assertTrue(os.path.exists(marker))


class Arguments(GridTest):
    def test_unpicklable_values_are_named_before_anything_is_submitted(self):
        lock, grid = threading.Lock(), self.executor()
        for start, message in [
            (lambda: grid.submit(lambda: lock), r"the variable lock \(lock\) of the function"),
            (lambda: grid.submit(print, 1, file=lock), r"argument file \(lock\)"),
            (lambda: grid.map(print, [1, 2], [0, [lock]]), r"argument 2 \(list\)"),
            (lambda: grid.submit(print, grid), "cannot submit further calls"),
        ]:
            self.assertRaisesRegex(pickle.PicklingError, message, start)
        grid.shutdown()
        self.assertEqual(self.grid.jobs, [])

    def test_large_arguments_are_stored_once_and_copied_for_each_call(self):
        def spoil(pair, records):
            total = float(pair[0].sum()) + len(records)
            pair[0][:] = 0
            records.clear()
            return total

        array, records = np.ones(200_000), [{"n": n} for n in range(20_000)]
        with self.executor() as grid:
            futures = [grid.submit(spoil, (array, n), records) for n in range(10)]
        self.assertEqual({future.result() for future in futures}, {220_000})
        for job in self.grid.jobs:
            self.assertLess(sum(path.stat().st_size for path in job.folder.rglob("*")), 1.6 * array.nbytes)

    def test_identity_is_as_in_one_pickle(self):
        grid, nodes, zeros = self.executor(), [[n] for n in range(20_000)], np.zeros(10_000)
        for same, args in [
            (True, (lambda graph, node: graph[5] is node, nodes, nodes[5])),
            (True, (lambda graph, some: graph[5] is some[5], nodes, nodes[:6])),
            (True, (lambda graph, most: graph[5] is most[5], nodes, nodes[:-1])),
            (True, (lambda a, b: a is b[0], zeros, [zeros])),
            (False, (lambda a, b: a is b, zeros, zeros.copy())),
            (False, (lambda pair: pair[0] is pair[1], [zeros, zeros.copy()])),
        ]:
            self.assertEqual(grid.submit(*args).result(TIMEOUT), same)

    def test_a_recurring_argument_is_stored_once(self):
        words = [f"word{n}" for n in range(1000)]
        self.assertEqual(list(self.executor().map(list.__getitem__, [words] * 200, range(200))), words[:200])
        self.assertLess(sum(path.stat().st_size for path in self.grid.jobs[0].folder.glob("units/*/*")), 50_000)

    def test_a_cached_function_of_the_script(self):
        fib = self.cell("import functools\n@functools.cache\ndef fib(n):\n    return n if n < 2 else fib(n - 1) + fib(n - 2)\n")["fib"]
        self.assertEqual(self.executor().submit(fib, 80).result(TIMEOUT), 23416728348467685)

    def test_classes_of_one_name_are_not_confused(self):
        names = self.cell("from collections import namedtuple\nA, B = namedtuple('Row', 'lo hi'), namedtuple('Row', 'hi lo')\n"
                          "def make(): return A(1, 2), B(2, 1)")
        self.assertIsInstance(self.executor().submit(names["make"]).exception(TIMEOUT), idlegrid.UntrustedResultError)

    def test_a_later_import_adds_an_optional_package(self):
        import pandas  # Many units import this module, and would each pay for pandas.

        grid = self.executor()
        grid.submit(pandas.isna, 1)
        with mock.patch.dict(vars(sys.modules["__main__"]), templates=importlib.import_module("jinja2")):
            grid.submit(pandas.isna, 1)
        self.assertEqual(["jinja2" in str(pins) for pins in self.grid.requirements], [False, False, True])

    def test_hidden_files_need_inputs(self):
        secret = self.write(".env", "S").relative_to(self.project)
        self.assertIsInstance(self.executor(accept_risks="missing:.env").submit(lambda: secret.read_text()).exception(TIMEOUT), FileNotFoundError)
        self.assertEqual(self.executor(inputs=".env").submit(lambda: open(".env").read()).result(TIMEOUT), "S")

    def test_a_file_in_a_variable_is_announced(self):
        table = self.write("table.csv", "T")
        self.assertEqual(self.executor().submit(lambda: table.read_text()).result(TIMEOUT), "T")
        self.assertRegex(self.stderr.getvalue(), "sending .*table.csv")

    def test_strings_are_never_rewritten(self):
        name = str(self.write("a.txt", "A"))
        grid = self.executor(accept_risks="missing:*")
        self.assertEqual(grid.submit(lambda *names: (names, os.path.exists("a.txt")), name).result(TIMEOUT), ((name,), os.name != "nt"))

    def test_a_bound_object_or_a_hidden_link_sends_no_file(self):
        Path(".env").symlink_to(self.write("key.json", "K"))
        names = self.cell("import os\nclass Tool:\n    def sees(self, _): return os.listdir()\ntool = Tool()\ntool.key = 'key.json'")
        self.assertEqual(self.executor(accept_risks="missing:.env").submit(names["tool"].sees, ".env").result(TIMEOUT), [])

    def test_classes_do_not_keep_a_large_argument_from_being_shared(self):
        names = self.cell("import dataclasses\n@dataclasses.dataclass\nclass Data:\n    values: list\n"
                          "@dataclasses.dataclass\nclass Index:\n    n: int\ndef pick(index, data): return data.values[index.n]")
        data = names["Data"]([n / 2 for n in range(50_000)])
        self.assertEqual(list(self.executor().map(names["pick"], map(names["Index"], range(4)), [data] * 4)), [0, 0.5, 1, 1.5])
        self.assertLess(sum(path.stat().st_size for path in self.grid.jobs[0].folder.glob("units/*/*")), 100_000)

    def test_a_replaced_file_with_the_same_size_and_time_is_read_again(self):
        grid, futures = self.executor(), []
        for text in "12":
            os.utime(self.write("a.txt", text), (0, 0))
            futures.append(grid.submit(Path.read_text, Path("a.txt")))
        self.assertEqual([future.result(TIMEOUT) for future in futures], ["1", "2"])

    def test_submit_sends_the_value_at_the_time_of_the_call(self):
        array, grid, futures = np.zeros(100_000), self.executor(), []
        for n in range(3):
            array[0] = n
            futures.append(grid.submit(np.sum, array))
        self.assertEqual([future.result(TIMEOUT) for future in futures], [0, 1, 2])

    def test_files_travel_with_the_calls_that_name_them(self):
        path = self.write("data/a b$[1].csv", "A")
        self.write("data/other.csv", "B")
        names = ["data/a b$[1].csv", "./data/a b$[1].csv", path, Path("data/other.csv")]
        results = self.executor().map(lambda name: (type(name).__name__, open(name).read()), names)
        self.assertEqual(list(results), [("str", "A")] * 2 + [(type(path).__name__, "A"), (type(path).__name__, "B")])
        self.assertNotIn("calls wrote", self.stderr.getvalue())

    def test_file_names_are_found_in_data_but_not_in_code(self):
        def read(name):
            return open(name).read()

        grid, name = self.executor(), self.write("a.txt", "A").name
        futures = [grid.submit(read, np.str_(name)), grid.submit(functools.partial(read, name)), grid.submit(lambda d: read(*d), {name: 1}),
                   grid.submit(lambda rows: read(rows[0][1].file), [(1, types.SimpleNamespace(file=name))])]
        self.assertEqual([future.result(TIMEOUT) for future in futures], ["A"] * 4)
        self.assertIsInstance(grid.submit(lambda call: call(), lambda: read("a.txt")).exception(TIMEOUT), FileNotFoundError)

    def test_exclude_takes_a_module_name_too(self):
        self.executor(exclude="sklearn").submit(self.cell("def f(): import sklearn")["f"])
        self.assertNotIn("scikit-learn", str(self.grid.requirements))

    @fake_grid.needs_links
    def test_files_elsewhere_need_allow(self):
        outside = self.root / "secret.txt"
        outside.write_text("S")
        Path("link.txt").symlink_to(outside)
        for name in (Path("../secret.txt"), "link.txt"):
            with self.subTest(name=name):
                self.assertRaisesRegex(idlegrid.RiskError, "allow=", self.executor().submit, len, name)
                error = self.executor(accept_risks=f"missing:{name}").submit(lambda n: open(n).read(), name).exception(TIMEOUT)
                self.assertIsInstance(error, FileNotFoundError)
                self.assertIn("allow=", str(error.__cause__))
                self.assertEqual(self.executor(allow=self.root).submit(lambda n: open(n).read(), name).result(TIMEOUT), "S")
        self.assertRaisesRegex(idlegrid.GridError, "allow=", self.executor, inputs="link.txt")

    def test_inputs(self):
        for name in ("tables/x/a.txt", "tables/.hidden.txt", "b.txt", "c.txt"):
            self.write(name, "")
        listing = self.executor(inputs=["tables", "b.*"]).submit(lambda: sorted(p.as_posix() for p in Path().rglob("*.txt")))
        self.assertEqual(listing.result(TIMEOUT), ["b.txt", "tables/x/a.txt"])
        self.assertRaisesRegex(idlegrid.GridError, "'none' matches no file", self.executor, inputs="none")

    def test_a_call_never_sees_a_later_version_of_a_file(self):
        grid, scheduler_may_continue, futures = self.executor(), threading.Event(), []
        grid._scheduler._actions.put(scheduler_may_continue.wait)
        for text in ("1", "2", "3" * (2 << 20), "4"):
            futures.append(grid.submit(Path.read_text, self.write("a.txt", text)))
        scheduler_may_continue.set()
        self.assertIn("a.txt was changed", str(futures.pop(2).exception(TIMEOUT)))
        self.assertEqual([future.result(TIMEOUT) for future in futures], ["1", "2", "4"])

    def test_local_modules_travel_and_their_classes_return(self):
        self.write("tools/__init__.py", "import idlegrid\nfrom .model import fit\n")
        self.write("tools/model.py", "import dataclasses\n@dataclasses.dataclass\nclass Fit:\n    slope: int\n"
                                     "def fit(n):\n    import late\n    return Fit(n * late.FACTOR)\n")
        self.write("late.py", "FACTOR = 3\n")
        import tools
        self.assertEqual(self.executor().submit(lambda: tools.fit(2)).result(TIMEOUT), tools.model.Fit(6))

    def test_a_missing_package_is_named_before_anything_is_submitted(self):
        self.grid.missing_package = "numpy"
        grid = self.executor()
        self.assertRaisesRegex(idlegrid.GridError, "(?s)no numpy.*wheels=", grid.submit, np.sum, [1])
        self.assertEqual(self.grid.jobs, [])
        self.assertEqual(grid.submit(abs, -1).result(TIMEOUT), 1)
