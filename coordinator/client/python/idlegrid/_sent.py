"""Says which files and variables leave this computer. gridctl chooses the words, as it does for its own jobs."""

import importlib.metadata
import itertools
import json
import os
import posixpath
import threading
import weakref
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple, TypedDict

from ._calls import Function
from ._distributions import installed_files
from ._errors import GridError
from ._files import OUTSIDE_FOLDER, Attachment, FileAccess, PathLike
from ._notice import info, warning
from ._progress import Progress, open_keyboard
from ._server import Event, Server

PRIVATE_HINT = ("to keep such a file here, move it or do not pass it or its folder. "
                "To send it without this warning, name it in inputs=, or its package's wheel in wheels=")
# The number of files for which an error gives the option that sends them.
MAX_REMEDIES = 20


class _File(TypedDict):
    path: str
    bytes: int
    reason: str
    named: bool
    source: str  # its real path; empty if wheels= or allow= covers it. gridctl searches a shell script there for passwords.


# Files by the current folder and their name on the PCs.
_Files = dict[tuple[str, str], _File]

# The files that need no further question, by context and group. They outlast an executor, because joblib starts one for each loop.
_approved: dict[tuple[str | None, str | None], set[tuple[str, str]]] = {}
_asking = threading.Lock()  # guards _approved and Sent._refused


class Destination(NamedTuple):
    """The options of an executor that decide who can read its files."""

    local: bool
    context: str | None
    group: str | None


class Sent:
    """Gathers the files of an executor's calls. Any thread may add files, and one thread reports them."""

    def __init__(self, server: Server, progress: Progress, variables: list[str], destination: Destination,
                 access: FileAccess, named: Iterable[PathLike], wheels: Iterable[Path]) -> None:
        self._server, self._progress, self._variables, self._destination = server, progress, variables, destination
        self._access, self._named = access, {os.path.realpath(path) for path in named}
        self._packages = {(str(wheel.parent), wheel.name): _File(
            path=wheel.name, bytes=wheel.stat().st_size, reason="matches wheels=", named=os.path.realpath(wheel) in self._named, source="",
        ) for wheel in wheels}
        self._lock = threading.Lock()  # guards changes and copies of the four fields below
        self._files: _Files = {}
        self._unasked: weakref.WeakKeyDictionary[Function, _Files] = weakref.WeakKeyDictionary()  # see add
        self._unasked_packages: _Files = {}
        self._folders: set[str] = set()  # those of which only the name is sent
        self._refused: set[str] = set()  # the warnings to which the user has said no
        self._checked_files: int | None = None
        self._announced_files = 0
        self._announced_names: list[str] | None = None

    def add(self, function: Function, ask: bool = True) -> None:
        """Record the files of a function's calls before they are queued. Raise GridError if they may not be sent.

        ask is False if the calls are on the grid already. check_unasked then applies if they have to be sent again.
        """
        if self._destination.local:
            return
        folder, files = str(function.folder), dict(self._packages)
        for file, reason in _with_reasons(function):
            if (key := (folder, file.name)) not in files:
                files[key] = self._files.get(key) or self._new_file(_shown_name(file.name), file.size, reason, file.source)
        if ask:
            self._confirm(files, function)
        with self._lock:
            self._files.update(files)
            self._folders.update(function.folder_names)
            if not ask:
                self._unasked[function] = files

    def add_packages(self, distributions: Iterable[str], function: Function, ask: bool) -> None:
        """Like add, for the files of the installed packages that a function needs."""
        if self._destination.local:
            return
        files = {(name, member): self._new_file(member, path.stat().st_size, f"in your installed package {name}", path.resolve())
                 for name in sorted(distributions) for member, path in installed_files(importlib.metadata.distribution(name)).items()}
        if ask and files:
            self._confirm(files, function)
        with self._lock:
            self._files.update(files)
            if not ask:  # Every later job has these files, so later calls must ask.
                self._packages = self._packages | files
                self._unasked_packages.update(files)

    def check_unasked(self, functions: Iterable[Function]) -> None:
        """Raise GridError if a job for these functions would have private files about which the user was not asked."""
        with self._lock:
            unasked = [(self._unasked.get(function, {}) | self._unasked_packages, function) for function in set(functions)]
        for files, function in unasked:
            if files and self._server.supports("describe"):
                with _asking:
                    self._refuse_added(self._unapproved(files), function)

    def _new_file(self, name: str, size: int, reason: str, source: Path | None) -> _File:
        assert source, name
        return _File(path=name, bytes=size, reason=reason, named=str(source) in self._named,
                     source="" if self._access.is_in_allowed_folder(source) else str(source))

    @property
    def _approved_keys(self) -> set[tuple[str, str]]:
        return _approved.setdefault((self._destination.context, self._destination.group), set())

    def _unapproved(self, files: _Files) -> _Files:
        approved = self._approved_keys
        return {key: file for key, file in files.items() if key not in approved and not file["named"]}

    def _confirm(self, files: _Files, function: Function) -> None:
        """On a terminal, ask before sending files that look private and were not named. Elsewhere, refuse the added ones."""
        if not self._server.supports("describe"):
            return
        with _asking, open_keyboard() as keyboard:
            new = self._unapproved(files)
            if keyboard is None:
                return self._refuse_added(new, function)
            if new and (concern := self._describe(new.values(), "asked.json")["warning"]):
                self._progress.note(warning(concern, PRIVATE_HINT))
                if concern in self._refused or not self._progress.ask("send the calls with these files?", keyboard):
                    self._refused.add(concern)
                    raise GridError(f"the calls were not sent, because {concern}\nhint: {PRIVATE_HINT}", "cancelled")
            self._approved_keys.update(new)

    def _refuse_added(self, files: _Files, function: Function) -> None:
        """Raise GridError if a file looks private, and the user has chosen neither it nor its folder."""
        chosen = _chosen_sources(function) if files else set()
        added = {key: file for key, file in files.items() if file["source"] and file["source"] not in chosen}
        if added and (concern := self._describe(added.values(), "asked.json")["warning"]):
            remedy = _remedy(self._private_among(list(added.values())), function.folder)
            raise GridError(f"the calls were not sent, because {concern}\nhint: to send them, pass {remedy}, "
                            "or run the script on a terminal and answer y", "cancelled")
        self._approved_keys.update(added)

    def _private_among(self, files: list[_File]) -> Iterator[_File]:
        """Find the files by bisection, because gridctl names them only in a sentence."""
        if self._describe(files, "asked.json")["warning"]:
            half = len(files) // 2
            yield from itertools.chain(self._private_among(files[:half]), self._private_among(files[half:])) if half else files

    def _describe(self, files: Iterable[_File], scratch_name: str, folders: Iterable[str] = ()) -> Event:
        """Return gridctl's description of some files and folders."""
        newest_first = list(files)[::-1]  # A warning lists only the first ones, which must include the new ones.
        path = self._server.scratch / scratch_name
        job = {"files": newest_first, "folders": sorted(folders), "variables": self._variables, "group": self._destination.group}
        path.write_text(json.dumps(job), encoding="ascii")
        return self._server.ask("describe", path=str(path))

    def report(self) -> None:
        """Describe all files so far, before a job is uploaded.

        A loop may submit one file at a time, so the summary is repeated only if it has new names or twice as many files.
        """
        with self._lock:
            if self._checked_files == len(self._files):
                return
            files, folders = dict(self._files), set(self._folders)
        if not self._server.supports("describe"):
            return self._progress.note(warning("this gridctl cannot say which files are sent, or warn of private ones", "upgrade it"))
        if folders:  # The summary counts only those without a sent file.
            folders -= {parent.as_posix() for file in files.values() for parent in Path(file["path"]).parents}
        description = self._describe(files.values(), "sent.json", folders)
        if description["warning"]:
            self._progress.note(warning(description["warning"], PRIVATE_HINT))
        self._checked_files, names = len(files), sorted(description["names"])
        if names != self._announced_names or len(files) >= 2 * self._announced_files:
            total = "" if self._announced_names is None else "a total of "
            phrase = description.get("phrase", description["summary"])  # An older gridctl has no phrase.
            self._progress.note(info(f"sending the calls' code and values, and {total}{phrase}"))
            self._announced_names, self._announced_files = names, len(files)


