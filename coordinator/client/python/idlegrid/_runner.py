"""Runs one unit's calls on a PC. It travels with each job, together with the other _runner and _encode modules.

Standard output has the position of each call as it starts, so that the caller can tell which one ended the unit. RESULTS has the
duration, size and encoded outcome of each call. PRINTED has the position, size and standard output of each call that has any, and
PRINTING that of the running call. CHANGED_FILES has the files that the calls wrote, and REPORT describes their other effects.
Standard error has a line "idlegrid: [NAME] CAUSE; REPAIR" for each piece of evidence that the results differ from a run at home.
"""

import contextlib
import importlib
import io
import json
import operator
import os
import pickle
import shutil
import struct
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Any

from ._encode import encode_exception, encode_result
from ._runner_background import has_other_processes, is_in_linux_sandbox, outlive_other_processes, shut_down_pools, stop_daemons
from ._runner_files import Workspace
from ._runner_settings import apply_settings
from ._runner_state import applied, configure_logging, digest_attributes, seed_generators
from ._runner_stdout import START_MARK, Capture

CALLS = "calls.pickle"
PACKAGES = "packages"  # a folder with a zip file of each package from the caller's disk
RESULTS = "results.bin"
CHANGES = "changes"
CHANGED_FILES = CHANGES + "/files"
REPORT = CHANGES + "/report.json"
PRINTED = CHANGES + "/printed.bin"
PRINTING = CHANGES + "/printing"
# With this argument, the calls run in the unit's own working directory, which the sandbox shows at the caller's absolute path.
IN_PLACE = "--in-place"
RECORD = struct.Struct("<dQ")
PRINTED_RECORD = struct.Struct("<QQ")
# No further call starts once the results and the standard output have this size.
MAX_RESULT_BYTES = 128 << 20


class Unpickler(pickle.Unpickler):
    """Resolves the persistent IDs of _pickling. Each call gets its own copy of a stored value."""

    def __init__(self, file: io.BufferedIOBase, workspace: Workspace, values: dict[tuple[str, int], object]) -> None:
        super().__init__(file)
        self._workspace, self._values = workspace, values

    def persistent_load(self, reference: Any) -> object:
        if isinstance(reference, bytes):  # a member of the module os
            return operator.attrgetter(reference.decode())(os)
        if isinstance(reference, str):
            return Path(reference)
        if isinstance(reference, list):
            return _warning_category(*reference)
        return load_value(reference[0], reference[1], self._workspace, self._values)


def load_value(key: str, serial: int, workspace: Workspace, values: dict[tuple[str, int], Any]) -> Any:
    if (key, serial) not in values:
        with workspace.find(key).open("rb") as file:
            values[key, serial] = Unpickler(file, workspace, values).load()
    return values[key, serial]


class _AbsentWarning(Warning):
    """Stands in for a category of a package that is not installed, and so is never issued."""


def _warning_category(module: str, name: str) -> object:
    try:
        return getattr(importlib.import_module(module), name)
    except (ImportError, AttributeError):
        return _AbsentWarning


class Functions:
    """Loads the calls' functions, and keeps the process in the state that the caller had when it submitted the current one."""

    def __init__(self, workspace: Workspace, capture: Capture) -> None:
        self.digests: dict[str, str] | None = None  # of the modules' attributes before the first call
        self._workspace, self._capture = workspace, capture
        self._loaded: dict[str, Any] = {}
        self._initialized: dict[str, list[type]] = {}  # by function: the script's classes, which its initializer may have changed
        self._state_key, self._undo = "", contextlib.ExitStack()
        self._settings: tuple[tuple[str, bytes], ...] = ()  # All calls of a unit have the same.

    def prepare(self, key: str, state_key: str) -> Any:
        if state_key != self._state_key:
            self._state_key = ""
            self._undo.close()
            state = self._load(state_key)
            with self._capture.loading():
                self._undo.enter_context(applied(state, self._load))
            configure_logging(state)
            self._state_key, self._settings = state_key, state["settings"]
            if self.digests is None:
                self.digests = digest_attributes(state["modules"])
        if key not in self._loaded:
            with self._capture.loading(), self._workspace.find(key).open("rb") as file:
                unpickler: Any = Unpickler(file, self._workspace, {})
                function, initializer = unpickler.load()
            if not self._loaded:  # The function's imports go first, as they usually do in the caller.
                apply_settings(self._settings)
            if initializer is not None:
                initializer()
                parts = unpickler.memo.copy().values()
                self._initialized[key] = [part for part in parts if issubclass(type(part), type) and part.__module__ == "__main__"]
            self._loaded[key] = function
        return self._loaded[key]

    def load_arguments(self, key: str, pickled: bytes) -> Any:
        """An instance of a script's class brings the caller's attributes of that class, which must not undo the initializer."""
        before = [(cls, name, value) for cls in self._initialized.get(key, ()) for name, value in vars(cls).items()]
        with self._capture.loading():
            arguments = Unpickler(io.BytesIO(pickled), self._workspace, {}).load()
        for cls, name, value in before:
            if vars(cls).get(name) is not value:
                setattr(cls, name, value)
        return arguments

    def _load(self, key: str) -> Any:
        return load_value(key, 0, self._workspace, {})


