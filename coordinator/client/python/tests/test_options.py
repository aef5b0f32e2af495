"""Every option is applied, or refused before any work is sent, whichever way it is given."""

import os
import pickle
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import dask
import joblib
from joblib import Parallel, delayed, parallel_backend, parallel_config

from fake_grid import GridTest
from idlegrid import Executor, GridError, _joblib
from idlegrid._joblib import GridBackend

needs_loop_options = unittest.skipIf(joblib.__version__.startswith(("1.3.", "1.4.")), "Parallel takes options from joblib 1.5")


def run(parallel: Parallel) -> None:
    assert parallel([delayed(abs)(-1)]) == [1]


def run_by_name() -> None:
    run(Parallel(backend="idlegrid"))


class OptionsTest(GridTest):
    def submitted(self, key: str = "group") -> list[object]:
        return [job.keys.get(key) for job in self.grid.jobs]


class Joblib(OptionsTest):
    def setUp(self) -> None:
        super().setUp()
        self.enterContext(mock.patch.object(_joblib, "Executor", mock.Mock(side_effect=self.executor, _max_workers=Executor._max_workers)))

    @needs_loop_options
    def test_options_of_a_loop(self) -> None:
        import sklearn.utils.parallel

        run(Parallel(backend="idlegrid", group="finance"))
        run(Parallel(backend=GridBackend(), group="legal"))
        sklearn.utils.parallel.Parallel(backend="idlegrid", group="sales")([sklearn.utils.parallel.delayed(abs)(-1)])
        self.assertEqual(self.submitted(), ["finance", "legal", "sales"])

    @needs_loop_options
    def test_options_of_a_loop_do_not_affect_the_other_loops(self) -> None:
        with parallel_config(backend="idlegrid", memory="2GiB"):
            run(Parallel())
            with Parallel(group="finance", platforms=iter(["linux/amd64"])) as confidential:
                run(Parallel())
                run(confidential)
            run(confidential)
        self.assertEqual(self.submitted(), [None, None, "finance", "finance"])
        self.assertEqual(self.submitted("memory"), ["2GiB"] * 4)
        self.assertEqual(self.submitted("platforms")[2:], [["linux/amd64"]] * 2)

    def test_naming_the_backend_again_keeps_the_outer_options(self) -> None:
        with parallel_config(backend="idlegrid", group="finance", platforms=iter(["linux/amd64"])):
            run_by_name()
            run(Parallel(backend=GridBackend()))
            for block, backend in [(parallel_config, "idlegrid"), (parallel_backend, "idlegrid"), (parallel_config, GridBackend())]:
                with block(backend):
                    run(Parallel())
            with parallel_config(backend="idlegrid", group=None):
                run(Parallel())
            with parallel_config(backend="threading"):
                run_by_name()
        self.assertEqual(self.submitted(), ["finance"] * 7)
        self.assertEqual(self.submitted("platforms"), [["linux/amd64"]] * 7)

    def test_an_inner_block_overrides_options_until_it_ends(self) -> None:
        with parallel_config(backend="idlegrid", group="finance"):
            with parallel_config(backend="idlegrid", group="legal"):
                run_by_name()
            run_by_name()
        run_by_name()
        self.assertEqual(self.submitted(), ["legal", "finance", None])

    def test_worker_threads_keep_the_options(self) -> None:
        from sklearn.compose import make_column_transformer
        from sklearn.preprocessing import FunctionTransformer

        def transform(values: Any) -> Any:
            run_by_name()
            return values

        def tasks() -> Iterator[Any]:
            yield delayed(abs)(-1)
            late.append(Parallel(backend="idlegrid"))  # joblib reaches this line in the first task's callback.

        late: list[Parallel] = []
        with parallel_config(backend="idlegrid", group="finance"):
            Parallel(2, backend="threading")([delayed(run_by_name)()])
            make_column_transformer((FunctionTransformer(transform), [0]), n_jobs=2).fit([[1]])
            Parallel(pre_dispatch=1)(tasks())
        run(late[0])
        self.assertEqual(self.submitted(), ["finance"] * 4)

    def test_worker_processes_keep_the_options(self) -> None:
        os.chdir(os.path.dirname(__file__))  # The workers outlast the test, and Windows locks their working directory.
        with parallel_config(backend="idlegrid", group="finance"):
            options = Parallel(2, backend="loky")([delayed(lambda: Parallel(backend="idlegrid")._backend._options)()])
        self.assertEqual(options, [{"group": "finance"}])

    def test_the_pcs_do_not_need_this_package(self) -> None:
        self.assertNotIn(b"idlegrid", pickle.dumps(GridBackend(0, group="finance").get_nested_backend()))

    def test_objects_from_outside_a_block_are_refused(self) -> None:
        backend = GridBackend(0)
        with Parallel(backend="idlegrid") as entered:
            loops = [entered, Parallel(backend="idlegrid")]
            with parallel_config(backend="idlegrid", group="finance"):
                for loop in [*loops, Parallel(backend=backend)]:
                    self.assertRaisesRegex(ValueError, "would ignore its group", run, loop)
                self.assertRaisesRegex(ValueError, "would ignore its group", parallel_config, backend)
        self.assertEqual(self.grid.jobs, [])

    def test_a_block_can_be_entered_again_with_its_backend(self) -> None:
        with parallel_backend("idlegrid", group="finance") as (backend, _), parallel_config(backend):
            run(Parallel())
        run(Parallel(backend=backend))
        self.assertEqual(self.submitted(), ["finance"] * 2)

    def test_unusable_options_of_a_block_are_refused(self) -> None:
        self.assertRaisesRegex(TypeError, "no option grup", parallel_config, "idlegrid", grup="finance")
        self.assertRaisesRegex(TypeError, "no option executor", parallel_config, "idlegrid", executor=self.executor(group="finance"))
        self.assertRaisesRegex(TypeError, "no option inner_max_num_threads", GridBackend, inner_max_num_threads=1)
        self.assertRaisesRegex(ValueError, "only", parallel_config, GridBackend(), group="finance")
        with parallel_config(require="sharedmem"):
            self.assertRaisesRegex(ValueError, "sharedmem", run_by_name)
        self.assertEqual(self.grid.jobs, [])

    @needs_loop_options
    def test_unusable_options_of_a_loop_are_refused(self) -> None:
        import sklearn.utils.parallel

        self.assertRaisesRegex(TypeError, "no option grup", run, Parallel(backend="idlegrid", grup="finance"))
        for backend in ("idlegrid", GridBackend()):
            self.assertRaisesRegex(TypeError, "cannot pass context", Parallel, backend=backend, context="branch")
        with parallel_config(backend="idlegrid"):
            self.assertRaisesRegex(TypeError, "cannot pass context", sklearn.utils.parallel.Parallel, context="branch")
        self.assertEqual(self.grid.jobs, [])

    def test_the_login_of_a_block_is_used(self) -> None:
        with parallel_config(backend="idlegrid", context="branch", local=True):
            run_by_name()
        _joblib.Executor.assert_called_once_with(context="branch", local=True)


