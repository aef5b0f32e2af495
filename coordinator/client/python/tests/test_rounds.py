"""Loops that wait for each map before they start the next."""

import importlib.util
from pathlib import Path
from unittest import mock

from fake_grid import TIMEOUT, GridTest
from idlegrid import _bytecode, _pacing


class Rounds(GridTest):
    def test_each_job_is_sealed_at_once_and_those_of_measured_calls_expire_after_a_day(self):
        grid = self.executor(timeout=600)
        for n in range(3):
            self.assertEqual(list(grid.map(abs, [-n])), [n])
            self.grid.wait_for(lambda: self.grid.states() == ["sealed"] * (n + 1))
        self.assertEqual([job.keys.get("keep") for job in self.grid.jobs], [None, "1d", "1d"])

    def test_a_loop_waits_at_a_limit_and_warns_even_without_progress(self):
        self.enterContext(mock.patch.object(_pacing, "MAX_RETRY_SECONDS", 0))
        self.grid.refusals.extend(["exhausted"] * 3)
        self.assertEqual(list(self.executor(progress=False).map(abs, [-1, -2], timeout=TIMEOUT)), [1, 2])
        self.assertEqual(self.stderr.getvalue().count("warning: calls wait until the grid has room for their job: refused"), 1)

    def test_each_round_gets_the_current_function_and_files(self):
        grid = self.executor()
        for n in range(2):
            self.write("data.txt", str(n))
            function = self.cell(f"def read(path):\n    return {n}, path.read_text()")["read"]
            self.assertEqual(list(grid.map(function, [Path("data.txt")])), [(n, str(n))])


class Runner(GridTest):
    def runner_file(self):
        return self.executor().submit(eval, "__import__('__main__').__file__").result(TIMEOUT)

    def test_units_run_bytecode_without_this_machines_paths(self):
        self.assertRegex(self.runner_file(), r"_runner\.pyc$")
        self.assertNotIn(bytes(Path(_bytecode.__file__).resolve().parent), _bytecode._archive())

    def test_a_python_with_another_bytecode_format_runs_the_source(self):
        with mock.patch.object(importlib.util, "MAGIC_NUMBER", b"\0\0\r\n"):
            archive = _bytecode._archive.__wrapped__()
        with mock.patch.object(_bytecode, "_archive", lambda: archive):
            self.assertRegex(self.runner_file(), r"_runner\.py$")
