"""The public Executor."""

import atexit
import concurrent.futures
import contextlib
import datetime
import functools
import importlib
import inspect
import math
import operator
import os
import sys
import time
import weakref
from collections.abc import Callable, Hashable, Iterable, Iterator
from concurrent.futures import Future
from types import TracebackType
from typing import Any, ParamSpec, TypeVar

from ._calls import Call, Function
from ._environment import Environment
from ._files import FileAccess, PathLike, expand
from ._fingerprint import digest_files, fingerprint
from ._named import NamedMap
from ._notice import evidence
from ._pickling import CallPickler, Pickled, name_of
from ._prepare import Preparer, Settings
from ._progress import Progress, listing
from ._risks import Risks
from ._runner_settings import Snapshot, read_settings
from ._scheduler import Policy, Scheduler
from ._sent import Destination, Sent
from ._server import INTERRUPT_SECONDS, Server, error_of
from ._state import Env, Variables
from ._windows import IS_WINDOWS

P = ParamSpec("P")
T = TypeVar("T")

_schedulers: weakref.WeakKeyDictionary[Scheduler, int] = weakref.WeakKeyDictionary()  # with the ID of the owning process


class Executor(concurrent.futures.Executor):
    """Runs calls on the grid, with the login of gridctl.

    memory, cores, timeout, retries, group, platforms, packages, wheels and inputs are the keys of job.yaml. The limits apply
    to each call; timeout may also be a number of seconds.

    max_workers: the most calls that run at the same time. By default, calls use the whole grid, and continue while this
        computer sleeps.
    initializer, initargs: a function and its arguments, called in each process on the PCs before it runs the first call of a function.
    env: the environment variables to send: their names, or a mapping from names to values.
    send_folder: also send the other files of the current folder, except hidden and private ones. By default, a terminal or notebook asks
        once, and an unattended script gets a GridError if the folder has such files.
    replace_files: let the files that calls write overwrite files with other contents in the current folder.
    exclude: packages that are not installed on the PCs, although the calls' code imports them.
    root: a folder above the current one that takes its place as the job's folder, so that calls can use paths such as ../data.
    allow: folders outside the current one from which files may be sent.
    accept_risks: the files, globs and variables that may be sent although they look private, and the names of the risks to results
        that raise no RiskError, such as "missing:.env". It adds no file to the calls.
    trust_results: unpickle results of any type, and accept files with code. That lets the PC which made a result run code on this machine.
    local: run the calls on this machine, in the same sandbox and environment, without a grid or a login.
    context: the name of a gridctl login other than the current one.
    progress: show progress on standard error. Warnings and notes about results always appear.
    """

    # Dask and joblib keep only this many calls waiting. The executor needs many to fill its jobs.
    _max_workers = 4096

    def __init__(
        self, max_workers: int | None = None, *, initializer: Callable[..., object] | None = None, initargs: Iterable[object] = (),
        env: Env = (), replace_files: bool = False,
        memory: str | None = None, cores: int | None = None, timeout: str | float | datetime.timedelta | None = None,
        retries: int | None = None, group: str | None = None, platforms: str | Iterable[str] = (), packages: str | Iterable[str] = (),
        wheels: PathLike | Iterable[PathLike] = (), exclude: str | Iterable[str] = (), inputs: PathLike | Iterable[PathLike] = (),
        allow: PathLike | Iterable[PathLike] = (), trust_results: bool = False, local: bool = False, context: str | None = None,
        progress: bool = True, send_folder: bool | None = None, accept_risks: PathLike | Iterable[PathLike] = (),
        root: PathLike | None = None,
    ) -> None:
        switches = {"trust_results": trust_results, "replace_files": replace_files, "send_folder": send_folder is not None and send_folder}
        for name, switch in switches.items():
            if not isinstance(switch, bool):
                raise TypeError(f"{name} must be True or False, not {switch!r}")
        if max_workers is not None and operator.index(max_workers) <= 0:
            raise ValueError("max_workers must be greater than 0")
        if initializer is not None and not callable(initializer):
            raise TypeError("initializer must be a callable")
        variables = Variables(env)
        if isinstance(timeout, datetime.timedelta):
            timeout = timeout.total_seconds()
        settings = {
            "memory": memory, "cores": cores, "timeout": f"{timeout}s" if isinstance(timeout, (int, float)) else timeout,
            "retries": retries, "group": group, "platforms": _as_list(platforms) or None, "env": variables.for_job_file() or None,
        }
        access, input_patterns = FileAccess(_as_list(allow), root), _as_list(inputs)
        destination = Destination(local, context, group)
        for_calls = Settings(access, access.locate_inputs(input_patterns), send_folder, destination, variables,
                             initializer and functools.partial(initializer, *initargs), is_public=group is None and not local,
                             leaves_windows=IS_WINDOWS and not local and settings["platforms"] != ["win-64"])
        wheel_patterns = _as_list(wheels)
        wheel_files, accepted = expand(wheel_patterns, "wheels"), list(map(os.fspath, _as_list(accept_risks)))
        named = [paths[0] for paths in (input_patterns, wheel_patterns) if len(paths) == 1]  # A longer list may come from glob.glob.
        self._block = contextlib.ExitStack()
        self._group = group
        self._trusted = trust_results
        self._progress = Progress(progress)
        self._server = Server(local, context)
        self._risks = Risks(self._server, self._progress, accepted, for_calls.is_public)
        try:
            given: dict[str, object] = {key: value for key, value in settings.items() if value is not None}
            self._environment = Environment(self._server, self._risks, given, _as_list(packages), wheel_files, _as_list(exclude))
            self._sent = Sent(self._server, self._progress, variables.names, destination, named, wheel_files, accepted)
        except BaseException:
            self._server.close()
            raise
        self._preparer = Preparer(self._server, self._progress, self._risks, for_calls)
        policy = Policy(trust_results, local, replace_files, max_workers)
        self._scheduler = Scheduler(self._server, self._environment, self._progress, self._risks, self._sent, self._preparer.unsent, policy)
        _schedulers[self._scheduler] = os.getpid()
        weakref.finalize(self, self._scheduler.close).atexit = False

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Queue fn(*args, **kwargs). The future stays pending, and can be cancelled, until its outcome arrives."""
        pickler = self._new_pickler()
        return self._submit(pickler, fn, pickler.arguments(args, kwargs), fn, read_settings())

    def map(
        self, fn: Callable[..., T], *iterables: Iterable[Any], timeout: float | None = None, chunksize: int = 1,
        buffersize: int | None = None, name: str | None = None, ignore_changes: bool = False,
    ) -> Iterator[T]:
        """Return the results of fn for each item, in order. chunksize is ignored, because chunks follow the measured time.

        A map with a name keeps running when this process ends, and saves its results. Calling it again resumes it, and is an
        error if the function, arguments or files have changed, unless ignore_changes is set.
        """
        if buffersize is not None:  # Python 3.14 added it.
            if name is not None:
                raise ValueError("a named map is submitted whole, so it takes no buffersize")
            options: dict[str, Any] = {"timeout": timeout, "buffersize": buffersize}
            return super().map(fn, *map(self._buffered, iterables), **options)
        deadline = None if timeout is None else time.monotonic() + timeout
        named = None if name is None else NamedMap(name)
        pickler, items = self._new_pickler(), list(zip(*iterables))
        if not items:
            return iter(())
        snapshot = read_settings()
        calls = self._preparer.prepare(pickler, fn, [pickler.arguments(args, {}) for args in items], snapshot)
        for call in calls:
            call.item = call.index
        if named is None:
            self._admit(calls[0].function)
            self._scheduler.add(_backlog_key(fn, snapshot), calls)
        else:
            self._start_named(named, fn, items, calls, ignore_changes, deadline)
        return _in_order([call.future for call in calls], deadline)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Refuse further calls. cancel_futures, and Ctrl-C while waiting, also stop the running ones, except those of named maps.

        After waiting, raise a RiskError that no future or map has raised.
        """
        _finish(self._scheduler, wait, cancel_futures)
        if wait:
            self._scheduler.raise_unseen_risk()

    def __call__(self, graph: object, keys: object, **arguments: Any) -> Any:
        """Compute a Dask graph. Dask calls this for compute(scheduler=executor), with the other arguments of compute."""
        # Dask ignores arguments that it does not know, and passes them only to a scheduler that is callable.
        if misplaced := arguments.keys() & OPTIONS:
            raise TypeError(f"Dask cannot apply {', '.join(sorted(misplaced))}\nhint: pass the grid's options to idlegrid.Executor")
        with self._scheduler.feeders.feeding("Dask starts each task from here, when its inputs have arrived"):
            # An import statement would make Dask a requirement of calls that use this package.
            return importlib.import_module("dask.local").get_async(self.submit, self._max_workers, graph, keys, **arguments)

    def __enter__(self) -> "Executor":
        # Dask chooses how to shuffle before it calls the scheduler, and its default needs a shared folder.
        config = sys.modules.get("dask.config")
        if config and not config.get("dataframe.shuffle.method", None):
            self._block.enter_context(config.set({"dataframe.shuffle.method": "tasks"}))
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        self._block.close()
        if error is None:
            return self.shutdown()
        self._scheduler.stop_following_named()
        _finish(self._scheduler, wait=True, cancel=isinstance(error, KeyboardInterrupt))

    def __reduce__(self) -> str:
        raise TypeError("an Executor cannot be pickled, and calls cannot submit further calls")

    def _buffered(self, items: Iterable[T]) -> Iterator[T]:
        with self._scheduler.feeders.feeding("map reads further items as results arrive; omit buffersize= to send them all"):
            for item in items:  # yield from would close the caller's generator.
                yield item

    def _new_pickler(self) -> CallPickler:
        self._scheduler.check_open()
        return self._preparer.new_pickler()

    def _admit(self, function: Function, ask: bool = True) -> None:
        """Check that a function's packages exist, that its files and values may be sent, and that its calls lack none."""
        self._environment.require(function.distributions, set(function.references.modules), functools.partial(self._sent.add, function, ask))
        self._sent.add(function, ask)
        self._risks.notify(*function.notices)

    def _submit(self, pickler: CallPickler, fn: Callable[..., T], arguments: Pickled, timed_as: object, snapshot: Snapshot) -> Future[T]:
        [call] = self._preparer.prepare(pickler, fn, [arguments], snapshot, name_of(timed_as))
        self._admit(call.function)
        self._scheduler.add(_backlog_key(timed_as, snapshot), [call])
        return call.future

    def _start_named(
        self, named: NamedMap, fn: object, items: Iterable[object], calls: list[Call], ignore_changes: bool, deadline: float | None,
    ) -> None:
        function = calls[0].function
        if errors := self._preparer.unsent.check([function]):
            self._preparer.unsent.forget(function)
            raise errors[function]
        if not named.folder.exists():  # A map that cannot start leaves nothing to forget.
            self._admit(function)
        self._open_named(named, fn, items, calls, ignore_changes)
        calls = sorted(calls, key=lambda call: call.index)
        # An executor saves a job's results before it removes the job, so reading the jobs first misses no finished call.
        jobs = named.unsealed_jobs(len(calls))
        for index, result, printed in named.saved_results(len(calls)):
            calls[index].print_output(printed)
            calls[index].deliver(result, self._trusted)
        if unfinished := {call.index for call in calls if not call.future.done()}:
            on_grid = {index for units in jobs.values() for unit in units for index in unit}
            self._admit(function, ask=ignore_changes or not unfinished <= on_grid)
        try:
            _result(self._scheduler.add_named(named, calls, jobs), deadline)
        except BaseException:
            for call in calls:
                call.future.cancel()
            raise

    def _open_named(self, named: NamedMap, fn: object, items: Iterable[object], calls: list[Call], ignore_changes: bool) -> None:
        """Give each call its index in the saved map."""
        function, originals = calls[0].function, named.originals()
        files = {*function.attachments, *(file for call in calls for file in call.arguments.attachments)} - {*function.of_other_calls}
        own_files = (file for file in files if not file.name.startswith(__package__ + "/"))  # An upgrade is not a change.
        digests = fingerprint(fn, items, digest_files(own_files, originals), function.own_modules)
        new_files = set(function.other_files or ()) - named.first_other_files(function.other_files)
        members = digest_files((member for file in files for member in file.members if member.name not in new_files), originals)
        context = fingerprint(function.settings, (), members, function.own_modules)[0] if function.settings or members else ""
        for call, index in zip(calls, named.open(*digests, ignore_changes, self._group, context)):
            call.index = index
        function.stdout.format = named.text_format(function.stdout.format)
        if unseen := sorted(new_files - {name for name, _ in originals}):
            self._risks.notify(evidence("unknown", f"the map {named.name} was started without {listing(unseen)}",
                                        f"if its calls read such a file, call idlegrid.forget({named.name!r})"))
        if named.lacks_context:
            self._risks.notify(evidence("may-differ", f"an earlier release started the map {named.name} without the folders, companion "
                                        "files or settings that its calls get now", f"to compute it again, call idlegrid.forget({named.name!r})"))


