"""The standard output of calls."""

import contextlib
import io
import os
import unittest
from pathlib import Path
from unittest import mock

import idlegrid
from fake_grid import TIMEOUT, GridTest
from idlegrid import _stdout
from idlegrid._runner import PRINTED, PRINTED_RECORD

CALLS = r"""
import ctypes, io, os, subprocess, sys

def every_way():
    print("text", end=" ")
    sys.stdout.buffer.write(b"\xff\0\r\n")
    os.write(1, b"descriptor ")
    subprocess.run([sys.executable, "-c", "print(end='child ')"])
    os.write(1, b"C ") if os.name == "nt" else ctypes.CDLL(None).printf(b"C ")
    sys.stdout = io.TextIOWrapper(sys.stdout.detach(), "ascii")
    print(end="buffered")

def fail_some(n):
    print(n)
    return os._exit(9) if n == 4 else 1 / n

def reopen(text):
    with open("/dev/stdout", "w") as file:
        file.write(text)
"""


class StandardOutput(GridTest):
    def redirect(self, stream=None, **options):
        return self.enterContext(contextlib.redirect_stdout(io.TextIOWrapper(io.BytesIO(), **options) if stream is None else stream))

    def test_all_bytes_arrive_before_the_result(self):
        stdout = self.redirect(encoding="utf-8")
        print(end="first ")
        self.executor().submit(self.cell(CALLS)["every_way"]).result(TIMEOUT)
        self.assertEqual(stdout.buffer.getvalue(), b"first text \xff\0\r\ndescriptor child C buffered")

    def test_text_has_the_format_of_the_callers_stream(self):
        for encoding, newline in ("cp1252", "\r\n"), ("utf-8", "\n"), ("utf-16", "\r\n"), ("utf-8-sig", "\n"):
            with self.subTest(encoding), mock.patch.object(os, "linesep", newline):
                stdout = self.redirect(encoding=encoding, errors="replace", newline=newline)
                list(self.executor().map(print, ["€ λ"] * 2))
                self.assertEqual(stdout.buffer.getvalue(), (f"€ λ{newline}" * 2).encode(encoding, "replace"))

    def test_each_call_prints_once_although_others_raise_or_crash(self):
        stdout = self.redirect(io.StringIO())
        with idlegrid.Pool() as pool:
            self.assertRaises(ZeroDivisionError, pool.map, self.cell(CALLS)["fail_some"], range(8))
        self.assertEqual(sorted(stdout.getvalue().split()), list("01234567"))

    def test_an_initializer_prints_but_an_import_does_not_print_again(self):
        stdout = self.redirect(io.StringIO())
        self.write("report.py", "print('header')\ndef row(): print('row')\n")
        row = __import__("report").row
        self.executor(initializer=print, initargs=["start"]).submit(lambda call: call(), row).result(TIMEOUT)
        self.assertEqual(stdout.getvalue(), "header\nstart\nrow\n")

    def test_a_later_redirection_does_not_take_the_output(self):
        stdout, self.grid.paused = self.redirect(io.StringIO()), True
        future = self.executor().submit(print, "row")
        self.redirect(io.StringIO())
        self.grid.resume()
        future.result(TIMEOUT)
        self.assertEqual(stdout.getvalue(), "row\n")

    def test_joblib(self):
        import joblib

        stdout = self.redirect(io.StringIO())
        with mock.patch("idlegrid._joblib.Executor", mock.Mock(side_effect=self.executor, _max_workers=4)):
            joblib.Parallel(backend="idlegrid")(joblib.delayed(print)(n) for n in range(3))
        self.assertEqual(sorted(stdout.getvalue().split()), list("012"))

    def test_a_terminal_gets_no_control_characters(self):
        stdout = self.redirect(encoding="ascii")
        with mock.patch.object(_stdout, "is_terminal", return_value=True):
            self.executor().submit(os.write, 1, b"\x1b[2J\xff").result(TIMEOUT)
        self.assertEqual(stdout.buffer.getvalue(), b"?[2J\\xff")
        self.assertIn("note: calls printed bytes that are not ascii text", self.stderr.getvalue())

    def test_a_failed_write_fails_the_call(self):
        self.redirect(mock.Mock(spec=["write"], write=mock.Mock(side_effect=BrokenPipeError)))
        self.assertIsInstance(self.executor().submit(print).exception(TIMEOUT), BrokenPipeError)

    @unittest.skipIf(os.name == "nt", "Windows has no /dev/stdout")
    def test_reopening_keeps_the_output_of_other_calls(self):
        stdout = self.redirect(io.StringIO())
        list(self.executor(max_workers=1).map(self.cell(CALLS)["reopen"], ["a", "12345678", "c"]))
        self.assertEqual(stdout.getvalue(), "a12345678c")
        self.assertEqual(self.stderr.getvalue().count("note: a call reopened /dev/stdout"), 1)

    def test_malformed_output_fails_the_call(self):
        for data in b"short", PRINTED_RECORD.pack(0, 1 << 60), PRINTED_RECORD.pack(1, 0):
            self.grid.tamper = lambda folder: (folder / "out" / PRINTED).write_bytes(data)
            self.assertEqual(self.executor().submit(abs, 1).exception(TIMEOUT).kind, "corrupt")

    def run_named(self, encoding):
        stdout = self.redirect(encoding=encoding)
        with self.executor() as grid:
            list(grid.map(print, "äö", name="report"))
        return stdout.buffer.getvalue().decode(encoding).split(), len(self.grid.jobs)

    def test_a_named_map_prints_in_every_run(self):
        for encoding in "utf-8", "utf-8", "cp1252":
            self.assertEqual(self.run_named(encoding), (["ä", "ö"], 1))
        max(Path(".idlegrid/report/printed").iterdir()).write_bytes(b"damaged")
        self.assertEqual(self.run_named("cp1252"), (["ä", "ö"], 2))

    def test_a_named_map_of_an_earlier_release_has_no_saved_output(self):
        self.grid.tamper = lambda folder: (folder / "out" / PRINTED).unlink()
        self.assertEqual(self.run_named("utf-8"), ([], 1))
        Path(".idlegrid/report/printed").rmdir()
        Path(".idlegrid/report/stdout.json").unlink()
        self.assertEqual(self.run_named("utf-8"), ([], 1))
