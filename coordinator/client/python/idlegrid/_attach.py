"""Turns the paths and strings in calls into attachments, and records those that name something which is not sent."""

import dataclasses
import functools
import os
import posixpath
import re
from collections.abc import Callable, Iterable, Iterator, Set
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

from ._files import OUTSIDE_FOLDER, Attachment, FileAccess, ValueStore, folder_named, is_settled, looks_like_path
from ._imports import is_library_file
from ._risks import Lack
from ._server import Server
from ._windows import IS_WINDOWS, is_on_other_server

T = TypeVar("T")

# No result depends on these hidden names.
_UNNEEDED = (".git", ".gitignore", ".gitkeep", ".gitattributes", ".keep", ".DS_Store", ".ipynb_checkpoints",
             *(("desktop.ini", "Thumbs.db") if IS_WINDOWS else ()))
# The PCs have their own versions of these folders' contents.
_SYSTEM_FOLDERS = ("/bin", "/dev", "/etc", "/lib", "/lib64", "/proc", "/sbin", "/sys", "/usr")
# They also have these folders, but not the user's files in them.
_COMMON_FOLDERS = [Path(folder) for folder in ("/", "/run", "/tmp", "/var", "/var/tmp")]
_WRITE_BELOW = "write files below the current folder"
_PASS_A_PATH = ("pass it as a pathlib.Path; if a library such as Dask turns that into a string, pass the Path to a function "
                "that opens the file, as in dask.dataframe.from_map(pd.read_csv, paths)")


def _respell(companion: str, listed: str, given: str) -> str:
    """Give a companion the letter case in which the call names its file, because libraries derive one name from the other."""
    for length in (len(listed), len(os.path.splitext(listed)[0])):
        if companion.startswith(listed[:length]):
            return given[:length] + companion[length:]
    return companion


class Outline(NamedTuple):
    """The facts about a folder's entries that decide which folders calls get. Further files do not change them."""

    subfolders: frozenset[str] = frozenset()
    has_visible_entries: bool = False


def _outline_of(folder: str) -> Outline:
    entries = list(os.scandir(folder))
    return Outline(frozenset(entry.name for entry in entries if _is_folder(entry)), any(entry.name[0] != "." for entry in entries))


def _is_folder(entry: os.DirEntry[str]) -> bool:
    return os.path.isdir(entry) if entry.is_symlink() else entry.is_dir()  # is_dir raises an error for a cycle of links.


class Listings:
    """Caches what is known about a folder's entries until those change, because each call may name a file of a large folder."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._known: dict[tuple[str, str], tuple[int, Any]] = {}

    def companions(self, folder: str) -> dict[str, list[str]]:
        """Return the well-known companions of the folder's files, such as the .shx of a .shp."""
        return self._listing("companions", folder, lambda path: dict(self._server.ask("companions", path=path)["companions"]))

    def outline(self, folder: str) -> Outline:
        try:
            return self._listing("outline", folder, _outline_of)
        except (FileNotFoundError, NotADirectoryError, PermissionError):  # gridctl finds no entries there either.
            return Outline()

    def entries(self, folder: str) -> Set[str]:
        return self._listing("entries", folder, lambda path: frozenset(os.listdir(path) if os.access(path, os.R_OK) else ()))

    def _listing(self, kind: str, folder: str, read: Callable[[str], T]) -> T:
        status, known = os.stat(folder), self._known.get((kind, folder))
        if known and known[0] == status.st_mtime_ns:
            listing: T = known[1]
            return listing
        listing = read(folder)
        if is_settled(status.st_mtime_ns, status.st_ctime_ns):
            self._known[kind, folder] = status.st_mtime_ns, listing
        return listing


