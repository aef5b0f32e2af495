"""The files that travel with calls: the user's own, and large pickled values."""

import filecmp
import gc
import glob
import hashlib
import itertools
import os
import posixpath
import stat
import sys
import tempfile
import threading
import time
import weakref
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, is_dataclass
from pathlib import Path
from types import BuiltinFunctionType, CodeType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from ._environ import ENVIRON_NAMES
from ._errors import GridError
from ._server import delete_scratch_file
from ._windows import change_time

PathLike = str | os.PathLike[str]

# A file up to this size is copied when its call is submitted, so that later edits do not affect the call.
MAX_SNAPSHOT_BYTES = 1 << 20
# A file that is younger may change again without getting new time stamps.
SETTLED_NANOSECONDS = 2 * 10**9
# The search for file names skips longer containers, which hold data, and ends after MAX_SEARCHED objects of an argument.
MAX_FILE_NAMES = 1000
MAX_SEARCHED = 20_000
# On the PCs, this folder has the files from outside the current one.
OUTSIDE_FOLDER = "_files"

Stamp = tuple[int, int, int, int]


@dataclass(frozen=True, eq=False)
class Attachment:
    """A file that is sent once for all calls of a job that need it, or a folder."""

    key: str  # identifies it in the job's folder; empty for a folder
    path: Path
    size: int
    name: str = ""  # its path in a call's working directory; empty for a pickled value
    stamp: Stamp | None = None  # set if path is the user's own file
    snapshot: "Attachment | None" = None  # keeps the copy at path
    is_executable: bool = False
    source: Path | None = None  # the real path of the user's file from which it comes
    members: tuple["Attachment", ...] = ()  # a file's companions, or everything below a folder; those have no members

    def has_changed(self) -> bool:
        return self.stamp is not None and (not self.path.is_file() or _stamp_of(self.path) != self.stamp)

    def differs_from(self, original: Path) -> bool:
        """Report whether the user's file has changed since it was attached."""
        return self.has_changed() if self.stamp else not filecmp.cmp(self.path, original, shallow=False)


def folder_named(name: str, members: Iterable[Attachment] = ()) -> Attachment:
    return Attachment("", Path(), 0, name, members=tuple(members))


def files_in(attachments: Iterable[Attachment]) -> Iterator[Attachment]:
    """Yield the attachments that are files, and their members."""
    for attachment in dict.fromkeys(attachments):
        yield from (file for file in (attachment, *attachment.members) if file.key)


def is_settled(modified: int, changed: int) -> bool:
    return time.time_ns() - max(modified, changed) > SETTLED_NANOSECONDS


def _stamp_of(path: Path) -> Stamp:
    status = path.stat()
    return status.st_size, status.st_mtime_ns, change_time(path, status), status.st_ino


def _has_hidden_attribute(path: Path, root: Path) -> bool:
    """Report whether Windows hides path or one of its folders below root, such as AppData."""
    if sys.platform == "win32":
        parts = filter(os.path.exists, [path, *path.parents][:len(path.parts) - len(root.parts)])
        return any(part.stat().st_file_attributes & stat.FILE_ATTRIBUTE_HIDDEN for part in parts)
    return False


def looks_like_path(text: str) -> bool:
    """A bare word such as "train" is more likely a label, even if a file has that name."""
    return "." in text or "/" in text or "\\" in text


def is_output_file(value: Any) -> bool:
    """Report whether value is a local file that fsspec will open for writing, as in Dask's to_csv. Its path is an absolute string."""
    is_file = type(value) is getattr(sys.modules.get("fsspec.core"), "OpenFile", None)
    return is_file and type(value.fs).__name__ == "LocalFileSystem" and "r" not in value.mode


def strings_in(value: object) -> set[str]:
    """Return the strings in a value that may name files. Those in code, such as a function's constants, do not count.

    A bare word counts only in containers and records of settings. In other objects, such as a pipeline, it is a label.
    """
    seen = set(ENVIRON_NAMES)  # The environment is not sent, so neither are the files that it names.
    names, todo = set(), deque([(value, True)])
    while todo and len(seen) < MAX_SEARCHED:
        part, in_settings = todo.popleft()
        if id(part) in seen:
            continue
        seen.add(id(part))
        kind = type(part)
        if issubclass(kind, str):
            if len(text := str.__str__(part)) < 4096 and (in_settings or looks_like_path(text)):
                names.add(text)
        elif isinstance(part, (tuple, list, dict, set, frozenset)):
            if len(part) <= MAX_FILE_NAMES:
                items = [*filter(_may_be_file_key, part), *part.values()] if isinstance(part, dict) else part
                todo += ((item, in_settings) for item in items)
        elif not issubclass(kind, (type, FunctionType, MethodType, BuiltinFunctionType, ModuleType, CodeType, Path)) and not is_output_file(part):
            in_settings = in_settings and is_record(kind)
            todo += ((item, in_settings) for item in gc.get_referents(part))
    return names


def is_record(kind: type) -> bool:
    """Report whether a class is typical for settings."""
    return is_dataclass(kind) or kind.__name__.endswith("Namespace")


def _may_be_file_key(key: object) -> bool:
    return not isinstance(key, str) or looks_like_path(key)


def _visible_matches(pattern: str) -> list[str]:
    """Expand a glob. Its wildcards skip the files that Windows hides, as they skip names that start with a dot."""
    fixed = Path(*itertools.takewhile(lambda part: "*" not in part and "?" not in part, Path(pattern).parts))
    return [name for name in glob.glob(pattern, recursive=True) if not _has_hidden_attribute(Path(name), fixed)]


