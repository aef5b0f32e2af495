"""The joblib backend. It takes the options of Executor from parallel_config, parallel_backend and Parallel.

Inner options override outer ones. An option that cannot be applied raises an error, because ignoring one such as group would send
confidential work to every PC.
"""

import copy
import functools
import inspect
import operator
import os
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import joblib
from joblib.parallel import FallbackToBackend, ParallelBackendBase

from ._errors import GridError
from ._executor import OPTIONS, Executor
from ._imports import distributions_of
from ._pickling import CallPickler, OptionalCategory
from ._runner_settings import Snapshot, read_settings

# The parallel steps of these scikit-learn packages return scores. Most others return fitted estimators.
SCORING_PACKAGES = ("sklearn.model_selection.", "sklearn.inspection.", "sklearn.feature_selection.")
# Parallel passes these to every backend. They tune local worker processes, and context is that of multiprocessing.
LOCAL_ARGUMENTS = ("context", "max_nbytes", "mmap_mode", "prefer", "temp_folder", "verbose")


class NestingLevel(int):
    """A nesting level that carries the options of the enclosing blocks.

    The level is the only state that joblib passes from a backend to the ones inside it. It also passes through other backends, and
    into their worker threads and processes, where joblib adds 1 to it.
    """

    options: dict[str, Any]

    @classmethod
    def carrying(cls, level: int, options: dict[str, Any]) -> "NestingLevel":
        result = cls(level)
        result.options = options
        return result

    def __add__(self, other: int) -> "NestingLevel":
        return self.carrying(int(self) + other, self.options)


class GridBackend(ParallelBackendBase):  # type: ignore[misc]
    default_n_jobs = -1
    supports_retrieve_callback = True

    def __init__(self, nesting_level: int | None = None, **options: Any) -> None:
        if not hasattr(joblib, "parallel_config"):
            raise GridError(f"the idlegrid backend needs joblib 1.3 or later, not {joblib.__version__}", "unsupported")
        _refuse_discarded_context()
        self._options = _checked(options)
        super().__init__(nesting_level=nesting_level)
        self._executor: Executor | None = None  # It serves all loops of a parallel_config block, and ends with the backend.
        self._local = ThreadPoolExecutor(os.cpu_count())
        self._pickler: CallPickler | None = None  # of the current loop
        self._pickled = 0
        self._snapshot = Snapshot((), [])  # of the current loop, whose later tasks are submitted from another thread
        self._futures: set[Future[Any]] = set()

    @property
    def nesting_level(self) -> int | None:
        # Reading the level is the only use that joblib makes of an existing backend before it discards options, so check them here.
        _refuse_discarded_context()
        block = _arguments_of(joblib.parallel_config.__init__)
        if block.get("backend") is self:
            if block["backend_params"]:  # joblib refuses this itself from version 1.5.
                raise ValueError('parallel_config takes options only with backend="idlegrid", not with a backend instance')
            if self._level is not None:  # Otherwise joblib sets the level next.
                self._require_enclosing_options()
        return None if self._level is None else NestingLevel.carrying(self._level, self._options)

    @nesting_level.setter
    def nesting_level(self, level: int | None) -> None:
        self._level = None if level is None else int(level)
        self._options = _options_of(level) | self._options

    def _require_enclosing_options(self) -> None:
        """Refuse to run inside a block whose options this backend has not inherited, because it was set up elsewhere."""
        active = getattr(joblib.parallel._backend, "config", {}).get("backend")
        if active is not self and (missing := _options_of(getattr(active, "nesting_level", None)).keys() - self._options.keys()):
            raise ValueError(f"this backend or Parallel was created outside the enclosing parallel_config, and would ignore its "
                             f"{', '.join(sorted(missing))}\nhint: create it inside the block")

    def configure(self, n_jobs: int = 1, parallel: object = None, require: str | None = None, **arguments: Any) -> int:
        if require is not None:
            raise ValueError(f"the idlegrid backend cannot provide require={require!r}")
        if options := {name: value for name, value in arguments.items() if name not in LOCAL_ARGUMENTS}:
            raise FallbackToBackend(LoopBackend(self.nesting_level, **options))
        return self.effective_n_jobs(n_jobs)

    def start_call(self) -> None:
        self._require_enclosing_options()
        self._snapshot = read_settings()

    def get_nested_backend(self) -> tuple[Any, int | None]:
        backend, n_jobs = super().get_nested_backend()
        backend.nesting_level = int(backend.nesting_level)  # It is sent to the PCs, which do not have this package.
        return backend, n_jobs

    def _nested_block(self) -> Any:
        """Return a block that passes the options on to user code which runs in this package's threads."""
        backend, n_jobs = super().get_nested_backend()
        return joblib.parallel_config(backend=backend, n_jobs=n_jobs)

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
            self._update_feeder(callback)
            future.add_done_callback(functools.partial(self._call_back, callback))
        return future

    apply_async = submit  # its name before joblib 1.5

    def _call_back(self, callback: Callable[[Future[Any]], None], future: Future[Any]) -> None:
        with self._nested_block():  # The callback advances the user's generator of tasks.
            callback(future)
        self._update_feeder(callback)

    def _update_feeder(self, callback: object) -> None:
        """Record whether the callback's loop keeps tasks back. joblib has no public way to ask that."""
        if self._executor is None:
            return
        loop = getattr(getattr(callback, "parallel", None), "__dict__", {})
        has_items = loop.get("_original_iterator") is not None and not loop.get("_aborting")
        if has_items and loop.get("n_dispatched_tasks", 0) >= loop.get("_pre_dispatch_amount", 0):
            self._executor._scheduler.feeders.add(id(self), 'joblib sends further tasks as results arrive; pre_dispatch="all" sends them all')
        else:
            self._executor._scheduler.feeders.discard(id(self))

    def _run_locally(self, batch: Any) -> list[Any]:
        with self._nested_block():
            return [function(*args, **kwargs) for function, args, kwargs in batch.items]

    def _is_local_step(self, function: object) -> bool:
        if type(function).__module__.startswith("sklearn.") and getattr(function, "function", None) is getattr:
            return True  # A forest reads an attribute of each of its trees.
        module = f"{getattr(function, '__module__', '')}."
        # The final fit of a search must not fail on a pipeline whose steps would come back as untrusted estimators.
        return module.startswith("sklearn.") and not module.startswith(SCORING_PACKAGES) and not self._options.get("trust_results")

    def _start(self, batch: Any) -> Future[Any]:
        function = batch.items[0][0]
        if self._is_local_step(function):
            return self._local.submit(self._run_locally, batch)
        batch = copy.copy(batch)
        batch.items = [(_with_optional_filters(called), args, kwargs) for called, args, kwargs in batch.items]
        self._executor = self._executor or Executor(**self._options)
        if self._pickler is None or self._pickled == Executor._max_workers:  # A pickler keeps its values in memory.
            self._pickler, self._pickled = self._executor._new_pickler(), 0
        self._pickled += 1
        parts = [part for called, args, kwargs in batch.items for part in (*args, *kwargs.values(), called)]
        return self._executor._submit(self._pickler, operator.call, self._pickler.arguments((batch,), {}, parts), function, self._snapshot)

    def retrieve_result_callback(self, future: Future[Any]) -> Any:
        return future.result()

    def stop_call(self) -> None:
        self._pickler = None

    def abort_everything(self, ensure_ready: bool = True) -> None:
        for future in list(self._futures):
            future.cancel()


