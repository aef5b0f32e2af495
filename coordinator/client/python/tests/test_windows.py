"""Imitates a caller on Windows. on_grid/from_windows.py has the tests that need a real one."""

import _thread
import concurrent.futures
import contextlib
import datetime
import io
import ntpath
import os
import re
import signal
import threading
import time
import unittest
import zoneinfo
from pathlib import Path
from unittest import mock

import idlegrid
from fake_grid import TIMEOUT, GridTest, _judge
from idlegrid import _executor, _timezone, _windows
from idlegrid._encode import encode_result
from idlegrid._failures import CallFuture, Failures
from idlegrid._notice import Notice
from idlegrid._progress import Progress

IMPORTS = "import glob, gzip, io, os, re\nfrom pathlib import Path\n"
# On Windows, a lone backslash names an existing folder, so gridctl stops at it.
LONE_BACKSLASH = ["missing:\\"] if os.name == "nt" else []


class Calls(GridTest):
    def setUp(self) -> None:
        super().setUp()
        for module in (_executor, _windows):
            self.enterContext(mock.patch.object(module, "IS_WINDOWS", True))
        self.write("data/a.csv", "")

    def call(self, source: str, *args: object, **options: object) -> object:
        """Run the function f of a script, and keep only its messages."""
        script = self.write(f"script{len(os.listdir())}.py", IMPORTS + source)
        self.stderr.seek(self.stderr.truncate(0))
        with self.executor(**options) as grid:
            return grid.submit(self.cell(IMPORTS + source, str(script))["f"], *args).result()

    def test_paths_that_work_only_on_windows_are_risks(self) -> None:
        self.grid.files_server = _judge()
        self.write("unsent/b.txt", "")
        for expression, warning in {
            r"glob.glob(r'data\*.csv')": r"data\*.csv (mentioned in f, with a backslash)",
            r"glob.glob(r'.\unsent\[a-c].txt')": r".\unsent\[a-c].txt (mentioned in f, with a backslash)",
            r"glob.glob(rf'{x}\*.csv')": r"*\*.csv (mentioned in f, with a backslash)",
            r"'data\\' + x.name": r"data\ (mentioned in f, with a backslash)",
            "[*x.glob('*.CSV')]": "*.CSV (mentioned in f, in another letter case",
        }.items():
            with self.subTest(expression), self.assertRaisesRegex(idlegrid.RiskError, re.escape(warning)):
                self.call(f"def f(x): return {expression}", Path("data"))
        with self.assert_risks("missing:data/*.csv", r"data\*.csv (mentioned in an argument, with a backslash)"):
            self.call("def f(x): return glob.glob(x)", r"data\*.csv")
        self.call(r"def f(x): return str(x).split('\\')", Path("data"), accept_risks=LONE_BACKSLASH)
        self.assertIn("note: calls lack the backslash as a separator", self.stderr.getvalue())

    def test_other_strings_and_windows_pcs_cause_none(self) -> None:
        self.grid.files_server = _judge()
        self.call(r"def f(x): return r'data\d+', r'\w*', r'.*\.csv', r'\alpha', 'Data', 'data/*.csv', x.name.replace('\\', '/')", Path("data"),
                  accept_risks=LONE_BACKSLASH)
        self.assertNotIn("warning", self.stderr.getvalue())
        for options in ({"platforms": "win-64"}, {"local": True}):
            self.call(r"def f(): return glob.glob(r'data\*.csv')", inputs="data", **options)
            self.assertNotIn("warning", self.stderr.getvalue())

    def test_a_string_is_not_looked_up_on_a_server(self) -> None:
        _judge()  # The judge of risks must start before the mock hides gridctl.
        original = os.path.exists  # From Python 3.14, Path.exists calls it too.
        with mock.patch("os.path.exists", side_effect=lambda path: str(path).startswith(str(self.root)) and original(path)) as exists:
            with self.assert_risks(r"missing:\\localhost\share\a.csv", "(a string with a network path)"):
                self.call("def f(x): pass", [r"\\localhost\share\a.csv", "//127.0.0.1/a.js"])
        self.assertNotRegex(str(exists.mock_calls), "localhost|127.0.0.1")

    def test_members_of_os_path_are_those_of_the_pc(self) -> None:
        source = "import ntpath as path\nfrom ntpath import basename, join\ndef f(x): return join is os.path.join, path is os.path, basename(x)"
        self.assertEqual(self.call(source, r"a\b"), (True, True, "b"))
        self.assertEqual(self.call("import ntpath\ndef f(): return ntpath.join('a', 'b')"), ntpath.join("a", "b"))

    def test_variables_ignore_case(self) -> None:
        self.assertEqual(self.call("def f(): return os.getenv('Rate')", env={"rate": "3"}), "3")

    def test_text_files_have_the_callers_encoding(self) -> None:
        self.enterContext(mock.patch("locale.getpreferredencoding", return_value="cp1252"))
        reads = "open(x).read(), x.read_text(), open(x, encoding='utf-8').read(), gzip.open(io.BytesIO(gzip.compress(x.read_bytes())), 'rt').read()"
        self.assertEqual(self.call(f"def f(x): return {reads}", self.write("a.txt", "é")), ("Ã©", "Ã©", "é", "Ã©"))
        self.assertTrue(self.call("import pickle\ndef f(): return pickle.loads(pickle.dumps(open)) is open is type('C', (), {'o': open})().o"))
        for arguments, warns in (("", True), (", 'utf-8'", False), (", encoding='utf-8'", False)):
            self.call(f"def f(): io.TextIOWrapper(io.BytesIO(){arguments})")
            self.assertEqual("your default encoding cp1252" in self.stderr.getvalue(), warns)


