"""gridctl's rules for new modules and earlier outputs."""

import contextlib
import io
import os
import shutil
import unittest
from pathlib import Path
from unittest import mock

from fake_grid import GridTest
from idlegrid import _returned
from idlegrid._server import Server


@unittest.skipUnless(shutil.which("gridctl"), "the rules for files are gridctl's")
class ReturnedModules(GridTest):
    def test_a_new_module_needs_trust_but_not_replace_files(self):
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(self.root / "cache")))
        self.grid.files_server = self.enterContext(contextlib.closing(Server(local=True, context=None)))
        write = self.cell("def f(): open('generated.py', 'w').close()")["f"]
        for options, arrives in ({}, False), ({"replace_files": True}, False), ({"trust_results": True}, True):
            with self.executor(accept_risks="kept:*.py", **options) as grid:
                grid.submit(write).result()
            self.assertEqual(os.path.exists("generated.py"), arrives, options)


@unittest.skipUnless(shutil.which("gridctl"), "the rules for files are gridctl's")
class EarlierOutputs(GridTest):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(self.root / "cache")))
        self.save = self.cell("def f(name, text): open(name + '.' + 'txt', 'w').write(text)")["f"]

    def run_script(self, *calls, **options):
        """Make some calls one after the other, with a new gridctl. Return the text of a.txt."""
        with contextlib.closing(Server(local=True, context=None)) as self.grid.files_server, self.executor(accept_risks="kept:*.txt", **options) as grid:
            for call in calls:
                grid.submit(self.save, *call).result()
        return Path("a.txt").read_text()

    def test_a_call_replaces_the_unchanged_output_that_it_had(self):
        self.assertEqual(self.run_script(("a", "1"), ("a", "2"), send_folder=True), "2")
        self.assertEqual(self.run_script(("a", "3"), send_folder=True), "3")
        self.assertEqual(self.run_script(("a", "4"), send_folder=False), "3")
        self.write("a.txt", "mine")
        self.assertEqual(self.run_script(("a", "5"), send_folder=True), "mine")

    def test_a_terminal_asks_once(self):
        self.write("a.txt", "mine"), self.write("b.txt", "mine")
        for questions, (answer, expected) in enumerate([("n\n", "mine"), ("y\n", "2")], 1):
            with mock.patch.object(_returned, "open_keyboard", lambda: io.StringIO(answer)):
                self.assertEqual(self.run_script(("b", "1"), ("a", "2"), send_folder=False), expected)
            self.assertEqual((self.stderr.getvalue().count("[y/N]"), Path("b.txt").read_text() == "1"), (questions, answer == "y\n"))