def _register_joblib_backend() -> None:
    """Let a nested loop that names the grid's backend run in this unit."""
    parallel = sys.modules.get("joblib.parallel")
    if parallel is not None:
        parallel.BACKENDS["idlegrid"] = lambda nesting_level=None, **_: parallel.BACKENDS["threading"](nesting_level=nesting_level)


def _unpack_packages() -> None:
    folder = tempfile.mkdtemp()
    for path in Path(PACKAGES).glob("*.zip"):
        import zipfile  # Most units do not need it, and it is slow to import.

        with zipfile.ZipFile(path) as archive:
            archive.extractall(folder)
    sys.path.insert(0, folder)


def format_traceback(error: BaseException) -> str:
    frames = error.__traceback__
    return "".join(traceback.format_exception(type(error), error, frames and frames.tb_next))  # without the runner's frame


def run_unit(unit: Path, positions: int, folder: str = "") -> None:
    """Run the calls in a temporary folder. If they get another, this process has started in /in, and writes its results to /out."""
    time_limit, trusted, calls, start, import_folders = pickle.loads((unit / CALLS).read_bytes())
    workspace, start_folder = Workspace(unit, folder, start), Path("/out") if folder else Path.cwd()
    (start_folder / CHANGES).mkdir()
    capture = Capture(start_folder / PRINTING)
    _unpack_packages()
    sys.path[:0] = dict.fromkeys(str(workspace.folder / name) for name in (start, *import_folders, ""))
    functions, partial = Functions(workspace, capture), start_folder / "results.partial"
    first_started = None
    with partial.open("wb") as output, (start_folder / PRINTED).open("wb") as printed:
        for position, (keys, arguments, own_modules, files, seeds, index, text_format) in enumerate(calls):
            os.write(positions, b"%d\n" % position)
            if not workspace.place(files):
                break
            os.chdir(workspace.folder / start)
            started = time.monotonic()
            try:
                capture.set_format(text_format)
                function = functions.prepare(*keys)
                args, kwargs = functions.load_arguments(keys[0], arguments)
                _register_joblib_backend()
                seed_generators(seeds, index)
                if position == 0:  # Loading the first call imports its packages.
                    started = time.monotonic()
                outcome = encode_result(function(*args, **kwargs), own_modules, trusted)
            except BaseException as error:
                outcome = encode_exception(error, format_traceback(error), own_modules, trusted)
            if first_started is None:
                first_started = started
            ended = time.monotonic()
            output.write(RECORD.pack(ended - started, len(outcome)))
            output.write(outcome)
            output.flush()  # A process that the next call forks must not inherit buffered data.
            if captured := capture.take():
                printed.writelines((PRINTED_RECORD.pack(position, len(captured)), captured))
                printed.flush()
            if ended - first_started >= time_limit or output.tell() + printed.tell() >= MAX_RESULT_BYTES or workspace.is_filling_up():
                break
    used_bytes = partial.stat().st_size + (start_folder / PRINTED).stat().st_size

    def export(folder: Path) -> None:
        report = workspace.export(folder / CHANGED_FILES, used_bytes)
        (folder / REPORT).write_text(json.dumps({**report, "attributes": functions.digests or {}}), encoding="ascii")

    shut_down_pools()
    if late := capture.take():  # It belongs to no call.
        os.write(2, late.removeprefix(START_MARK))
    stamps = workspace.stamps() if is_in_linux_sandbox(start_folder) and has_other_processes() else None
    export(start_folder)
    partial.rename(start_folder / RESULTS)
    if sys.stderr and not sys.stderr.closed:
        sys.stderr.flush()
    stop_daemons()
    if stamps is not None and outlive_other_processes():
        os.write(2, (start_folder / PRINTING).read_bytes().removeprefix(START_MARK))
        if workspace.stamps() != stamps:
            _export_again(start_folder, export)


def _export_again(start_folder: Path, export: Callable[[Path], None]) -> None:
    """Replace the first export only when the second is complete, because the sandbox may kill this process."""
    staging = Path(tempfile.mkdtemp(dir=start_folder))
    (staging / CHANGES).mkdir()
    export(staging)
    for source, target in (start_folder / CHANGED_FILES, staging / "first"), (staging / CHANGED_FILES, start_folder / CHANGED_FILES):
        if source.exists():
            source.rename(target)
    (staging / REPORT).replace(start_folder / REPORT)


def main() -> None:
    if sys.argv[2:] == [IN_PLACE]:  # The job's own files make room for those of the calls. /in keeps a copy.
        for entry in os.scandir(folder := os.getcwd()):
            shutil.rmtree(entry) if entry.is_dir() else os.remove(entry)
        os.chdir("/in")
        os.execv(sys.executable, [*sys.orig_argv[:-1], folder])
    run_unit(Path(sys.argv[1]), os.dup(1), *sys.argv[2:])
    os._exit(0)  # A thread that a call has left must not keep the unit running.


if __name__ == "__main__":
    main()
