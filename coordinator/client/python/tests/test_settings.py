"""Calls run with the settings that the caller's process had at their submission."""

import contextlib
import csv
import decimal
import locale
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
from idlegrid._runner_settings import applied_settings, read_settings


def current():
    return (
        str(decimal.Decimal(2) / 3), decimal.getcontext().traps[decimal.FloatOperation], sys.getrecursionlimit(),
        sys.get_int_max_str_digits(), csv.field_size_limit(), np.geterr(), str(np.array([1 / 3])), pd.get_option("display.precision"),
        matplotlib.rcParams["figure.dpi"], matplotlib.rcParams["axes.prop_cycle"], sklearn.get_config()["transform_output"],
    )


@contextlib.contextmanager
def changed():
    with contextlib.ExitStack() as undo:
        undo.enter_context(decimal.localcontext(prec=5, rounding=decimal.ROUND_DOWN, traps=[decimal.FloatOperation]))
        undo.callback(sys.setrecursionlimit, sys.getrecursionlimit())
        sys.setrecursionlimit(2000)
        undo.callback(sys.set_int_max_str_digits, sys.get_int_max_str_digits())
        sys.set_int_max_str_digits(0)
        undo.callback(csv.field_size_limit, csv.field_size_limit(10))
        undo.enter_context(np.errstate(divide="raise"))
        undo.enter_context(np.printoptions(precision=2))
        undo.enter_context(pd.option_context("display.precision", 1))
        undo.enter_context(matplotlib.rc_context({"figure.dpi": 50, "axes.prop_cycle": matplotlib.cycler(color="rg")}))
        undo.enter_context(sklearn.config_context(transform_output="pandas"))
        yield


class Settings(GridTest):
    def test_each_setting_is_applied_and_undone(self):
        before = current()
        with changed():
            settings, wanted = read_settings(self.fail), current()
        self.assertFalse([value for value, other in zip(before, wanted) if value == other])
        with applied_settings(settings):
            self.assertEqual(current(), wanted)
        self.assertEqual((current(), self.stderr.getvalue()), (before, ""))

    def test_defaults_are_not_sent(self):
        self.assertEqual(list(read_settings(self.fail)), ["warning filters"])

    def test_calls_of_one_unit_keep_their_own_settings(self):
        third, grid, futures = self.cell("import decimal\ndef f(): return str(decimal.Decimal(1) / 3)")["f"], self.executor(max_workers=1), []
        for digits in (3, 28, 5):
            with decimal.localcontext(prec=digits):
                futures.append(grid.submit(third))
        self.assertEqual([future.result() for future in futures], ["0." + "3" * digits for digits in (3, 28, 5)])

    def test_the_initializer_overrides_them(self):
        names = self.cell("import decimal\ndef start(): decimal.getcontext().prec = 2\ndef f(_): return decimal.getcontext().prec")
        with decimal.localcontext(prec=5):
            self.assertEqual(list(self.executor(initializer=names["start"]).map(names["f"], range(4))), [2] * 4)

    def test_joblib_sends_them_with_its_later_tasks(self):
        digits = self.cell("import decimal\ndef f(): return decimal.getcontext().prec")["f"]
        with decimal.localcontext(prec=5), joblib.parallel_config(backend="idlegrid"):
            backend = joblib.parallel.get_active_backend()[0]
            self.addCleanup(lambda: backend._executor.shutdown())
            self.assertEqual(joblib.Parallel(pre_dispatch=1, batch_size=1)(joblib.delayed(digits)() for _ in range(3)), [5] * 3)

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
        with applied_settings({"locale": pickle.dumps({"LC_TIME": "no_SUCH.UTF-8"})}):
            self.assertEqual(locale.setlocale(locale.LC_TIME), "C")
        self.assertIn("a PC cannot use your locale", self.stderr.getvalue())
        notes = []
        with mock.patch.object(np, "geterr", dict):
            read_settings(notes.append)
        self.assertRegex("".join(notes), "do not get your numpy error handling")
