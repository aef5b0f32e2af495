"""The files that travel with calls: the user's own, and large pickled values."""

import glob
import hashlib
import os
import tempfile
import threading
import weakref
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from ._errors import GridError

PathLike = str | os.PathLike[str]


@dataclass(frozen=True)
class Attachment:
    """A file that is sent once for all calls of a job that need it."""

    key: str  # its name in the job's folder
    path: Path
    size: int
    name: str = ""  # its path in a call's working directory; empty for a pickled value


def attach_file(path: Path, name: str) -> Attachment:
    key = hashlib.sha256(os.fsencode(f"{path}\0{name}")).hexdigest()[:32]
    return Attachment(key, path, path.stat().st_size, name)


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


class FileAccess:
    """Decides which of the user's files may be sent: those in the current folder and in the allowed ones."""

    def __init__(self, allow: Iterable[PathLike]) -> None:
        self._allowed = [Path(folder).resolve() for folder in allow]
        for folder in self._allowed:
            if not folder.is_dir():
                raise GridError(f"allow: {folder} is not a folder")

    def attach(self, path: PathLike) -> Attachment | None:
        """Return the attachment for a path, or None unless it is a regular file that may be sent."""
        if not os.path.isfile(path):
            return None
        real, current = Path(path).resolve(), Path.cwd().resolve()
        if not any(map(real.is_relative_to, [current, *self._allowed])):
            return None
        absolute = Path(os.path.abspath(path))
        if absolute.is_relative_to(Path.cwd()):
            return attach_file(real, absolute.relative_to(Path.cwd()).as_posix())
        folder = hashlib.sha256(os.fsencode(absolute.parent)).hexdigest()[:12]
        return attach_file(real, f"_files/{folder}/{absolute.name}")

    def attach_inputs(self, patterns: Iterable[PathLike]) -> tuple[Attachment, ...]:
        attachments = []
        for path in expand(patterns, "inputs"):
            if not Path(os.path.abspath(path)).is_relative_to(Path.cwd()):
                raise GridError(f"inputs: {path} is outside the current folder\nhint: link its folder here, and list it in allow=")
            if (attachment := self.attach(path)) is None:
                raise GridError(f"inputs: {path} leads out of the current folder\nhint: add allow=[{str(path.resolve().parent)!r}]")
            attachments.append(attachment)
        return tuple(attachments)


class ValueStore:
    """Keeps each distinct pickled value in one file, as long as a call refers to it."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._stored: weakref.WeakValueDictionary[str, Attachment] = weakref.WeakValueDictionary()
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