OPTIONS = tuple(inspect.signature(Executor).parameters)


def forget(name: str, *, context: str | None = None) -> None:
    """Cancel the jobs of a named map of the current folder, and delete its saved results. An unknown name is not an error."""
    named = NamedMap(name)
    for scheduler in list(_schedulers):
        scheduler.cancel(lambda other: other is not None and other.folder == named.folder)
    if jobs := named.job_names():
        with contextlib.closing(Server(False, context)) as server:
            for event in (event for job in jobs for event in server.follow("attach", job=job)):
                if event["event"] == "submitted":
                    server.send("cancel", event["id"])
                elif event["event"] == "error" and event["kind"] != "not_found":
                    raise error_of(event)
    named.delete()


def _as_list(value: Any) -> list[Any]:
    return [value] if isinstance(value, (str, os.PathLike)) else list(value)


def _backlog_key(fn: Any, snapshot: Snapshot) -> Hashable:
    """Only calls with equal keys share a unit. Its files return to one folder, and its process has one set of settings."""
    return os.getcwd(), snapshot.settings, getattr(fn, "__code__", None) or name_of(fn)


def _in_order(futures: list[Future[T]], deadline: float | None) -> Iterator[T]:
    futures.reverse()
    try:
        while futures:
            _result(futures[-1], deadline)
            yield futures.pop().result()  # No reference to the result remains here.
    finally:
        for future in futures:
            future.cancel()


def _result(future: Future[T], deadline: float | None) -> T:
    while not future.done():
        remaining = math.inf if deadline is None else deadline - time.monotonic()
        if remaining <= 0:
            raise TimeoutError("the map's timeout has passed")
        concurrent.futures.wait([future], min(remaining, INTERRUPT_SECONDS))
    return future.result()


def _finish(scheduler: Scheduler, wait: bool, cancel: bool) -> None:
    scheduler.close()
    if cancel:
        scheduler.cancel()
    try:
        while wait and not scheduler.join(INTERRUPT_SECONDS):
            pass
    except KeyboardInterrupt:
        scheduler.cancel()
        scheduler.join()
        raise


@atexit.register
def _finish_all() -> None:
    """Wait for unnamed calls, like the standard executors, unless the program ends with an error or Ctrl-C."""
    own = [scheduler for scheduler, process in list(_schedulers.items()) if process == os.getpid()]
    for scheduler in own:
        scheduler.stop_following_named()
        _finish(scheduler, wait=True, cancel=hasattr(sys, "last_value") or "ipykernel" in sys.modules)
    for scheduler in () if hasattr(sys, "last_value") else own:
        scheduler.raise_unseen_risk()  # Python prints it, but keeps the exit code.