def _chosen_sources(function: Function) -> set[str]:
    """Return the real paths of the files that the user has chosen, or that are in a chosen folder. Companions are not among them."""
    return {str(file.source) for chosen in dict.fromkeys(function.chosen) for file in ((chosen,) if chosen.key else chosen.members) if file.key}


def _remedy(private: Iterator[_File], folder: Path) -> str:
    """Return the options that permit sending some files. inputs= cannot name a file outside the calls' folder."""
    options: dict[str, set[str]] = {"inputs": set(), "allow": set()}
    for file in itertools.islice(private, MAX_REMEDIES):
        if (source := Path(file["source"])).is_relative_to(real := folder.resolve()):
            options["inputs"].add(source.relative_to(real).as_posix())
        else:
            options["allow"].add(str(source.parent))
    remedy = " and ".join(f"{option}={json.dumps(sorted(paths), ensure_ascii=False)}" for option, paths in options.items() if paths)
    return remedy + (" and likewise the other files or their folders" if next(private, None) else "")


def _with_reasons(function: Function) -> Iterator[tuple[Attachment, str]]:
    for reason, attachments in function.user_files.items():
        for attachment in dict.fromkeys(attachments):
            if attachment.key and attachment.name:
                yield attachment, reason
            relation = f"{'a companion of' if attachment.key else 'in the folder'} {_shown_name(attachment.name)}"
            yield from ((member, relation) for member in attachment.members if member.key)


def _shown_name(name: str) -> str:
    """Return a normalized name, without the generated folder of a file from outside the current one."""
    name = posixpath.normpath(name.replace(os.sep, "/"))
    return name.split("/", 2)[-1] if name.startswith(OUTSIDE_FOLDER + "/") else name