class Caller(unittest.TestCase):
    def test_the_time_zone_survives_an_overflow(self) -> None:
        def localtime(moment: int) -> time.struct_time:
            return time.struct_time((*time.gmtime(moment + 3600), "Mitteleuropäische Zeit", 3600 if moment < 2**31 else 3600 - 2**32))

        self.addCleanup(_timezone._encode.cache_clear)
        with mock.patch.object(time, "localtime", localtime):
            zone = zoneinfo.ZoneInfo.from_file(io.BytesIO(_timezone.current_zone()[0]))
        self.assertEqual(datetime.datetime(2050, 1, 1, tzinfo=zone).strftime("%z %Z"), "+0100 Mitteleuropäische Zeit")

    def test_ctrl_c_interrupts_waits(self) -> None:
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        future, started = CallFuture("f", Failures()), time.monotonic()
        for wait in (future.result, lambda t: concurrent.futures.wait([future], t), lambda t: next(concurrent.futures.as_completed([future], t))):
            with self.assertRaises(KeyboardInterrupt):
                threading.Timer(0.1, _thread.interrupt_main).start()  # Like Ctrl-C on Windows, this does not end a wait.
                wait(TIMEOUT)
        self.assertLess(time.monotonic() - started, TIMEOUT)
        self.assertRaises(TimeoutError, future.result, 0.3)

    def test_a_locked_file_is_retried_for_a_while(self) -> None:
        self.enterContext(mock.patch.multiple(_windows, IS_WINDOWS=True, LOCK_SECONDS=0.3))
        self.assertEqual(_windows.when_unlocked(mock.Mock(side_effect=[PermissionError, 7])), 7)
        self.assertRaises(PermissionError, _windows.when_unlocked, mock.Mock(side_effect=PermissionError))

    def test_a_pickled_path_names_no_system(self) -> None:
        self.assertNotRegex(encode_result([Path("a")], (), trusted=True), b"PosixPath|WindowsPath")

    def test_a_warning_reaches_a_log_in_a_code_page(self) -> None:
        with contextlib.redirect_stderr(io.TextIOWrapper(log := io.BytesIO(), "cp1252")):
            Progress(True).note(Notice("warning", "東.csv"))
            self.assertIn(rb"warning: \u6771.csv", log.getvalue())
