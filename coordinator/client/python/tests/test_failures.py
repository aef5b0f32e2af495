"""Failed calls are visible even if the script ignores their results."""

import os

from fake_grid import GridTest


class IgnoredResults(GridTest):
    def test_failed_calls_are_not_done(self):
        with self.executor() as grid:
            grid.map(int, ["1", "x", "x"])
        self.assertIn("idlegrid: 1 of 3 calls done, 2 failed\n", self.stderr.getvalue())
        self.assertIn("warning: 2 calls failed, the first in int: ValueError: invalid literal", self.stderr.getvalue())

    def test_every_kind_of_failure_warns_without_progress(self):
        self.grid.refusals.append("invalid")
        for function, argument, error in [(abs, 1, "GridError: refused"), (os._exit, 3, "exit code 3"), (eval, "(", "SyntaxError")]:
            with self.subTest(error):
                with self.executor(progress=False) as grid:
                    grid.submit(function, argument)
                self.assertRegex(self.stderr.getvalue(), f"warning: 1 call failed in .*{error}")

    def test_errors_that_were_read_do_not_warn(self):
        with self.executor(progress=False) as grid:
            self.assertRaises(ValueError, list, grid.map(int, "xyz"))
            self.assertRaises(ValueError, grid.submit(int, "x").result)
            self.assertIsInstance(grid.submit(int, "x").exception(), ValueError)
        self.assertEqual(self.stderr.getvalue(), "")

    def test_a_good_result_does_not_hide_a_later_failure(self):
        with self.executor(progress=False) as grid:
            results = grid.map(int, "1x")
            self.assertEqual(next(results), 1)
        self.assertIn("warning: 1 call failed", self.stderr.getvalue())
