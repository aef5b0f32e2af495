"""Calls get the modules of lazy imports, whether or not the caller has used those yet."""

import importlib
import sys
import unittest
from typing import Any

import idlegrid
from fake_grid import GridTest
from idlegrid._imports import find_dependencies
from idlegrid._script_packages import _imported_modules


@unittest.skipIf(sys.version_info < (3, 15), "lazy imports need Python 3.15")
class LazyImports(GridTest):
    def setUp(self) -> None:
        super().setUp()
        for name in ("rates.py", "pkg/__init__.py", "pkg/a.py", "pkg/deep/__init__.py", "pkg/deep/b.py"):
            self.write(name, "RATE = 2\nclass Rate: pass")
        self.write("helper.py", "lazy import absent\nlazy from rates import RATE, Rate\ndef rate(): return RATE\ndef new(): return Rate()")
        importlib.invalidate_caches()

    def call(self, source: str) -> Any:
        self.forget_modules()
        with self.executor() as grid:
            return grid.submit(self.cell(source)["f"]).result()

    def test_calls_get_their_modules(self) -> None:
        for source in (
            "lazy import rates, absent\ndef f(): return rates.RATE",
            "lazy from rates import RATE as R\ndef f(): return (lambda: R)()",
            "__lazy_modules__ = ['rates']\nimport rates\nclass C:\n def get(self): return rates.RATE\nf = C().get",
            "lazy import pkg.a, pkg.deep.b\ndef f(): return pkg.a.RATE & pkg.deep.b.RATE",
            "lazy import numpy as np\ndef f(): return int(np.sqrt(4))",
            "from helper import rate as f",
            "from helper import rate as f\nf()",
            "import helper\nlazy import pkg\nhelper.rate = lambda: pkg.RATE\ndef f(): return helper.rate()",
            "def f():\n from pkg import a\n return a.RATE",
        ):
            with self.subTest(source):
                self.assertEqual(self.call(source), 2)
                self.assertNotIn("warning", self.stderr.getvalue())

    def test_a_result_cannot_trigger_a_pending_import(self) -> None:
        self.assertRaises(idlegrid.UntrustedResultError, self.call, "from helper import new as f")
        self.assertIs(type(self.call("import rates\nfrom helper import new as f")), sys.modules["rates"].Rate)

    def test_a_changed_value_is_sent_or_reported(self) -> None:
        # helper comes first, because a lazy import from a module that is already loaded binds its name at once.
        self.assertEqual(self.call("from helper import rate as f\nimport rates\nrates.RATE = 3"), 3)
        with self.assert_risks("value:helper.RATE"):
            self.call("import helper\nhelper.RATE = 3\nf = helper.rate")

    def test_a_failed_import_is_named(self) -> None:
        with self.assertRaisesRegex(idlegrid.GridError, "f uses absent, whose lazy import fails"):
            self.call("lazy import absent\ndef f(): return absent.x")

    def test_the_packages_of_a_script_are_found(self) -> None:
        self.write("fit.py", "lazy import numpy\nlazy from joblib import Parallel")
        self.assertEqual(find_dependencies(_imported_modules({"scripts": ["fit.py"], "start": ""})).distributions, {"numpy", "joblib"})
