"""Says which files and variables leave this computer. gridctl chooses the words, as it does for its own jobs."""

import json
import os
import posixpath
import threading
from collections.abc import Callable, Iterable
from typing import TypedDict

from ._files import OUTSIDE_FOLDER, Attachment, PathLike
from ._server import Server


class _File(TypedDict):
    path: str
    bytes: int
    reason: str
    named: bool


class Sent:
    """Gathers the files of an executor's calls. Any thread may add files, and one thread reports them."""

    def __init__(self, server: Server, notify: Callable[[str], None], variables: list[str], group: str | None,
                 inputs: Iterable[PathLike]) -> None:
        self._server, self._notify, self._variables, self._group = server, notify, variables, group
        self._named = {os.path.abspath(path) for path in inputs}
        self._lock = threading.Lock()  # guards _files
        self._files: dict[tuple[str, str], _File] = {}  # by current folder and name on the PCs
        self._checked_files: int | None = None
        self._announced_files = 0
        self._announced_names: list[str] | None = None

    def add(self, attachments: Iterable[Attachment], reason: str) -> None:
        folder = os.getcwd()
        for attachment in dict.fromkeys(attachments):
            if attachment.key and attachment.name:
                self.add_file(attachment.name, attachment.size, reason, folder)
            for member in attachment.members:
                if member.key:
                    relation = "a companion of" if attachment.key else "in the folder"
                    self.add_file(member.name, member.size, f"{relation} {_shown_name(attachment.name)}", folder)

    def add_file(self, name: str, size: int, reason: str, folder: str = "") -> None:
        with self._lock:
            if (folder, name) not in self._files:
                self._files[folder, name] = _File(path=_shown_name(name), bytes=size, reason=reason, named=os.path.abspath(name) in self._named)

    def report(self) -> None:
        """Describe all files so far, before a job is uploaded.

        A loop may submit one file at a time, so the summary is repeated only if it has new names or twice as many files.
        """
        with self._lock:
            if self._checked_files == len(self._files):
                return
            files = list(reversed(self._files.values()))  # A warning lists only the first ones, which must include the new ones.
        if not self._server.supports("describe"):
            return self._notify("warning: this gridctl cannot say which files are sent, or warn of private ones; upgrade it")
        path = self._server.scratch / "sent.json"
        path.write_text(json.dumps({"files": files, "variables": self._variables, "group": self._group}), encoding="ascii")
        description = self._server.ask("describe", path=str(path))
        self._checked_files, names = len(files), sorted(description["names"])
        if description["warning"]:
            self._notify(f"warning: {description['warning']}\nhint: to keep such a file here, move it or do not pass it or its folder; "
                         "to send it without this warning, name it in inputs=")
        if names != self._announced_names or len(files) >= 2 * self._announced_files:
            total = "" if self._announced_names is None else "a total of "
            self._notify(f"sending the calls' code and values, and {total}{description['summary']}")
            self._announced_names, self._announced_files = names, len(files)


def _shown_name(name: str) -> str:
    """Return a normalized name, without the generated folder of a file from outside the current one."""
    name = posixpath.normpath(name.replace(os.sep, "/"))
    return name.split("/", 2)[-1] if name.startswith(OUTSIDE_FOLDER + "/") else name
