"""The interface of multiprocessing.Pool, on top of the Executor."""

import atexit
import functools
import mmap
import multiprocessing
import operator
import os
import pickle
import sys
import threading
import weakref
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Future
from multiprocessing.context import BaseContext
from typing import Any, Generic, TypeVar

from ._errors import GridError, RiskError
from ._executor import Executor, _backlog_key, _finish
from ._failures import CallFuture, Failures
from ._notice import evidence, info, warning
from ._pickling import CallPickler, Pickled, References, name_of
from ._runner_settings import read_settings
from ._windows import wait_steps

S = TypeVar("S")
T = TypeVar("T")
ErrorCallback = Callable[[BaseException], object] | None

# imap stops reading its iterable, which may be endless, while this many of its calls are unfinished.
READ_AHEAD = 20_000
# An item of imap waits this long for others, so that the function is pickled once for all of them.
BATCH_SECONDS = 0.2

_SHARING_MODULES = frozenset("multiprocessing." + name for name in (
    "connection", "heap", "managers", "queues", "shared_memory", "sharedctypes", "synchronize"))

_pools: "weakref.WeakKeyDictionary[Pool, int]" = weakref.WeakKeyDictionary()  # with the ID of the owning process


class Pool:
    """Runs calls on the grid, with the methods of multiprocessing.Pool.

    processes: the most calls that run at the same time. By default, calls use the whole grid.
    initializer, initargs: a function and its arguments, called in each process on the PCs before it runs the first call of a function.
    maxtasksperchild: 1 gives each call a new process. Other numbers have no effect, and give a note.
    context: the name of a gridctl login. A context of multiprocessing has no effect.
    options: those of Executor, such as memory, timeout and group.

    chunksize is ignored, because chunks follow the measured time. Calls cannot share queues, locks or memory.
    """

    def __init__(
        self, processes: int | None = None, initializer: Callable[..., object] | None = None, initargs: Iterable[object] = (),
        maxtasksperchild: int | None = None, context: str | BaseContext | None = None, **options: Any,
    ) -> None:
        if processes is not None and processes < 1:
            raise ValueError("processes must be at least 1")
        if maxtasksperchild is not None and (not isinstance(maxtasksperchild, int) or maxtasksperchild < 1):
            raise ValueError("maxtasksperchild must be None, or an integer of at least 1")
        login = None if isinstance(context, BaseContext) else context
        self._executor = Executor(processes, initializer=initializer, initargs=initargs, context=login, **options)
        self._notify = self._executor._risks.notify
        self._isolates_calls = maxtasksperchild == 1
        self._changed = threading.Condition()  # guards the fields below, and those of the pool's results
        self._closed = self._terminated = False
        self._readers = 0  # the threads that still read an iterable of imap
        _pools[self] = os.getpid()
        if processes is not None:
            self._notify(info(f"processes={processes} limits the calls that run at the same time", "omit it to use the whole grid"))
        if maxtasksperchild not in (None, 1):
            self._notify(evidence("may-differ", f"maxtasksperchild={maxtasksperchild} has no effect, so a process may run more calls",
                                  "maxtasksperchild=1 gives each call a new process"))

    def apply(self, func: Callable[..., T], args: Iterable[Any] = (), kwds: Mapping[str, Any] = {}) -> T:
        """Return func(*args, **kwds)."""
        return self.apply_async(func, args, kwds)._get_or_cancel()

    def apply_async(
        self, func: Callable[..., T], args: Iterable[Any] = (), kwds: Mapping[str, Any] = {},
        callback: Callable[[T], object] | None = None, error_callback: ErrorCallback = None,
    ) -> "AsyncResult[T]":
        """Start func(*args, **kwds). Callbacks run in a background thread, and delay other results until they return."""
        batch = _Batch(self, func)
        result: AsyncResult[T] = AsyncResult(self, [batch.add(args, kwds)], operator.itemgetter(0), callback, error_callback)
        batch.send()
        return result

    def map(self, func: Callable[[S], T], iterable: Iterable[S], chunksize: int | None = None) -> list[T]:
        """Return func(item) for each item. After all calls have ended, raise the error of the first item that failed."""
        return self.map_async(func, iterable)._get_or_cancel()

    def map_async(
        self, func: Callable[[S], T], iterable: Iterable[S], chunksize: int | None = None,
        callback: Callable[[list[T]], object] | None = None, error_callback: ErrorCallback = None,
    ) -> "AsyncResult[list[T]]":
        """Start a map. As in multiprocessing, an empty one calls no callback."""
        return self.starmap_async(func, zip(iterable), chunksize, callback, error_callback)

    def starmap(self, func: Callable[..., T], iterable: Iterable[Iterable[Any]], chunksize: int | None = None) -> list[T]:
        """Like map, but call func(*item)."""
        return self.starmap_async(func, iterable)._get_or_cancel()

    def starmap_async(
        self, func: Callable[..., T], iterable: Iterable[Iterable[Any]], chunksize: int | None = None,
        callback: Callable[[list[T]], object] | None = None, error_callback: ErrorCallback = None,
    ) -> "AsyncResult[list[T]]":
        """Like map_async, but call func(*item)."""
        batch = _Batch(self, func)
        futures = [batch.add(args, {}, item) for item, args in enumerate(list(iterable))]
        result = AsyncResult(self, futures, lambda values: values, callback, error_callback)
        batch.send()
        return result

    def imap(self, func: Callable[[S], T], iterable: Iterable[S], chunksize: int = 1) -> "IMapIterator[T]":
        """Iterate over func(item) for each item. The iterator can continue after an item's error."""
        return self._imap(func, iterable, chunksize, ordered=True)

    def imap_unordered(self, func: Callable[[S], T], iterable: Iterable[S], chunksize: int = 1) -> "IMapIterator[T]":
        """Like imap, but in the order in which the results arrive."""
        return self._imap(func, iterable, chunksize, ordered=False)

    def close(self) -> None:
        """Refuse further calls, and let the others finish."""
        with self._changed:
            self._closed = True
            if not self._readers:
                self._executor._scheduler.close()

    def terminate(self) -> None:
        """Refuse further calls, and cancel the unfinished ones."""
        with self._changed:
            self._closed = self._terminated = True
            self._changed.notify_all()
        in_callback = threading.current_thread() is self._executor._scheduler._thread
        _finish(self._executor._scheduler, wait=not in_callback, cancel=True)

    def join(self) -> None:
        """Wait for all calls and their callbacks. Raise a RiskError that no result has raised."""
        if not self._closed:
            raise ValueError("the pool is still running; call close() or terminate() before join()")
        try:
            self._wait(lambda: self._terminated or not self._readers)
            self._executor.shutdown()
        except KeyboardInterrupt:
            self.terminate()
            raise

    def __enter__(self) -> "Pool":
        self._check_open()
        return self

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        self.terminate()
        if error is None:
            self._executor._scheduler.raise_unseen_risk()

    def __reduce__(self) -> str:
        raise NotImplementedError("a Pool cannot be pickled, and calls cannot submit further calls")

    def _check_open(self) -> None:
        if self._closed:
            raise ValueError("Pool not running")

    def _wait(self, is_done: Callable[[], object], timeout: float | None = None, is_coming: Callable[[], bool] = lambda: False) -> bool:
        """Report whether is_done holds in time. It waits in steps, because Ctrl-C does not interrupt a lock on Windows.

        is_coming reports whether is_done will hold even in a terminated pool.
        """
        steps = wait_steps(timeout)
        with self._changed:
            while not is_done():
                if timeout is None and self._terminated and not is_coming():  # multiprocessing would wait forever.
                    raise GridError("the pool was terminated before this result arrived\n"
                                    "hint: read results inside the with block, or end it with close() and join()", "cancelled")
                if (step := next(steps, None)) is None:
                    return False
                self._changed.wait_for(is_done, step)
        return True

    def _imap(self, func: Callable[[S], T], iterable: Iterable[S], chunksize: int, ordered: bool) -> "IMapIterator[T]":
        if chunksize < 1:
            raise ValueError(f"chunksize must be at least 1, not {chunksize}")
        results: IMapIterator[T] = IMapIterator(self, ordered)
        if _can_read_at_once(iterable):
            batch = _Batch(self, func)
            for item, value in enumerate(iterable):
                results._add(batch.add((value,), {}, item))
            batch.send()
            results._has_all_items = True
        else:
            stream = _Stream(self, func)
            with self._changed:
                threading.Thread(target=self._read, args=(iterable, stream, results), name="idlegrid-imap", daemon=True).start()
                self._readers += 1
        return results

    def _read(self, iterable: Iterable[object], stream: "_Stream", results: "IMapIterator[Any]") -> None:
        """Read an iterable that may block, for example until the script has seen an earlier result."""
        try:
            with self._executor._scheduler.feeders.feeding("imap is still reading its iterable; pass a list to send all items"):
                for item, value in enumerate(iterable):
                    results._add(stream.add((value,), {}, item))
                    self._wait(lambda: self._terminated or results._unfinished < READ_AHEAD)
                    if self._terminated:
                        break
        except BaseException as error:  # It takes the place of the next item.
            results._add(stream.failed(error))
        finally:
            stream.send()
            with self._changed:
                results._has_all_items = not self._terminated
                self._readers -= 1
                self._changed.notify_all()
                if self._closed:
                    self.close()