class LoopBackend(GridBackend):
    """The backend of one Parallel that has options of its own, which must not affect the other loops of its block."""

    def configure(self, n_jobs: int = 1, parallel: object = None, require: str | None = None, **arguments: Any) -> int:
        return self.effective_n_jobs(n_jobs)


def _with_optional_filters(function: Any) -> Any:
    """scikit-learn sends all warning filters with each task. Their packages, such as IPython, must not become requirements."""
    if not type(function).__module__.startswith("sklearn.") or not getattr(function, "warning_filters", None):
        return function
    function = copy.copy(function)
    function.warning_filters = [tuple(_optional(part) if isinstance(part, type) else part for part in entry)
                                for entry in function.warning_filters]
    return function


@functools.cache
def _optional(category: type) -> object:
    return OptionalCategory(category) if category.__module__ != "__main__" and distributions_of(category.__module__) else category


def _checked(options: dict[str, Any]) -> dict[str, Any]:
    """Refuse unknown options. Drop those that are None, so that they are inherited, and copy iterators, which may be read repeatedly."""
    if unknown := options.keys() - OPTIONS:
        raise TypeError(f"the idlegrid backend has no option {', '.join(sorted(unknown))}\nhint: its options are {', '.join(OPTIONS)}")
    return {name: list(value) if isinstance(value, Iterable) and not isinstance(value, (str, Mapping)) else value
            for name, value in options.items() if value is not None}


def _options_of(level: int | None) -> dict[str, Any]:
    return level.options if isinstance(level, NestingLevel) else {}


def _refuse_discarded_context() -> None:
    """Parallel replaces its argument context with a multiprocessing context, so configure never receives the name of the login."""
    if _arguments_of(joblib.Parallel.__init__).get("backend_kwargs", {}).get("context") is not None:
        raise TypeError('Parallel cannot pass context to the idlegrid backend\n'
                        'hint: use joblib.parallel_config(backend="idlegrid", context=...)')


def _arguments_of(function: Callable[..., object]) -> dict[str, Any]:
    """Return the local variables of this thread's innermost running call of function, or an empty dict if there is none."""
    frame = inspect.currentframe()
    while frame and frame.f_code is not function.__code__:
        frame = frame.f_back
    return dict(frame.f_locals) if frame else {}


def register() -> None:
    joblib.register_parallel_backend("idlegrid", GridBackend)
