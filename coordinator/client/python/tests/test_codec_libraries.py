"""Values of numpy, pandas and scipy, and the results of scikit-learn's and Dask's tasks, need no trust."""

import concurrent.futures
import datetime
import unittest
import warnings
from unittest import mock

import numpy as np
import pandas as pd
from test_codec_values import BERLIN, Box, encode, find_own_class, round_trip

from idlegrid._decode import UntrustedResultError, decode
from idlegrid._encode_numpy import SPARSE_CLASSES

GRID = np.arange(6).reshape(2, 3)
RECORD = np.dtype([("a", "u1"), ("b", ">f8", (2,)), ("c", [("d", "U2")])], align=True)

ARRAYS = [
    *(GRID.astype(code) for code in ("?", "i1", ">i4", "u8", "f2", "f8", "c16", "S3", "U3", "M8[ns]", "m8[2D]", "O")),
    np.asfortranarray(GRID), np.asfortranarray(GRID.astype(object)), GRID[:, ::2], np.broadcast_to(1.0, (2, 2)),
    np.array(5), np.array(None), np.empty((0, 3)), np.empty((2, 0), object), np.ones(2, RECORD), GRID.view(np.matrix),
    np.fromiter([[1, 2], (3, 4), Box(5), GRID], object),
    np.ma.masked_less(GRID, 2), np.ma.array(GRID), np.ma.array([1.0, 2], mask=[0, 1], fill_value=-1, hard_mask=True),
    np.ma.masked_less(GRID.astype("i1"), 2), np.ma.array(["a", None], mask=[1, 0]), np.ma.array(1, mask=True),
    np.ma.array(np.ones(2, "i4,f8"), mask=[(0, 1), (0, 0)]), np.ma.masked_all(2, object), np.ma.array(["a"], mask=[1]),
    *([np.array(["a", "b" * 40], "T")] if hasattr(np.dtypes, "StringDType") else []),
]

SCALARS = [
    np.float64(0.1), np.float32("nan"), np.int8(-1), np.uint64(2**63), np.bool_(True), np.complex64(1j), np.str_(""),
    np.str_("é"), np.bytes_(b"a"), np.datetime64("2024-01-02"), np.timedelta64(3, "h"), np.ones(1, RECORD)[0], np.ma.masked,
    np.linalg.qr(GRID), np.linalg.slogdet(np.eye(2)),
    np.dtype("f4"), np.dtype(object), np.dtype("U"), np.dtype(("i4", (2, 3))), RECORD, np.dtype([("a", object)]),
    pd.NA, pd.NaT, pd.Timestamp("2024-01-02 03:04:05.000000006"), pd.Timestamp("2024-07-01", tz="Europe/Berlin"),
    pd.Timestamp(datetime.datetime(2024, 10, 27, 2, 30, tzinfo=BERLIN, fold=1)), pd.Timestamp("3000-01-01").as_unit("s"),
    pd.Timedelta(1, "ns"), pd.Period("2024Q1"), pd.Period("2024-03", "M"), pd.Interval(0, 1.5, "both"),
    pd.Interval(pd.Timestamp("2024"), pd.Timestamp("2025")), pd.offsets.MonthEnd(2), pd.CategoricalDtype(),
]

INDEXES = [
    pd.RangeIndex(10, 4, -2, name="r"), pd.Index([3, 1, 1], name=("a", 1)), pd.Index([0.5, np.nan, 1], dtype="f4"),
    pd.Index(["a", "b", None]), pd.Index(["a", "b", "c"], dtype=object), pd.Index([(1, 2), (3, 4), ()], tupleize_cols=False),
    pd.Index([datetime.datetime(2024, 1, day) for day in (1, 2, 3)], dtype=object), pd.Index([True, False, True]),
    *(pd.Index([1, None, 0], dtype=dtype) for dtype in ("Int8", "UInt64", "Float32", "boolean")),
    pd.Index(["a", None, ""], dtype="string"), pd.CategoricalIndex(["b", None, "a"], ["b", "c", "a"], ordered=True),
    pd.date_range("2024-03-30", periods=3, tz="Europe/Berlin", name="t"), pd.date_range("2024", periods=3, freq="MS", unit="s"),
    pd.date_range("2024", periods=3, freq="2h", tz="UTC"), pd.DatetimeIndex(["2024", None, "2020"]).tz_localize(BERLIN),
    pd.bdate_range("2024-01-05", periods=3), pd.timedelta_range(0, periods=3, freq="min"),
    pd.period_range("2024-01", periods=3, freq="M"), pd.interval_range(0, 3, closed="left"),
    pd.CategoricalIndex(pd.cut([1, 5, 9], 2)), pd.IntervalIndex.from_tuples([(0, 1), None, (1, 2)]),
    pd.MultiIndex.from_arrays([["a", "a", None], pd.date_range("2024", periods=3, tz="UTC")], names=["k", None]),
]


def make_frames():
    every_type = pd.DataFrame({position: pd.Series(index, dtype=index.dtype) for position, index in enumerate(INDEXES[:-1])})
    duplicates = pd.DataFrame([[1, "a", [2]]], columns=["x", "x", "y"])
    duplicates.attrs = {"unit": ["m"]}
    unique = pd.DataFrame(GRID).set_flags(allows_duplicate_labels=False)
    return [every_type, every_type.iloc[:0], duplicates, unique, pd.DataFrame(), pd.DataFrame(index=["a", "b"])]


FRAMES = make_frames()


def matrices() -> list[object]:
    import scipy.sparse

    return [getattr(scipy.sparse, name)(dense) for name in sorted(SPARSE_CLASSES) for dense in (GRID * 0.5, GRID * 0)]


