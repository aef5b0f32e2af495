"""Compares calls from Windows on Linux PCs with local ones. It needs a login, the code page 1252 and Central European time."""

import contextlib
import gc
import io
import locale
import os
import sqlite3
import subprocess
import threading
from pathlib import Path
from typing import Any
from unittest import mock

import joblib

import idlegrid
from fake_grid import ProjectTest
from idlegrid._windows import is_terminal

IMPORTS = """
import glob, ntpath, os, sqlite3, sys, time
from os import listdir, path
from os.path import basename, isdir, join
from pathlib import Path
"""


class FromWindows(ProjectTest):
    def setUp(self) -> None:
        super().setUp()
        self.stderr = self.enterContext(contextlib.redirect_stderr(io.StringIO()))
        self.file = self.write("data/Köln 東.csv", "")
        self.file.write_text("Größe €\n")

    def function(self, expression: str, **variables: object) -> Any:
        script = self.cell(f"{IMPORTS}def f(x): return {expression}")
        script.update(variables)
        return script["f"]

    def test_results_are_those_of_a_local_run(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, RATE="3"))
        self.assertEqual(locale.getpreferredencoding(), "cp1252")
        times = "[time.strftime('%Y-%m-%d %H:%M %z %Z', time.localtime(t)) for t in x]"
        self.assertIn("03:00 +0200", self.function(times)([1711846800])[0])
        self.write("large.txt", "x" * (2 << 20))
        self.addCleanup(gc.collect)  # This closes the connection of the local call.
        database = self.enterContext(contextlib.closing(sqlite3.connect("sales.db", isolation_level=None)))
        database.executescript("create table t(x); pragma journal_mode=wal; insert into t values (1)")
        cases = [
            ("x.name, x.read_text(), FILE.read_text()", self.file),
            ("x / 'new.txt', [*x.iterdir()]", Path("data")),
            ("[(p.name, len(p.read_text())) for p in x]", [Path("large.txt"), Path(str(self.project / "large.txt").swapcase())]),
            ("sqlite3.connect(x).execute('select count(*) from t').fetchall()", Path("Sales.DB")),
            ("isdir(x), listdir(x), len(glob.glob(join(x, '*'))), len(glob.glob(path.join(x, '*')))", Path("data")),
            ("basename(x), ntpath.basename(x)", r"elsewhere\b.txt"),
            ("os.getenv('Rate'), os.getenv('RATE')", None),
            (times, [1711846799, 1711846800, 2_200_000_000, 3_000_000_000]),
        ]
        with idlegrid.Executor(env="rate") as grid:
            platform = grid.submit(self.function("sys.platform"), 0)
            futures = [grid.submit(self.function(expression, FILE=self.file), argument) for expression, argument in cases]
        self.assertEqual(platform.result(), "linux")
        for (expression, argument), future in zip(cases, futures):
            with self.subTest(expression):
                self.assertEqual(future.result(), self.function(expression, FILE=self.file)(argument))
        self.assertNotIn("warning", self.stderr.getvalue())

    def test_differences_are_risks_or_notes(self) -> None:
        self.addCleanup(locale.setlocale, locale.LC_NUMERIC, "C")
        locale.setlocale(locale.LC_NUMERIC, "German")
        self.write("Other/a.txt", "")
        patterns = r"glob.glob(r'data\*.csv'), glob.glob('data/*.CSV'), glob.glob(join('OTHER', '*'))"
        with idlegrid.Executor(inputs=[r"data\*.csv", "Other"]) as grid:
            errors = [grid.submit(self.function(expression), None).exception() for expression in (patterns, "x")]
            self.assertRaisesRegex(idlegrid.RiskError, "a string that is not a path", grid.submit, len, str(self.file))
        with idlegrid.Executor(inputs=[r"data\*.csv", "Other"], accept_risks=["missing:*", "value:locale"]) as grid:
            futures = [grid.submit(self.function(expression), argument) for expression, argument in [
                (patterns, None),
                ("Path(x).read_text()", r"data\Köln 東.csv"),
                ("os.path.exists(x)", str(self.file)),
                ("Path(x).write_text('')", "why?.txt"),
            ]]
        self.assertEqual([future.result() for future in futures], [([], [], []), "Größe €\n", False, 0])
        for text in (r"data\*.csv (mentioned in", "data/*.CSV (mentioned in", r"the Windows path data\Köln 東.csv",
                     "can store only as why_.txt", "a PC cannot use your locale"):
            with self.subTest(text):
                self.assertIn(text, f"{errors[0]}{errors[1]}{self.stderr.getvalue()}")

    def test_hidden_files_and_those_in_the_environment_stay_here(self) -> None:
        for name in ("data/AppData/login.txt", "salaries.txt"):
            self.write(name, "")
        subprocess.run(["attrib", "+h", r"data\AppData", "/d"], check=True)
        self.enterContext(mock.patch.dict(os.environ, TABLE="salaries.txt"))
        with idlegrid.Executor(inputs=["data", "data/**/*.*"], accept_risks="missing:data/AppData") as grid:
            names = grid.submit(self.function("[p.name for p in Path().rglob('*.*')]"), [Path("data"), os.environ]).result()
        self.assertEqual(names, [self.file.name])
        with idlegrid.Executor() as grid:
            self.assertRaisesRegex(idlegrid.RiskError, r"data/AppData \(hidden\)", grid.submit, str, Path("data"))

    def test_joblib_returns_files_and_trusted_paths(self) -> None:
        save, paths = self.function("x.write_text('€') and x"), [Path("data", f"{n}.txt") for n in range(3)]
        with joblib.parallel_config(backend="idlegrid", trust_results=True):
            # gridctl outlasts the block, and opens the returned files to flush them. Windows cannot remove their folder meanwhile.
            backend = joblib.parallel.get_active_backend()[0]
            self.addCleanup(lambda: backend._executor.shutdown())
            self.assertEqual(joblib.Parallel()(map(joblib.delayed(save), paths)), paths)
        self.assertEqual([path.read_text() for path in paths], ["€"] * 3)

    def test_a_named_map_resumes_while_its_file_is_open(self) -> None:
        draw = self.function("os.urandom(8)")
        with idlegrid.Executor() as grid:
            first = list(grid.map(draw, [self.file], name="march"))
            self.assertEqual(list(grid.map(draw, [self.file], name="march")), first)
            threading.Timer(1, open(".idlegrid/march/map.json").close).start()
            self.assertEqual(list(grid.map(str, [self.file], name="march", ignore_changes=True)), first)

    def test_the_null_device_is_not_a_terminal(self) -> None:
        with open(os.devnull) as null:
            self.assertEqual((null.isatty(), is_terminal(null)), (True, False))
