"""Usage: run_without.py TEST_FILE LIBRARY...

Runs the tests of a file, and skips those that fail because one of these libraries is not installed.
"""

import os
import sys
import traceback
import unittest
from typing import Any


class Result(unittest.TextTestResult):
    def addError(self, test: unittest.TestCase, err: Any) -> None:
        if not self._skip(test, err):
            super().addError(test, err)

    def addSubTest(self, test: unittest.TestCase, subtest: unittest.TestCase, err: Any) -> None:
        if err is None or not self._skip(subtest, err):
            super().addSubTest(test, subtest, err)

    def _skip(self, test: unittest.TestCase, err: Any) -> bool:
        text = "".join(traceback.format_exception(*err))  # The loader, the decoder and Dask wrap the original error.
        if missing := [name for name in sys.argv[2:] if f"No module named {name!r}" in text]:
            self.addSkip(test, f"needs {missing[0]}")
        return bool(missing)


if __name__ == "__main__":
    tests = unittest.defaultTestLoader.discover(os.path.dirname(os.path.abspath(__file__)), sys.argv[1])
    result = unittest.TextTestRunner(verbosity=2, resultclass=Result).run(tests)
    sys.exit(not result.wasSuccessful() or result.testsRun == 0)