class AsyncResult(Generic[T]):
    """The result of Pool.apply_async, map_async or starmap_async."""

    def __init__(self, pool: Pool, futures: list[CallFuture], combine: Callable[[list[Any]], T],
                 callback: Callable[[T], object] | None, error_callback: ErrorCallback) -> None:
        self._pool, self._futures, self._combine = pool, futures, combine
        self._callback, self._error_callback = callback, error_callback
        self._unfinished, self._is_ready = len(futures), not futures
        self._failed: CallFuture | None = None
        if not futures:
            self._value = combine([])
        for future in futures:
            future.add_done_callback(self._finished)

    def ready(self) -> bool:
        """Report whether the calls and the callback have ended."""
        return self._is_ready

    def successful(self) -> bool:
        """Report whether no call has failed. Raise ValueError if the result is not ready."""
        if not self._is_ready:
            raise ValueError("the result is not ready")
        return self._failed is None

    def wait(self, timeout: float | None = None) -> None:
        """Wait until the result is ready, or for timeout seconds."""
        self._pool._wait(self.ready, timeout, is_coming=lambda: not self._unfinished)

    def get(self, timeout: float | None = None) -> T:
        """Return the value, or raise the call's error. Raise multiprocessing.TimeoutError after timeout seconds."""
        self.wait(timeout)
        if not self._is_ready:
            raise multiprocessing.TimeoutError
        if self._failed and isinstance(error := self._failed.exception(), RiskError):
            raise error.replacing(lambda: self._combine(list(map(_despite_risk, self._ended))))
        if self._failed:
            self._failed.result()  # raises its error
        return self._value

    def _get_or_cancel(self) -> T:
        try:
            return self.get()
        finally:  # After Ctrl-C, the script has no way to get these results.
            for future in self._futures:
                future.cancel()

    def _finished(self, future: Future[Any]) -> None:
        with self._pool._changed:
            self._unfinished -= not future.cancelled()
            if self._unfinished:
                return
        futures, self._futures = self._futures, []  # They refer to this object.
        self._failed = next((future for future in futures if future.has_failed()), None)
        self._ended = futures if self._failed else []
        try:
            if self._failed is None:
                self._value = self._combine([future.result() for future in futures])
                if self._callback is not None:
                    self._callback(self._value)
            elif self._error_callback is not None and (error := self._failed.exception()) is not None:
                self._error_callback(error)
        finally:  # The future logs a callback's exception.
            with self._pool._changed:
                self._is_ready = True
                self._pool._changed.notify_all()


