"""gridctl's rule for new modules follows trust_results."""

import contextlib
import os
import shutil
import unittest
from unittest import mock

from fake_grid import GridTest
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
