"""Runs one unit's calls on a PC. It travels with each job, together with the _encode modules.

Standard output has the position of each call as it starts, so that the caller can tell which one ended the unit. The calls' own
output goes to standard error. RESULTS has the duration, size and encoded outcome of each call.
"""

import importlib
import io
import os
import pickle
import shutil
import struct
import sys
import tempfile
import time
import traceback
from pathlib import Path
from typing import Any

from ._encode import encode_exception, encode_result

CALLS = "calls.pickle"
RESULTS = "results.bin"
RECORD = struct.Struct("<dQ")
# No further call starts once the results have this size.
MAX_RESULT_BYTES = 128 << 20
# Larger files are linked into the working directory instead of copied.
MAX_COPY_BYTES = 1 << 20


class Workspace:
    """The calls' working directory, with their files and local modules."""

    def __init__(self, unit: Path) -> None:
        self.folder = Path(tempfile.mkdtemp())
        self._sources = [unit.absolute(), Path("shared").absolute()]
        self._placed: dict[Path, str] = {}  # keys by relative path
        self._latest: dict[int, object] = {}

    def find(self, key: str) -> Path:
        own, shared = (folder / key for folder in self._sources)
        return own if own.exists() else shared

    def place(self, lists: tuple[dict[str, str], ...]) -> None:
        for position, files in enumerate(lists):
            if self._latest.get(position) is not files:
                self._latest[position] = files
                for name, key in files.items():
                    if self._placed.get(Path(name)) != key:
                        self._place(Path(name), key)

    def _place(self, name: Path, key: str) -> None:
        source, target = self.find(key), self.folder / name
        target.parent.mkdir(parents=True, exist_ok=True)
        target.unlink(missing_ok=True)
        if os.name == "posix" and source.stat().st_size > MAX_COPY_BYTES and target.suffix != ".py":
            target.symlink_to(source)
        else:
            shutil.copyfile(source, target)
        self._placed[name] = key
        importlib.invalidate_caches()

    def new_files(self) -> list[str]:
        names = (path.relative_to(self.folder) for path in self.folder.rglob("*") if path.is_file())
        return sorted(name.as_posix() for name in names if name not in self._placed and "__pycache__" not in name.parts)


class Unpickler(pickle.Unpickler):
    """Resolves the persistent IDs of _pickling. Each call gets its own copy of a stored value."""

    def __init__(self, file: io.BufferedIOBase, workspace: Workspace, values: dict[tuple[str, int], object]) -> None:
        super().__init__(file)
        self._workspace, self._values = workspace, values

    def persistent_load(self, reference: tuple[str, int] | str) -> object:
        return Path(reference) if isinstance(reference, str) else load_value(*reference, self._workspace, self._values)


def load_value(key: str, serial: int, workspace: Workspace, values: dict[tuple[str, int], Any]) -> Any:
    if (key, serial) not in values:
        with workspace.find(key).open("rb") as file:
            values[key, serial] = Unpickler(file, workspace, values).load()
    return values[key, serial]


def format_traceback(error: BaseException) -> str:
    frames = error.__traceback__
    return "".join(traceback.format_exception(type(error), error, frames and frames.tb_next))  # without the runner's frame


def run_unit(unit: Path, positions: int) -> None:
    time_limit, trusted, calls = pickle.loads((unit / CALLS).read_bytes())
    workspace, results = Workspace(unit), Path(RESULTS).absolute()
    sys.path.insert(0, str(workspace.folder))
    functions: dict[str, dict[tuple[str, int], Any]] = {}  # each with its stored values
    first_started = None
    with results.with_suffix(".partial").open("wb") as output:
        for position, (function_key, arguments, own_modules, files) in enumerate(calls):
            os.write(positions, b"%d\n" % position)
            workspace.place(files)
            os.chdir(workspace.folder)
            started = time.monotonic()
            try:
                function = load_value(function_key, 0, workspace, functions.setdefault(function_key, {}))
                args, kwargs = Unpickler(io.BytesIO(arguments), workspace, {}).load()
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
            if ended - first_started >= time_limit or output.tell() >= MAX_RESULT_BYTES:
                break
    results.with_suffix(".partial").rename(results)
    if written := workspace.new_files():
        print(f"idlegrid: files that calls write are discarded, such as {written[0]}; return their contents instead", file=sys.stderr)


def main() -> None:
    positions = os.dup(1)
    os.dup2(2, 1)
    run_unit(Path(sys.argv[1]), positions)
    for stream in (sys.stdout, sys.stderr):
        if stream and not stream.closed:
            stream.flush()
    os._exit(0)  # A thread that a call has left must not keep the unit running.


if __name__ == "__main__":
    main()