class IMapIterator(Generic[T]):
    """The results of Pool.imap or imap_unordered."""

    def __init__(self, pool: Pool, ordered: bool) -> None:
        self._pool, self._ordered = pool, ordered
        self._unread: deque[Future[T]] = deque()  # if unordered, only the finished ones
        self._unfinished = 0
        self._has_all_items = False

    def __iter__(self) -> "IMapIterator[T]":
        return self

    def __next__(self) -> T:
        return self.next()

    def next(self, timeout: float | None = None) -> T:
        """Return the next value, or raise its error. Raise multiprocessing.TimeoutError after timeout seconds."""
        with self._pool._changed:
            if not self._pool._wait(self._can_advance, timeout):
                raise multiprocessing.TimeoutError
            if not self._unread:
                raise StopIteration
            return self._unread.popleft().result()

    def _can_advance(self) -> bool:
        if self._unread:
            return self._unread[0].done() and not self._unread[0].cancelled()
        return self._has_all_items and not self._unfinished

    def _add(self, future: Future[T]) -> None:
        with self._pool._changed:
            self._unfinished += 1
            if self._ordered:
                self._unread.append(future)
        future.add_done_callback(self._finished)

    def _finished(self, future: Future[T]) -> None:
        if future.cancelled():
            return
        with self._pool._changed:
            self._unfinished -= 1
            if not self._ordered:
                self._unread.append(future)
            self._pool._changed.notify_all()