def expand(patterns: Iterable[PathLike], option: str, empty_folders: bool = False) -> list[Path]:
    """Return the files that an option's names, folders and globs stand for. Folders leave out hidden files.

    With empty_folders, a pattern that has no files stands for its folders.
    """
    found: list[str] = []
    for pattern in (os.fspath(pattern) for pattern in patterns):
        matches = [pattern] if os.path.exists(pattern) else _visible_matches(pattern)
        for folder in list(filter(os.path.isdir, matches)):
            matches += _visible_matches(os.path.join(glob.escape(folder), "**"))
        files = list(filter(os.path.isfile, matches))
        if not files and empty_folders:
            files = list(filter(os.path.isdir, matches))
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
                weakref.finalize(value, delete_scratch_file, value.path).atexit = False  # Jobs may still be written at exit.
                with open(descriptor, "wb") as file:
                    file.write(data)
                self._stored[key] = value
            return value

    def put_file(self, path: Path, name: str) -> Attachment:
        stamp, status = _stamp_of(path), path.stat()
        if known := self._files.get((path, name, stamp)):
            return known
        is_executable = os.name == "posix" and bool(status.st_mode & stat.S_IXUSR) and _is_program(path)
        if status.st_size > MAX_SNAPSHOT_BYTES:
            key = hashlib.sha256(ascii((path, stamp)).encode()).hexdigest()[:32]
            file = Attachment(key, path, status.st_size, name, stamp, is_executable=is_executable, source=path)
        else:
            copy = self.put(path.read_bytes())
            file = Attachment(copy.key, copy.path, copy.size, name, snapshot=copy, is_executable=is_executable, source=path)
        if is_settled(stamp[1], stamp[2]):
            self._files[path, name, stamp] = file
        return file


def _is_program(path: Path) -> bool:
    """On a Windows drive, every file has the executable bit."""
    with path.open("rb") as file:
        return file.read(4).startswith((b"#!", b"\x7fELF"))


class Place(NamedTuple):
    """Where calls run. The names of their files are relative to the job's folder."""

    folder: Path  # the job's folder: the root, or else the current one
    start: str = ""  # the current folder's name in it

    def name_of(self, absolute: Path) -> Path | None:
        """Return the relative path, if any. On a mapped drive of Windows, resolve() gives the job's folder a second name."""
        folder = self.folder if absolute.is_relative_to(self.folder) else self.folder.resolve()
        return absolute.relative_to(folder) if absolute.is_relative_to(folder) else None

    def from_start(self, name: str) -> str:
        return posixpath.relpath("/" + name, "/" + self.start) if self.start else name

    def module_name(self, path: Path, name: str) -> str:
        """Return the name of a file that is imported as name. Below a root, it keeps its place, so that __file__ leads to its data."""
        inside = self.name_of(path) if self.start else None
        return inside.as_posix() if inside and inside.as_posix().endswith("/" + name) else name

    def described(self) -> dict[str, object]:
        return {"dir": str(self.folder), "start": self.start}


class FileAccess:
    """Decides which of the user's files may be sent: those in the job's folder and in the allowed ones."""

    def __init__(self, allow: Iterable[PathLike], root: PathLike | None = None) -> None:
        self._root = None if root is None else Path(root).resolve()
        self._allowed = [Path(folder).resolve() for folder in allow]
        for folder in self._allowed:
            if not folder.is_dir():
                raise GridError(f"allow: {folder} is not a folder")

    def place(self) -> Place:
        current = Path.cwd()
        if self._root is None or current.resolve() == self._root:
            return Place(current)
        if not current.resolve().is_relative_to(self._root):
            raise GridError(f"the root {self._root} does not contain the current folder {current}\nhint: name a folder above it, such as '..'")
        start = current.resolve().relative_to(self._root)
        return Place(current.parents[len(start.parts) - 1] if current.parts[-len(start.parts):] == start.parts else self._root, start.as_posix())

    def locate(self, path: PathLike, hidden: bool = False) -> tuple[Path, str] | None:
        """Return the real path of a file or folder that may be sent, and its name on the PCs. Hidden ones often hold secrets."""
        real, absolute, place = Path(os.path.realpath(path)), Path(os.path.abspath(path)), self.place()
        if (name := place.name_of(absolute)) is None:
            name = Path(OUTSIDE_FOLDER, hashlib.sha256(os.fsencode(absolute.parent)).hexdigest()[:12], absolute.name)
        for root in [place.folder.resolve(), *self._allowed]:
            if real.is_relative_to(root):
                has_dot = any(part.startswith(".") for part in real.relative_to(root).parts + name.parts)
                if hidden or not (has_dot or _has_hidden_attribute(real, root)):
                    return real, name.as_posix()
        return None

    def locate_inputs(self, patterns: Iterable[PathLike]) -> list[tuple[Path, str]]:
        files = []
        for path in expand(patterns, "inputs", empty_folders=True):
            if self.place().name_of(Path(os.path.abspath(path))) is None:
                raise GridError(f"inputs: {path} is outside the current folder\n"
                                "hint: name a folder above with root=, or link its folder here and list it in allow=")
            if (file := self.locate(path, hidden=True)) is None:
                raise GridError(f"inputs: {path} leads out of the current folder\nhint: add allow=[{str(path.resolve().parent)!r}]")
            files.append(file)
        return files
