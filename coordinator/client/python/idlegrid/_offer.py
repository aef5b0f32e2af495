"""Asks gridctl which other files of the current folder go with the calls. gridctl also asks the user, and remembers the answer."""

import contextlib
import json
import os
import stat
import sys
import threading
from collections.abc import Hashable, Iterable, Iterator, Set
from pathlib import Path
from typing import NamedTuple

from ._errors import GridError
from ._files import Attachment, ValueStore, folder_named, is_settled
from ._notice import Notify, evidence, notice_of
from ._progress import Progress, open_keyboard
from ._scripts import Script
from ._sent import Destination
from ._server import Event, Server

# The number of recent answers that are remembered.
MAX_ANSWERS = 100

# The folders, functions and destinations about which this process has asked. Later files are mostly the outputs of its own calls.
_asked: set[tuple[Hashable, Destination]] = set()

Stamps = list[tuple[int, int] | None]


class OtherFiles(NamedTuple):
    attachments: tuple[Attachment, ...] = ()  # files and folders
    unsent: tuple[str, ...] = ()  # the files that send_folder=True would add
    is_sent: bool = False  # The user wants the folder, although it may have no other file.
    is_whole: bool = False  # The calls have all that a trial run could find missing.


class _Answer(NamedTuple):
    event: Event
    stamps: Stamps | None  # of the listed folders and the sent files; None if the answer is final
    is_settled: bool = True  # The stamps were old when the answer came.


class Offer:
    """Caches gridctl's answers until the folder changes, because a loop may submit thousands of calls. Any thread may call select."""

    def __init__(self, server: Server, progress: Progress, notify: Notify, values: ValueStore, setting: bool | None,
                 destination: Destination) -> None:
        self._notify = notify
        self._server, self._progress, self._values, self._setting, self._destination = server, progress, values, setting, destination
        self._lock = threading.Lock()
        self._answers: dict[Hashable, _Answer] = {}
        self._latest: dict[object, _Answer] = {}  # by the current folder; see _update
        self._per_call: dict[Hashable, set[str]] = {}  # the files in the arguments of each function's single calls so far

    def select(self, name: str, scripts: Iterable[Script], shared: Set[str], per_call: list[frozenset[str]], folders: Iterable[str]) -> OtherFiles:
        """Return the other files for some calls of a function. per_call has the files of each call, and folders those that all get anyway."""
        function = (current := os.getcwd(), name, own_code := frozenset(script.version for script in scripts if script.version))
        is_map = len(per_call) > 1  # Single calls of a function may come from a loop, and then count together.
        key = (function, frozenset(shared), folders := tuple(folders), frozenset(per_call) if is_map else None)
        with self._lock:
            passed: set[str] = set() if is_map else self._per_call.setdefault(function, set())
            passed.update(*per_call)
            known = self._answers.get(key)
            if known is None or known.stamps is not None and not self._is_current(known):
                if len(self._answers) >= MAX_ANSWERS:
                    self._answers.clear()
                known = self._answers[key] = self._update(known, function, {
                    "dir": current, "shared": list(shared), "folders": folders, "script": _main_script() if own_code else "",
                }, passed)
            is_whole = known.event.get("whole", False) and all(len(files) == len(passed) for files in per_call)
        event = known.event
        return OtherFiles((*map(folder_named, event.get("folders", ())), *self._attach(event.get("files", ()))),
                          tuple(event.get("unsent", ())), self._sends_files(event), is_whole)

    def _sends_files(self, event: Event) -> bool:
        return bool(self._setting or event.get("files"))

    def _is_current(self, answer: _Answer) -> bool:
        """A folder may change again without a new time stamp. That is worth another search only if its files are sent."""
        return (answer.is_settled or not self._sends_files(answer.event)) and answer.stamps == _stamps(answer.event)

    def _update(self, earlier: _Answer | None, function: Hashable, description: dict[str, object], per_call: Set[str]) -> _Answer:
        if earlier and not self._sends_files(earlier.event):
            return _Answer(earlier.event | {"whole": False}, None)
        try:
            event = self._ask(function, description | {"per_unit": list(per_call)})
        except GridError as error:
            # The calls may have filled the folder. Its earlier files can still go, unless one has changed since gridctl checked it.
            latest = self._latest.get(description["dir"])
            if latest is None or error.kind != "invalid" or latest.stamps != _stamps(latest.event):
                raise
            self._notify(evidence("unknown", f"later calls get only those files of the folder that went with earlier ones: {error}"))
            return latest
        only_files = event | {"whole": False, "listed": []}
        self._latest[description["dir"]] = _Answer(only_files, _stamps(only_files))
        for notice in map(notice_of, event.get("notices", ())):
            self._progress.note(notice._replace(topic=notice.text.partition(":")[0]))  # Its list of files may keep growing.
        stamps = _stamps(event)
        return _Answer(event, stamps, all(stamp is not None and is_settled(*stamp) for stamp in stamps))

    def _ask(self, function: Hashable, description: dict[str, object]) -> Event:
        path, question = self._server.scratch / "offer.json", (function, self._destination)
        description |= {"own": [_main_script(), *_output_files()], "group": self._destination.group, "send_folder": self._setting}
        path.write_text(json.dumps(description), encoding="ascii")
        event = self._server.ask("offer", path=str(path))
        if not event.get("needs_answer") or self._destination.local or question in _asked:
            return event
        with open_keyboard() as keyboard:
            if keyboard is None:
                return event
        with self._progress.paused(leaves_line_open=False):
            self._server.ask_user(path)
        _asked.add(question)
        return self._server.ask("offer", path=str(path))

    def _attach(self, names: Iterable[str]) -> Iterator[Attachment]:
        for name in names:
            with contextlib.suppress(FileNotFoundError):  # The calls would not find it here either.
                yield self._values.put_file(Path(name).resolve(), name)


def _stamps(event: Event) -> Stamps:
    return [_stamp_of(name) for name in (*event.get("listed", ()), *event.get("files", ()))]


def _stamp_of(name: str) -> tuple[int, int] | None:
    try:
        status = os.stat(name)
    except OSError:  # The next search judges it.
        return None
    return status.st_mtime_ns, status.st_ctime_ns


def _main_script() -> str:
    """Return the path of the script that submits the calls. It is not sent, because the calls have the functions that they need."""
    path: str | None = getattr(sys.modules.get("__main__"), "__file__", None)
    return os.path.realpath(path) if path else "<interactive>"


def _output_files() -> Iterator[str]:
    """Yield the files that get this process's output. Without /proc, only those in the current folder are found."""
    for descriptor in (1, 2):
        with contextlib.suppress(OSError):  # The stream is closed, or the folder cannot be listed.
            if not stat.S_ISREG((status := os.fstat(descriptor)).st_mode):
                continue
            if os.path.exists(link := f"/proc/self/fd/{descriptor}"):
                yield os.readlink(link)
            else:
                yield from (os.path.abspath(name) for name in os.listdir() if os.path.isfile(name) and os.path.samestat(status, os.stat(name)))
