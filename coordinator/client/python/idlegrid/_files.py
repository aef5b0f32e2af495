"""The files that travel with calls: the user's own, and large pickled values."""

import glob
import hashlib
import os
import tempfile
import threading
import time
import weakref
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from ._errors import GridError

PathLike = str | os.PathLike[str]

# A file up to this size is copied when its call is submitted, so that later edits do not affect the call.
MAX_SNAPSHOT_BYTES = 1 << 20
# A file that is younger may change again without getting a new modification time.
SETTLED_NANOSECONDS = 2 * 10**9

Stamp = tuple[int, int, int]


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
    return status.st_size, status.st_mtime_ns, status.st_ino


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
        stamp = size, modified, _ = _stamp_of(path)
        if known := self._files.get((path, name, stamp)):
            return known
        if size > MAX_SNAPSHOT_BYTES:
            file = Attachment(hashlib.sha256(ascii((path, stamp)).encode()).hexdigest()[:32], path, size, name, stamp)
        else:
            copy = self.put(path.read_bytes())
            file = Attachment(copy.key, copy.path, copy.size, name, snapshot=copy)
        if time.time_ns() - modified > SETTLED_NANOSECONDS:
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
        inside = [real.relative_to(root) for root in [Path.cwd().resolve(), *self._allowed] if real.is_relative_to(root)]
        if not any(hidden or not any(part.startswith(".") for part in relative.parts) for relative in inside):
            return None
        if absolute.is_relative_to(Path.cwd()):
            return real, absolute.relative_to(Path.cwd()).as_posix()
        return real, f"_files/{hashlib.sha256(os.fsencode(absolute.parent)).hexdigest()[:12]}/{absolute.name}"

    def locate_inputs(self, patterns: Iterable[PathLike]) -> list[tuple[Path, str]]:
        files = []
        for path in expand(patterns, "inputs"):
            if not Path(os.path.abspath(path)).is_relative_to(Path.cwd()):
                raise GridError(f"inputs: {path} is outside the current folder\nhint: link its folder here, and list it in allow=")
            if (file := self.locate(path, hidden=True)) is None:
                raise GridError(f"inputs: {path} leads out of the current folder\nhint: add allow=[{str(path.resolve().parent)!r}]")
            files.append(file)
        return files