class Attacher:
    """Serves one map or submit. It assumes that the files do not change while it is in use."""

    def __init__(self, store: ValueStore, access: FileAccess, listings: Listings) -> None:
        self.patterns: set[str] = set()  # the strings that may be globs
        self.with_backslashes: list[str] = []  # the strings that are relative Windows paths
        self._store, self._access, self._listings = store, access, listings
        self.place = access.place()
        self._lacks: dict[Lack, None] = {}
        self._paths: dict[str, tuple[str, Attachment | None]] = {}  # As keys, Windows paths would ignore case.
        self._strings: dict[str, Attachment | None] = {}
        self._companions: dict[str, dict[str, list[str]]] = {}
        self._values: dict[int, Set[str]] = {}  # by id(), because many calls may share an argument

    @functools.cached_property
    def _entries(self) -> Set[str]:
        return self._listings.entries(os.getcwd())

    def take_lacks(self) -> list[Lack]:
        lacks, self._lacks = self._lacks, {}
        return list(lacks)

    def add_values(self, strings: Set[str]) -> None:
        """Record the strings of an argument, which may mention folders."""
        self._values[id(strings)] = strings

    def take_values(self) -> set[str]:
        values, self._values = self._values, {}
        return {text for strings in values.values() for text in strings}

    def for_path(self, path: Path) -> tuple[str, Attachment | None]:
        """Return the path that a call on the PCs uses instead, and what makes that name usable there."""
        if (key := str(path)) not in self._paths:
            located = self._access.locate(path)
            if located and (os.path.exists(path) or not located[1].startswith(OUTSIDE_FOLDER + "/")):
                self._paths[key] = self.place.from_start(located[1]), self._attach(os.path.abspath(path), *located)
            else:
                self._note_unreachable(path)
                self._paths[key] = path.as_posix(), None
        return self._paths[key]

    def for_string(self, text: str, topic: str) -> Attachment | None:
        """Is for_path for a string. That may be data too, so it is never rewritten and must work on the PCs as it is.

        topic is that of its Lack, if it does not work there.
        """
        if text not in self._strings:
            self._strings[text] = self._attach_string(text, topic) if text.strip("./\\") and "\0" not in text else None
        return self._strings[text]

    def check_argument(self, value: object, strings: set[str]) -> None:
        """Note an argument, or a string inside it, that is probably a label or a base for other paths, but names something here."""
        for word in sorted(word for word in strings if not looks_like_path(word) and word in self._entries):
            self._lacks[Lack(word, "an argument without a dot or slash", "file", "unknown")] = None
        if isinstance(value, Path) and self.for_path(value)[0] == ".":
            self._lacks[Lack("the current folder", "an argument", "file", "unknown", value=".")] = None

    def with_companions(self, real: Path, name: str, home: str) -> Attachment:
        """Attach a file whose absolute path here, with any links, is home."""
        file, (folder, base) = self._store.put_file(real, name), os.path.split(home)
        if folder not in self._companions:
            self._companions[folder] = self._listings.companions(folder)
        prefix = name[:max(name.rfind("/"), name.rfind("\\")) + 1]
        listed = real.name if os.path.normcase(real.name) == os.path.normcase(base) else base
        others = self._companions[folder].get(listed, ())
        members = tuple(self._members((os.path.join(folder, other), prefix + _respell(other, listed, base)) for other in others))
        return dataclasses.replace(file, members=members, snapshot=file) if members else file

    def _attach_string(self, text: str, topic: str) -> Attachment | None:
        if is_on_other_server(text):
            if re.match(r"\\\\[\w.-]+\\|//[\w-]+/", text):  # The others are more likely web addresses or comments.
                self._lacks[Lack(text, "a string with a network path", topic=topic, remedy=_PASS_A_PATH)] = None
            return None
        path = Path(text)
        if not os.path.exists(text):
            if "*" in text and re.search(r"\w", text) and len(self.patterns) < 100:
                self.patterns.add(text)
            if len(path.parts) < 2 or not os.path.isdir(path.parent) or path.parent == Path(path.anchor or "/"):
                return None
        located = self._access.locate(text)
        if located and not located[1].startswith(OUTSIDE_FOLDER + "/") and "\\" not in text:
            is_absolute = text.startswith(str(self.place.folder))
            if is_absolute and topic:  # The PCs get this path, but the file may only be the source of an object's data.
                if os.path.isfile(text):
                    self._lacks[Lack(self.place.from_start(located[1]), "a string with its absolute path", "file", topic)] = None
                return None
            if is_absolute or self.place.start and not path.anchor and ".." in path.parts:
                return self._attach(os.path.abspath(text), *located)
        if located and not path.anchor and ".." not in path.parts:
            # On Linux, a Windows path becomes a file name with backslashes. It can be opened, but not split or listed.
            if "\\" in text and (path.suffix[1:].isalnum() or os.path.exists(text)):
                self.with_backslashes.append(text)
            return self._attach(os.path.abspath(text), located[0], posixpath.join(self.place.start, text) if os.path.isfile(text) else located[1])
        if located:
            self._lacks[Lack(text, "a string that is not a path below the current folder", topic=topic, remedy=_PASS_A_PATH)] = None
        else:
            self._note_unreachable(path, topic)
        return None

    def _attach(self, home: str, real: Path, name: str) -> Attachment | None:
        if os.path.isfile(real):
            return self.with_companions(real, name, home)
        if os.path.isdir(real):  # The current folder and its parents are often only the base of other paths, and may hold anything.
            return None if Path(self.place.start).is_relative_to(name) else folder_named(name, self._members(self._walk(home, name, {real})))
        parent = next(parent for parent in Path(name).parents if os.path.isdir(self.place.folder / parent))  # The call may create the file.
        return folder_named(parent.as_posix()) if parent.parts else None

    def _walk(self, home: str, name: str, ancestors: set[Path]) -> Iterator[tuple[str, str]]:
        for entry in sorted(os.listdir(home)):
            path = os.path.join(home, entry)
            if entry not in _UNNEEDED and entry != "__pycache__":
                yield path, f"{name}/{entry}"
                if os.path.isdir(path) and (located := self._access.locate(path)) and located[0] not in ancestors:
                    yield from self._walk(path, f"{name}/{entry}", ancestors | {located[0]})

    def _members(self, paths: Iterable[tuple[str, str]]) -> Iterator[Attachment]:
        for home, name in paths:
            if (located := self._access.locate(home)) is None:
                self._note_unreachable(Path(home))
            elif os.path.isdir(home):
                yield folder_named(name)
            elif os.path.isfile(home):
                yield self._store.put_file(located[0], name)

    def _note_unreachable(self, path: Path, topic: str = "") -> None:
        real, absolute = Path(os.path.realpath(path)), Path(os.path.abspath(path))
        relative = self.place.name_of(absolute)
        is_inside, name = relative is not None, self.place.from_start(relative.as_posix()) if relative else str(path)
        is_system = any(map(absolute.is_relative_to, _SYSTEM_FOLDERS)) and Path("/dev/shm") not in absolute.parents
        if not is_inside and (is_system or absolute in _COMMON_FOLDERS or is_library_file(str(real))):
            return
        if not os.path.exists(real):
            if not is_inside and len(absolute.parts) > 2 and os.path.isdir(real.parent):
                self._lacks[Lack(name, "outside the current folder", topic=topic or "lost:files", remedy=_WRITE_BELOW)] = None
        elif self._access.locate(path, hidden=True):
            self._lacks[Lack(name, "hidden", "file", topic)] = None
        else:
            self._lacks[Lack(name, "outside the current folder", "disallowed", topic, value=str(real if real.is_dir() else real.parent))] = None
