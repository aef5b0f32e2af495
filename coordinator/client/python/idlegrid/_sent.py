"""Says which files and variables leave this computer. gridctl chooses the words, as it does for its own jobs."""

import importlib.metadata
import json
import os
import posixpath
import threading
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple, TypedDict

from ._calls import Function
from ._distributions import installed_files
from ._errors import GridError
from ._files import OUTSIDE_FOLDER, Attachment, PathLike
from ._notice import info, warning
from ._progress import Progress, open_keyboard
from ._server import Event, Server

PRIVATE_HINT = ("to keep such a file here, move it or do not pass it or its folder. "
                "To send it without this warning, name it in inputs=, or its package's wheel in wheels=")


class _File(TypedDict):
    path: str
    bytes: int
    reason: str
    named: bool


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
                 named: Iterable[PathLike], wheels: Iterable[Path]) -> None:
        self._server, self._progress, self._variables, self._destination = server, progress, variables, destination
        self._named = {os.path.abspath(path) for path in named}
        self._packages = {(str(wheel.parent), wheel.name): _File(
            path=wheel.name, bytes=wheel.stat().st_size, reason="matches wheels=", named=os.path.abspath(wheel) in self._named,
        ) for wheel in wheels}
        self._lock = threading.Lock()  # guards changes and copies of _files
        self._files: _Files = {}
        self._refused: set[str] = set()  # the warnings to which the user has said no
        self._checked_files: int | None = None
        self._announced_files = 0
        self._announced_names: list[str] | None = None

    def add(self, function: Function, ask: bool = True) -> None:
        """Record the files of a function's calls before they are queued. Raise GridError if the user refuses to send them."""
        if self._destination.local:
            return
        folder, files = str(function.folder), dict(self._packages)
        for file, reason in _with_reasons(function):
            if (folder, file.name) not in files:
                files[folder, file.name] = self._files.get((folder, file.name)) or _File(
                    path=_shown_name(file.name), bytes=file.size, reason=reason, named=os.path.abspath(file.name) in self._named)
        self._record(files, ask)

    def add_packages(self, distributions: Iterable[str], ask: bool) -> None:
        """Like add, for the files of installed packages."""
        files = {(name, member): _File(path=member, bytes=path.stat().st_size, reason=f"in your installed package {name}", named=False)
                 for name in sorted(distributions) for member, path in installed_files(importlib.metadata.distribution(name)).items()}
        if files and not self._destination.local:
            self._record(files, ask)
            if not ask:  # Later calls send these files again, so those calls must ask.
                self._packages = self._packages | files

    def _record(self, files: _Files, ask: bool) -> None:
        if ask and self._server.supports("describe"):
            self._confirm(files)
        with self._lock:
            self._files.update(files)

    def _confirm(self, files: _Files) -> None:
        """On a terminal, ask before sending files that look private and were not named."""
        with _asking, open_keyboard() as keyboard:
            if keyboard is None:
                return
            approved = _approved.setdefault((self._destination.context, self._destination.group), set())
            new = {key: file for key, file in files.items() if key not in approved and not file["named"]}
            if new and (concern := self._describe(new, "asked.json")["warning"]):
                if concern in self._refused or not self._progress.ask("send the calls with these files?", keyboard):
                    self._refused.add(concern)
                    raise GridError(f"the calls were not sent, because {concern}\nhint: {PRIVATE_HINT}", "cancelled")
            approved.update(new)

    def _describe(self, files: _Files, scratch_name: str) -> Event:
        """Return gridctl's description of some files, and show its warning."""
        newest_first = list(reversed(files.values()))  # A warning lists only the first ones, which must include the new ones.
        path = self._server.scratch / scratch_name
        path.write_text(json.dumps({"files": newest_first, "variables": self._variables, "group": self._destination.group}), encoding="ascii")
        description = self._server.ask("describe", path=str(path))
        if description["warning"]:
            self._progress.note(warning(description["warning"], PRIVATE_HINT))
        return description

    def report(self) -> None:
        """Describe all files so far, before a job is uploaded.

        A loop may submit one file at a time, so the summary is repeated only if it has new names or twice as many files.
        """
        with self._lock:
            if self._checked_files == len(self._files):
                return
            files = dict(self._files)
        if not self._server.supports("describe"):
            return self._progress.note(warning("this gridctl cannot say which files are sent, or warn of private ones", "upgrade it"))
        description = self._describe(files, "sent.json")
        self._checked_files, names = len(files), sorted(description["names"])
        if names != self._announced_names or len(files) >= 2 * self._announced_files:
            total = "" if self._announced_names is None else "a total of "
            phrase = description.get("phrase", description["summary"])  # An older gridctl has no phrase.
            self._progress.note(info(f"sending the calls' code and values, and {total}{phrase}"))
            self._announced_names, self._announced_files = names, len(files)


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