class LibraryTest(unittest.TestCase):
    def test_arrays(self):
        for array in ARRAYS:
            with self.subTest(array=array):
                copy = round_trip(array)
                self.assertEqual((type(copy), copy.dtype, copy.shape), (type(array), array.dtype, array.shape))
                self.assertEqual(repr(copy), repr(array))
                self.assertEqual(np.isfortran(copy), np.isfortran(array))
                self.assertEqual(getattr(copy, "hardmask", None), getattr(array, "hardmask", None))
                self.assertTrue(copy.flags.writeable)

    def test_scalars_and_dtypes(self):
        for value in [*SCALARS, *FRAMES[0].dtypes]:
            with self.subTest(value=value):
                copy = round_trip(value)
                self.assertEqual((type(copy), repr(copy)), (type(value), repr(value)))
                self.assertEqual(getattr(copy, "unit", None), getattr(value, "unit", None))

    def test_indexes_and_series(self):
        for index in INDEXES:
            with self.subTest(index=index):
                pd.testing.assert_index_equal(round_trip(index), index, exact=True)
                self.assertEqual(repr(round_trip(index)), repr(index))
                values = range(3) if index.nlevels > 1 else index
                series = pd.Series(values, index=index, dtype=index.dtype, name=("s", 1))
                pd.testing.assert_series_equal(round_trip(series), series, check_index_type=True, check_exact=True)

    def test_frames(self):
        for frame in [*FRAMES, *(pd.DataFrame(np.eye(3), index, index) for index in INDEXES)]:
            with self.subTest(columns=frame.columns):
                copy = round_trip(frame)
                pd.testing.assert_frame_equal(copy, frame, check_index_type=True, check_column_type=True, check_exact=True)
                self.assertEqual(copy.attrs, frame.attrs)

    def test_frames_and_series_are_writable(self):
        frame, series = round_trip((pd.DataFrame(GRID), pd.Series([1, 2])))
        frame.iloc[0, 0] = series.iloc[0] = 9
        self.assertEqual((frame.iloc[0, 0], series.iloc[0]), (9, 9))

    def test_sparse_matrices(self):
        for matrix in matrices():
            with self.subTest(matrix=matrix):
                copy = round_trip(matrix)
                self.assertEqual((type(copy), copy.dtype, copy.nnz), (type(matrix), matrix.dtype, matrix.nnz))
                np.testing.assert_array_equal(copy.toarray(), matrix.toarray())

    def test_values_that_would_lose_something_need_trust(self):
        class Table(pd.DataFrame):
            pass

        for value in [
            np.ones(1, RECORD).view(np.recarray),
            np.zeros(1, [("a", object)]),
            np.dtype("f8", metadata={"unit": "m"}),
            np.random.default_rng(1),
            Table(),
            pd.Series([0, 1], dtype="Sparse[int]"),
            pd.bdate_range("2024", periods=3, freq="C", holidays=["2024-01-02"]),
        ]:
            with self.subTest(type(value)):
                self.assertRaises(UntrustedResultError, round_trip, value)
                self.assertIs(type(decode(encode(value), find_own_class, True).value), type(value))


class EncodingExecutor(concurrent.futures.Executor):
    """Runs each call at once, and passes its result through the safe form."""

    _max_workers = 2

    def submit(self, function, *args, **kwargs):
        future = concurrent.futures.Future()
        future.set_result(round_trip(function(*args, **kwargs)))
        return future


class FrameworkTest(unittest.TestCase):
    def test_scikit_learn(self):
        from sklearn import datasets, model_selection, tree
        from sklearn.model_selection import _search, _validation

        features, labels = datasets.load_iris(return_X_y=True)
        model = tree.DecisionTreeClassifier(random_state=0)

        def scores():
            grid = {"max_depth": [-1, *np.arange(1, 3)]}  # The first value makes the fit fail.
            search = model_selection.GridSearchCV(
                model, grid, scoring=["accuracy", "f1_macro"], refit=False, return_train_score=True
            )
            with warnings.catch_warnings(action="ignore"):
                search.fit(features, labels)
            return [*search.cv_results_["mean_test_f1_macro"], *model_selection.cross_val_score(model, features, labels)]

        expected, fit_and_score = scores(), _validation._fit_and_score
        encoded = mock.Mock(side_effect=lambda *args, **kwargs: round_trip(fit_and_score(*args, **kwargs)), __name__="fit")
        with mock.patch.object(_search, "_fit_and_score", encoded), mock.patch.object(_validation, "_fit_and_score", encoded):
            np.testing.assert_array_equal(scores(), expected)
        self.assertEqual(encoded.call_count, 20)

    def test_dask(self):
        import dask
        import dask.array
        import dask.bag

        array = dask.array.random.default_rng(1).random((8, 4), chunks=(4, 4))
        bag = dask.bag.from_sequence(range(20), npartitions=4)
        graphs = {
            "moments": array.std(axis=0) + array.mean(),
            "product": (array.T @ array).rechunk(2)[1:, ::2],
            "argmax": array.argmax(axis=0),
            "svd": dask.array.linalg.svd(array)[1],
            "histogram": dask.array.histogram(array, bins=3, range=(0, 1))[0],
            "empty partitions": bag.filter(lambda number: number > 15).sum(),
            "frequencies": bag.map(lambda number: number % 3).frequencies(sort=True),
            "foldby": bag.foldby(lambda number: number % 2, max),
            "distinct": bag.map(str).distinct().topk(2),
            "delayed": dask.delayed(sum)([dask.delayed(pow)(number, 2) for number in range(4)]),
        }
        for name, graph in graphs.items():
            with self.subTest(name):
                np.testing.assert_equal(graph.compute(scheduler=EncodingExecutor()), graph.compute(scheduler="sync"))
