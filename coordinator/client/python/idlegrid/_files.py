"""The files that travel with calls: the user's own, and large pickled values."""

import gc
import glob
import hashlib
import os
import tempfile
import threading
import time
import weakref
from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from types import BuiltinFunctionType, CodeType, FunctionType, MethodType, ModuleType

from ._errors import GridError

PathLike = str | os.PathLike[str]

# A file up to this size is copied when its call is submitted, so that later edits do not affect the call.
MAX_SNAPSHOT_BYTES = 1 << 20
# A file that is younger may change again without getting new time stamps.
SETTLED_NANOSECONDS = 2 * 10**9
# The search for file names skips longer containers, which hold data, and ends after MAX_SEARCHED objects of an argument.
MAX_FILE_NAMES = 1000
MAX_SEARCHED = 20_000

Stamp = tuple[int, int, int, int]


@dataclass(frozen=True, eq=False)
class Attachment:
    """A file that is sent once for all calls of a job that need it."""

    key: str  # its name in the job's folder
    path: Path
    size: int
    name: str = ""  # its path in a call's working directory; empty for a pickled value
    stamp: Stamp | None = None  # set if path is the user's own file
    snapshot: "Attachment | None" = None  # keeps the copy at path

    def has_changed(self) -> bool:
        return self.stamp is not None and (not self.path.is_file() or _stamp_of(self.path) != self.stamp)


def _stamp_of(path: Path) -> Stamp:
    status = path.stat()
    return status.st_size, status.st_mtime_ns, status.st_ctime_ns, status.st_ino


def possible_file_names(value: object) -> set[str]:
    """Return the strings in a value that look like paths. Those in code, such as a function's constants, do not count."""
    seen: set[int] = set()
    names, todo = set(), deque([value])
    while todo and len(seen) < MAX_SEARCHED:
        if id(part := todo.popleft()) in seen:
            continue
        seen.add(id(part))
        kind = type(part)
        if issubclass(kind, str):
            # A bare word such as "train" is more likely a label, even if a file has that name.
            if len(text := str.__str__(part)) < 4096 and ("." in text or "/" in text or "\\" in text):
                names.add(text)
        elif isinstance(part, (tuple, list, dict, set, frozenset)):
            if len(part) <= MAX_FILE_NAMES:
                todo += [*part, *part.values()] if isinstance(part, dict) else part
        elif not issubclass(kind, (type, FunctionType, MethodType, BuiltinFunctionType, ModuleType, CodeType, Path)):
            todo += gc.get_referents(part)
    return names


def expand(patterns: Iterable[PathLike], option: str) -> list[Path]:
    """Return the files that an option's names, folders and globs stand for. Folders leave out hidden files."""
    found: list[str] = []
    for pattern in (os.fspath(pattern) for pattern in patterns):
        matches = [pattern] if os.path.exists(pattern) else glob.glob(pattern, recursive=True)
        for folder in list(filter(os.path.isdir, matches)):
            matches += glob.glob(os.path.join(glob.escape(folder), "**"), recursive=True)
        files = list(filter(os.path.isfile, matches))
        if not files:
            raise GridError(f"{option}: {pattern!r} matches no file in {os.getcwd()}")
        found += files
    return sorted(set(map(Path, found)))


class ValueStore:
    """Keeps each distinct pickled value or small file in one file, as long as a call refers to it."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._stored: weakref.WeakValueDictionary[str, Attachment] = weakref.WeakValueDictionary()
        self._files: weakref.WeakValueDictionary[tuple[Path, str, Stamp], Attachment] = weakref.WeakValueDictionary()
        self._lock = threading.Lock()

    def put(self, data: bytes) -> Attachment:
        key = hashlib.sha256(data).hexdigest()[:32]
        with self._lock:
            if (value := self._stored.get(key)) is None:
                descriptor, name = tempfile.mkstemp(prefix="value-", dir=self._folder)
                value = Attachment(key, Path(name), len(data))
                weakref.finalize(value, value.path.unlink, missing_ok=True).atexit = False  # Jobs may still be written at exit.
                with open(descriptor, "wb") as file:
                    file.write(data)
                self._stored[key] = value
            return value

    def put_file(self, path: Path, name: str) -> Attachment:
        stamp = size, modified, changed, _ = _stamp_of(path)
        if known := self._files.get((path, name, stamp)):
            return known
        if size > MAX_SNAPSHOT_BYTES:
            file = Attachment(hashlib.sha256(ascii((path, stamp)).encode()).hexdigest()[:32], path, size, name, stamp)
        else:
            copy = self.put(path.read_bytes())
            file = Attachment(copy.key, copy.path, copy.size, name, snapshot=copy)
        if time.time_ns() - max(modified, changed) > SETTLED_NANOSECONDS:
            self._files[path, name, stamp] = file
        return file


class FileAccess:
    """Decides which of the user's files may be sent: those in the current folder and in the allowed ones."""

    def __init__(self, allow: Iterable[PathLike]) -> None:
        self._allowed = [Path(folder).resolve() for folder in allow]
        for folder in self._allowed:
            if not folder.is_dir():
                raise GridError(f"allow: {folder} is not a folder")

    def locate(self, path: PathLike, hidden: bool = False) -> tuple[Path, str] | None:
        """Return the real path of a regular file that may be sent, and its name on the PCs. Hidden files often hold secrets."""
        if not os.path.isfile(path):
            return None
        real, absolute = Path(path).resolve(), Path(os.path.abspath(path))
        if absolute.is_relative_to(Path.cwd()):
            name = absolute.relative_to(Path.cwd())
        else:
            name = Path("_files", hashlib.sha256(os.fsencode(absolute.parent)).hexdigest()[:12], absolute.name)
        for root in [Path.cwd().resolve(), *self._allowed]:
            if real.is_relative_to(root) and (hidden or not any(p.startswith(".") for p in real.relative_to(root).parts + name.parts)):
                return real, name.as_posix()
        return None

    def locate_name(self, text: str) -> tuple[Path, str] | None:
        """Is locate for a string. That may be data too, so it is never rewritten and must work on the PCs as it is."""
        if Path(text).anchor or ".." in Path(text).parts or (file := self.locate(text)) is None:
            return None
        return file[0], text  # On Linux, a Windows path becomes a file name with backslashes.

    def locate_inputs(self, patterns: Iterable[PathLike]) -> list[tuple[Path, str]]:
        files = []
        for path in expand(patterns, "inputs"):
            if not Path(os.path.abspath(path)).is_relative_to(Path.cwd()):
                raise GridError(f"inputs: {path} is outside the current folder\nhint: link its folder here, and list it in allow=")
            if (file := self.locate(path, hidden=True)) is None:
                raise GridError(f"inputs: {path} leads out of the current folder\nhint: add allow=[{str(path.resolve().parent)!r}]")
            files.append(file)
        return files
