"""Calls run with the settings that the caller's process had at their submission."""

import contextlib
import csv
import decimal
import importlib
import pickle
import sys
import warnings
from unittest import mock

import joblib
import matplotlib
import numpy as np
import pandas as pd
import sklearn

import idlegrid
from fake_grid import GridTest
from idlegrid._runner_settings import apply_settings, read_settings


def current():
    return (
        str(decimal.Decimal(2) / 3), decimal.getcontext().traps[decimal.FloatOperation], sys.getrecursionlimit(),
        sys.get_int_max_str_digits(), csv.field_size_limit(), np.geterr(), str(np.array([1 / 3])), pd.get_option("display.precision"),
        matplotlib.rcParams["figure.dpi"], str(matplotlib.rcParams["axes.prop_cycle"]), sklearn.get_config()["transform_output"],
        pd.Series([0.25]).to_string(),
    )


@contextlib.contextmanager
def changed():
    with contextlib.ExitStack() as undo:
        undo.enter_context(decimal.localcontext(prec=5, rounding=decimal.ROUND_DOWN, traps=[decimal.FloatOperation]))
        undo.callback(sys.setrecursionlimit, sys.getrecursionlimit())
        sys.setrecursionlimit(2000)
        undo.callback(sys.set_int_max_str_digits, sys.get_int_max_str_digits())
        sys.set_int_max_str_digits(0)
        undo.callback(csv.field_size_limit, csv.field_size_limit(1 << 20))
        undo.enter_context(np.errstate(divide="raise"))
        undo.enter_context(np.printoptions(precision=2))
        undo.enter_context(pd.option_context("display.precision", 1, "display.float_format", "{:.0%}".format))
        undo.enter_context(matplotlib.rc_context({"figure.dpi": 50, "axes.prop_cycle": matplotlib.cycler(color="rg")}))
        undo.enter_context(sklearn.config_context(transform_output="pandas"))
        yield


class Settings(GridTest):
    def test_each_setting_travels(self):
        before, grid = current(), self.executor()
        with changed():
            future, wanted = grid.submit(current), current()
        self.assertFalse([value for value, other in zip(before, wanted) if value == other])
        self.assertEqual((future.result(), grid.submit(current).result()), (wanted, before))
        self.assertNotIn("warning", self.stderr.getvalue())

    def test_defaults_are_not_sent(self):
        self.assertEqual([name for name, values in read_settings().settings if values], ["warning filters"])

    def test_calls_keep_their_own_settings_unless_the_initializer_changes_them(self):
        names = self.cell("import decimal\ndef start(): decimal.getcontext().prec = 2\ndef f(): return decimal.getcontext().prec")
        for initializer, wanted in ((None, [3, 28, 3]), (names["start"], [2, 2, 2])):
            grid, futures = self.executor(max_workers=1, initializer=initializer), []
            for digits in (3, 28, 3):
                with decimal.localcontext(prec=digits):
                    futures.append(grid.submit(names["f"]))
            self.assertEqual([future.result() for future in futures], wanted)

    def test_a_setting_that_was_changed_back_after_an_import(self):
        self.write("money.py", "import decimal\ndecimal.getcontext().prec = 6\ndef f(): return decimal.getcontext().prec")
        importlib.invalidate_caches()
        with decimal.localcontext():
            money = importlib.import_module("money")
        self.assertEqual(self.executor().submit(money.f).result(), 28)

    def test_an_import_keeps_a_setting_that_cannot_be_sent(self):
        self.write("report.py", "import pandas as pd\npd.options.display.float_format = lambda x: 'mine'\ndef f(): return pd.Series([0.5]).to_string()")
        importlib.invalidate_caches()
        self.addCleanup(pd.reset_option, "display.float_format")
        self.assertIn("mine", self.executor().submit(importlib.import_module("report").f).result())

    def test_joblib_sends_them_with_its_later_tasks(self):
        read = self.cell("import sklearn\ndef f(): return sklearn.get_config()['transform_output']")["f"]
        with sklearn.config_context(transform_output="pandas"), joblib.parallel_config(backend="idlegrid"):
            backend = joblib.parallel.get_active_backend()[0]
            self.addCleanup(lambda: backend._executor.shutdown())
            self.assertEqual(joblib.Parallel(pre_dispatch=1, batch_size=1)(joblib.delayed(read)() for _ in range(2)), ["pandas"] * 2)

    def test_a_filter_turns_a_warning_into_an_error(self):
        names = self.cell("import warnings\nclass Own(UserWarning): pass\nclass Sub(Own): pass\ndef f(kind): warnings.warn('x', kind)")
        with warnings.catch_warnings(), self.executor() as grid:
            warnings.simplefilter("error", names["Own"])
            own, other = grid.submit(names["f"], names["Sub"]), grid.submit(names["f"], UserWarning)
        self.assertIsInstance(own.exception(), names["Sub"])
        self.assertIsNone(other.exception())

    def test_tables_return_if_every_warning_is_an_error(self):
        table = pd.DataFrame({"a": [1.5], "b": ["x"]})
        with warnings.catch_warnings(), self.executor() as grid:
            warnings.simplefilter("error")
            pd.testing.assert_frame_equal(grid.submit(pd.DataFrame.copy, table).result(), table)

    def test_a_named_map_keeps_its_precision(self):
        self.assertEqual(list(self.executor().map(abs, [1], name="x")), [1])
        with decimal.localcontext(prec=5):
            self.assertRaisesRegex(idlegrid.GridError, "have changed", self.executor().map, abs, [1], name="x")

    def test_a_setting_that_cannot_travel_is_named(self):
        apply_settings((("locale", pickle.dumps({"LC_TIME": "no_SUCH.UTF-8"})),))
        self.assertIn("a PC cannot use your locale", self.stderr.getvalue())
        with mock.patch.object(np, "geterr", dict), pd.option_context("display.float_format", lambda x: ""):
            self.executor().submit(abs, 1).result()
        self.assertRegex(self.stderr.getvalue(), "(?s)numpy error handling .* display.float_format in the pandas options")