class Dask(OptionsTest):
    def test_options_of_compute_are_refused(self) -> None:
        task, grid = dask.delayed(abs)(-1), self.executor()
        self.assertRaisesRegex(TypeError, "cannot apply group", task.compute, scheduler=grid, group="finance")
        with dask.config.set(scheduler=grid):
            self.assertRaisesRegex(TypeError, "cannot apply group", dask.persist, task, group="finance")
        self.assertEqual(self.grid.jobs, [])

    def test_options_of_the_executor_and_of_dask_are_used(self) -> None:
        self.assertEqual(dask.delayed(abs)(-1).compute(scheduler=self.executor(group="finance"), chunksize=2), 1)
        self.assertEqual(self.submitted(), ["finance"])


class NamedMaps(OptionsTest):
    def test_a_map_keeps_its_group(self) -> None:
        for name, first, second in [("confidential", "finance", None), ("open", None, "finance")]:
            self.assertEqual(list(self.executor(group=first).map(abs, [-1], name=name)), [1])
            with self.assertRaisesRegex(GridError, f"started with group={first!r}"):
                self.executor(group=second).map(abs, [-1], name=name, ignore_changes=True)
        self.assertEqual(self.submitted(), ["finance", None])

    def test_a_map_that_records_no_group_is_resumed(self) -> None:
        self.assertEqual(list(self.executor(group="finance").map(abs, [-1], name="old")), [1])
        path = Path(".idlegrid/old/map.json")
        path.write_text(path.read_text().replace(', "group": "finance"', ""))
        self.assertNotIn("group", path.read_text())
        self.assertEqual(list(self.executor(group="finance").map(abs, [-1], name="old")), [1])
        self.assertEqual(len(self.grid.jobs), 1)
