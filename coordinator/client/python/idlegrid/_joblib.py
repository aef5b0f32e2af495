"""The joblib backend. The keyword arguments of joblib.parallel_config are those of Executor."""

import operator
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import joblib
from joblib.parallel import ParallelBackendBase

from ._executor import Executor
from ._pickling import CallPickler

# The parallel steps of these scikit-learn packages return scores. Most others return fitted estimators.
SCORING_PACKAGES = ("sklearn.model_selection.", "sklearn.inspection.", "sklearn.feature_selection.")


class GridBackend(ParallelBackendBase):  # type: ignore[misc]
    default_n_jobs = -1
    supports_retrieve_callback = True

    def __init__(self, nesting_level: int | None = None, inner_max_num_threads: int | None = None, **options: Any) -> None:
        super().__init__(nesting_level=nesting_level)
        self._options = options
        self._executor: Executor | None = None  # It serves all loops of a parallel_config block, and ends with the backend.
        self._local = ThreadPoolExecutor(1)
        self._pickler: CallPickler | None = None  # of the current loop
        self._pickled = 0
        self._futures: set[Future[Any]] = set()

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        if n_jobs == 0:
            raise ValueError("n_jobs == 0 in Parallel has no meaning")
        return 1 if n_jobs == 1 else Executor._max_workers

    def submit(self, batch: Any, callback: Callable[[Future[Any]], None] | None = None) -> Future[Any]:
        try:
            future = self._start(batch)
        except Exception as error:  # joblib also submits from callbacks, where it would miss an exception.
            future = Future()
            future.set_exception(error)
        self._futures.add(future)
        future.add_done_callback(self._futures.discard)
        if callback:
            future.add_done_callback(callback)
        return future

    apply_async = submit  # its name before joblib 1.5

    def _start(self, batch: Any) -> Future[Any]:
        function = batch.items[0][0]
        module = f"{getattr(function, '__module__', '')}."
        # The final fit of a search must not fail on a pipeline whose steps would come back as untrusted estimators.
        if module.startswith("sklearn.") and not module.startswith(SCORING_PACKAGES) and not self._options.get("trust_results"):
            return self._local.submit(batch)
        self._executor = self._executor or Executor(**self._options)
        if self._pickler is None or self._pickled == Executor._max_workers:  # A pickler keeps its values in memory.
            self._pickler, self._pickled = self._executor._new_pickler(), 0
        self._pickled += 1
        parts = [part for called, args, kwargs in batch.items for part in (*args, *kwargs.values(), called)]
        return self._executor._submit(self._pickler, operator.call, self._pickler.arguments((batch,), {}, parts), function)

    def retrieve_result_callback(self, future: Future[Any]) -> Any:
        return future.result()

    def stop_call(self) -> None:
        self._pickler = None

    def abort_everything(self, ensure_ready: bool = True) -> None:
        for future in list(self._futures):
            future.cancel()


def register() -> None:
    joblib.register_parallel_backend("idlegrid", GridBackend)