class _Batch:
    """Gathers calls of one function for the executor. Unlike Executor.map, it gives each call a future before it is sent."""

    def __init__(self, pool: Pool, func: object) -> None:
        pool._check_open()
        self._pool, self._executor, self._func = pool, pool._executor, func
        self._snapshot, self._failures = read_settings(), Failures()  # Some settings belong to the caller's thread.
        self._clear()

    def add(self, args: Iterable[object], kwds: Mapping[str, object], item: int | None = None) -> CallFuture:
        try:
            arguments = self._pickler_for_item().arguments(tuple(args), dict(kwds))
        except (TypeError, pickle.PicklingError) as error:  # As in multiprocessing, only this call fails.
            self._warn_of_unsent(error)
            return self.failed(error)
        future = CallFuture(name_of(self._func), self._failures)
        self._waiting.append((future, arguments, item))
        return future

    def failed(self, error: BaseException) -> CallFuture:
        future = CallFuture(name_of(self._func), Failures())
        future.set_exception(error)
        return future

    def send(self) -> None:
        if not self._waiting:
            return
        calls = self._executor._preparer.prepare(self._pickler, self._func, [arguments for _, arguments, _ in self._waiting], self._snapshot)
        for call, (future, _, item) in zip(calls, self._waiting):
            call.future, call.item, call.alone = future, item, self._pool._isolates_calls
        self._executor._admit(calls[0].function)
        self._executor._scheduler.add(_backlog_key(self._func, self._snapshot), calls)

    def _clear(self) -> None:
        self._waiting: list[tuple[CallFuture, Pickled, int | None]] = []
        self._pickler = self._executor._preparer.new_pickler()
        self._pickler.references = _UnsharedReferences()

    def _pickler_for_item(self) -> CallPickler:
        return self._pickler

    def _warn_of_unsent(self, error: Exception) -> None:
        """The script may never read the call's result, and the executor does not know the call."""
        if not self._pool._terminated:
            topic = f"a call of {name_of(self._func)} was not sent"
            self._pool._notify(warning(f"{topic}: {error}", topic=topic))


class _Stream(_Batch):
    """A batch that sends itself repeatedly in the background, and so reports all errors through its futures."""

    def __init__(self, pool: Pool, func: object) -> None:
        super().__init__(pool, func)
        self._lock = threading.Lock()

    def add(self, args: Iterable[object], kwds: Mapping[str, object], item: int | None = None) -> CallFuture:
        with self._lock:
            was_empty = not self._waiting
            try:
                future = super().add(args, kwds, item)
            except Exception as error:
                self._warn_of_unsent(error)
                return self.failed(error)
            if was_empty and self._waiting:
                timer = threading.Timer(BATCH_SECONDS, self.send)
                timer.daemon = True
                timer.start()
            return future

    def send(self) -> None:
        with self._lock:
            if self._pool._terminated:
                return
            try:
                super().send()
            except Exception as error:
                self._warn_of_unsent(error)
                for future, _, _ in self._waiting:
                    future.set_exception(error)
            self._clear()

    def _pickler_for_item(self) -> CallPickler:
        """A generator may change an object and yield it again, whereas a pickler remembers the objects that it has seen."""
        pickler, shared = self._executor._preparer.new_pickler(), self._pickler
        pickler.references, pickler.files, pickler.environ = shared.references, shared.files, shared.environ
        return pickler


class _UnsharedReferences(References):
    """Refuses the objects through which local processes communicate. Some would be pickled as useless copies."""

    def add(self, obj: Any) -> None:
        kind: type = type(obj)
        if _is_sharing_class(kind):
            raise GridError(f"the calls use an object of multiprocessing ({kind.__name__}), but PCs cannot share a Queue, Pipe, Lock, "
                            "Value, Array, Manager or memory\nhint: pass plain values and return the results; "
                            "to show progress, use imap_unordered or a callback", "unsupported")
        if _is_shared_array(obj):
            raise GridError("the calls use an array in shared memory, but PCs cannot share memory\n"
                            "hint: return the values, or use array.copy() if calls only read it", "unsupported")
        super().add(obj)


def _despite_risk(future: Future[Any]) -> Any:
    error = future.exception()
    return error.result() if isinstance(error, RiskError) else future.result()


def _can_read_at_once(items: object) -> bool:
    return isinstance(items, (list, tuple)) or isinstance(items, range) and not items[READ_AHEAD:]


@functools.lru_cache
def _is_sharing_class(kind: type) -> bool:
    return any(base.__module__ in _SHARING_MODULES for base in kind.__mro__)


def _is_shared_array(obj: Any) -> bool:
    """Report whether obj is a writable numpy view of a multiprocessing.Array or of SharedMemory."""
    array: Any = getattr(sys.modules.get("numpy"), "ndarray", None)
    if type(obj) is not array or not obj.flags.writeable:
        return False
    while type(obj) in (array, memoryview):  # The pickler has its own rule for a memmap.
        obj = obj.obj if isinstance(obj, memoryview) else obj.base
    holder: type = type(getattr(obj, "_wrapper", None))
    return isinstance(obj, mmap.mmap) or _is_sharing_class(holder)


@atexit.register  # It runs before the executor's handler, which would wait for the calls.
def _terminate_all() -> None:
    for pool, process in list(_pools.items()):
        if process == os.getpid() and not pool._terminated:
            if pool._readers or not all(future.done() for future in list(pool._executor._scheduler._open)):
                pool._notify(warning("the script has ended, so the pool's unfinished calls are cancelled",
                                     "to wait for them, call close() and join()"))
            pool.terminate()
