import threading
from pathlib import Path
from pickle import PicklingError
from types import SimpleNamespace
from unittest import mock

import dask
import dask.array
import dask.bag
import joblib
import numpy as np
from sklearn.compose import make_column_transformer
from sklearn.ensemble import RandomForestClassifier
from sklearn.model_selection import GridSearchCV
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import MinMaxScaler, StandardScaler

import idlegrid
from fake_grid import GridTest
from idlegrid._joblib import GridBackend


class Libraries(GridTest):
    def parallel_config(self, **options):
        config = joblib.parallel_config(backend="idlegrid", **options)
        backend = joblib.parallel.get_active_backend()[0]
        self.assertIsInstance(backend, GridBackend)
        self.addCleanup(lambda: backend._executor.shutdown(cancel_futures=True))
        return config

    def test_a_search_with_a_pipeline_needs_no_trust(self):
        def search():
            columns = make_column_transformer((StandardScaler(), [0]), (MinMaxScaler(), [1, 2]))
            model = make_pipeline(columns, RandomForestClassifier(3, random_state=0))
            return GridSearchCV(model, {"randomforestclassifier__max_depth": [1, 3]}, cv=2).fit(X, X[:, 1] > X[:, 0])

        X = np.random.default_rng(0).random((60, 3))
        with self.parallel_config(memory="2GiB"):
            remote = search()
        np.testing.assert_array_equal(remote.cv_results_["mean_test_score"], search().cv_results_["mean_test_score"])
        self.assertEqual(self.grid.jobs[0].keys["memory"], "2GiB")

    def test_a_forests_attributes_need_no_job(self):
        forest = RandomForestClassifier(4, random_state=0, n_jobs=2).fit([[0, 1], [1, 1], [0, 1], [1, 1]], [0, 1, 0, 1])
        with joblib.parallel_config(backend="idlegrid", trust_results=True):
            self.assertEqual(list(forest.feature_importances_), [1, 0])
        self.assertEqual(self.grid.jobs, [])

    def test_an_old_joblib_is_refused_by_name(self):
        with mock.patch.object(idlegrid._joblib, "joblib", SimpleNamespace(__version__="1.2.0")):
            self.assertRaisesRegex(idlegrid.GridError, "needs joblib 1.3 or later, not 1.2.0", GridBackend)

    def test_errors_reach_the_loop(self):
        with self.parallel_config():
            self.assertRaises(ZeroDivisionError, joblib.Parallel(), (joblib.delayed(divmod)(1, n) for n in range(3)))
            self.assertRaises(PicklingError, joblib.Parallel(), [joblib.delayed(print)(threading.Lock())])
            self.assertEqual(list(joblib.Parallel(2, return_as="generator")(joblib.delayed(abs)(-n) for n in range(3))), [0, 1, 2])

    def test_a_dask_graph(self):
        total = (dask.array.arange(100, chunks=25) ** 2).sum() + dask.array.from_delayed(dask.delayed(np.ones)(()), (), float)
        self.assertEqual(total.compute(scheduler=self.executor()), 328_351)

    def test_dask_reads_files(self):
        self.write("a.txt", "1\n2\n")
        total = dask.bag.from_sequence([Path("a.txt")]).map(np.loadtxt).map(np.sum).sum()
        grid = self.executor()
        self.assertEqual(dask.compute(total, dask.delayed(np.loadtxt)("a.txt").sum(), scheduler=grid), (3, 3))
        self.assertRegex(self.stderr.getvalue(), "sending .*a.txt")

    def test_the_functions_of_a_task_share_their_globals(self):
        names = self.cell(f"N = 0\ndef read():\n    '{'long ' * 300}'\n    return N\ndef run(f, n):\n    global N\n    N = n\n    return f()")
        with self.parallel_config():
            self.assertEqual(joblib.Parallel()(joblib.delayed(names["run"])(names["read"], n) for n in (1, 2, 3)), [1, 2, 3])
