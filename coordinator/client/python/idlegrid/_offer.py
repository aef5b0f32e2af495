"""Asks gridctl which other files of the current folder go with the calls. gridctl also asks the user, and remembers the answer."""

import contextlib
import inspect
import json
import os
import stat
import sys
import threading
from collections.abc import Hashable, Iterable, Iterator, Set
from typing import NamedTuple

from ._errors import GridError
from ._files import Attachment, Place, ValueStore, folder_named, is_settled
from ._notice import Notify, evidence, notice_of
from ._progress import Progress, open_keyboard
from ._scripts import Script
from ._sent import Destination
from ._server import Event, Server

# The number of recent answers that are remembered.
MAX_ANSWERS = 100

# The scope of the yes that has covered a folder in this process. That yes then also covers later files, unless the folder has had calls for
# several destinations. A new file may then be a result that only one of them may see.
_agreed: dict[str, str] = {}
_destinations: dict[str, set[Destination]] = {}
_asking = threading.Lock()  # One question at a time reads the keyboard.

Stamps = list[tuple[int, int] | None]


class OtherFiles(NamedTuple):
    attachments: tuple[Attachment, ...] = ()  # files and folders
    unsent: tuple[str, ...] = ()  # the files that send_folder=True would add
    is_sent: bool = False  # The user wants the folder, although it may have no other file.
    of_other_calls: tuple[Attachment, ...] = ()  # the files in the arguments, if every call gets them all
    scope: str = ""  # under which gridctl records the calls' outputs


class _Answer(NamedTuple):
    event: Event
    stamps: Stamps | None  # of the listed folders and the sent files; None if the answer is final
    is_settled: bool = True  # The stamps were old when the answer came. Otherwise the folder may change without new ones.
    per_call: tuple[str, ...] = ()  # of the request

    def is_current(self) -> bool:
        return self.stamps is None or self.is_settled and self.stamps == _stamps(self.event)


class Offer:
    """Caches gridctl's answers until the folder changes, because a loop may submit thousands of calls. Any thread may call select."""

    def __init__(self, server: Server, progress: Progress, notify: Notify, values: ValueStore, setting: bool | None,
                 destination: Destination) -> None:
        self._notify = notify
        self._server, self._progress, self._values, self._setting, self._destination = server, progress, values, setting, destination
        self._lock = threading.Lock()
        self._answers: dict[Hashable, _Answer] = {}
        self._latest: dict[str, _Answer] = {}  # by the job's folder; see _update
        self._per_call: dict[Hashable, set[str]] = {}  # the files in the arguments of each function's single calls so far

    def select(self, place: Place, name: str, scripts: Iterable[Script], shared: Set[str], per_call: list[frozenset[str]]) -> OtherFiles:
        """Return the other files for some calls of a function. per_call has the files of each call.

        Raise GridError if the calls need a decision that the user does not make.
        """
        function = (place, name, own_code := frozenset(script.version for script in scripts if script.version))
        is_map = len(per_call) > 1  # Single calls of a function may come from a loop, and then count together.
        key = (function, frozenset(shared), frozenset(per_call) if is_map else None)
        with self._lock:
            passed: set[str] = set() if is_map else self._per_call.setdefault(function, set())
            passed.update(*per_call)
            known = self._answers.get(key)
            if known is None or not known.is_current():
                if len(self._answers) >= MAX_ANSWERS:
                    self._answers.clear()
                known = self._answers[key] = self._update(str(place.folder), tuple(sorted(passed - shared)), {
                    "start": place.start, "shared": list(shared), "script": _script_name() if own_code else "",
                })
        event = known.event
        return OtherFiles((*map(folder_named, event.get("folders", ())), *self._attach(place, event.get("files", ()))),
                          tuple(event.get("unsent", ())), bool(self._setting or event.get("files")),
                          tuple(self._attach(place, known.per_call if event["shares"] else ())), event["scope"])

    def _update(self, folder: str, per_call: tuple[str, ...], description: dict[str, object]) -> _Answer:
        try:
            event = self._ask(folder, description | {"per_unit": per_call}) | {"dir": folder}
        except GridError as error:
            # The calls may have filled the folder. Its earlier files can still go, unless one has changed since gridctl checked it.
            latest = self._latest.get(folder)
            if latest is None or error.kind != "invalid" or not latest.is_current():
                raise
            self._notify(evidence("unknown", f"later calls get only those files of the folder that went with earlier ones: {error}"))
            return latest
        for notice in map(notice_of, event.get("notices", ())):
            self._progress.note(notice._replace(topic=notice.text.partition(":")[0]))  # Its list of files may keep growing.
        if event["final"]:
            return _Answer(event, None)
        only_files: Event = event | {"listed": []}
        self._latest[folder] = _Answer(only_files, _stamps(only_files))
        stamps = _stamps(event)
        return _Answer(event, stamps, all(stamp is not None and is_settled(*stamp) for stamp in stamps), per_call)

    def _ask(self, folder: str, description: dict[str, object]) -> Event:
        destinations = _destinations.setdefault(folder, set())
        destinations.add(self._destination)
        description |= {
            "dir": folder, "own": [_main_script(), *_output_files()], "group": self._destination.group, "local": self._destination.local,
            "send_folder": self._setting, "default": os.environ.get("GRID_SEND_FOLDER", ""),
            "agreed": _agreed.get(folder, "") if len(destinations) == 1 else "",
        }
        event = self._server.ask_about("offer", description)
        if "undecided" in event:
            with _asking:
                event = self._ask_in_notebook(description) if _is_notebook() else self._ask_on_terminal(description)
        if "undecided" in event:
            refusal = notice_of(event["undecided"])
            raise GridError(str(refusal._replace(level="info", text=f"the calls were not sent, because {refusal.text}")), "denied")
        if event["agreed"]:
            _agreed[folder] = event["scope"]
        return event

    def _ask_on_terminal(self, description: dict[str, object]) -> Event:
        with open_keyboard() as keyboard:
            has_terminal = keyboard is not None
        if has_terminal:
            path = self._server.scratch / "offer.json"
            path.write_text(json.dumps(description), encoding="ascii")
            with self._progress.paused(leaves_line_open=False):
                self._server.ask_user(path)
        return self._server.ask_about("offer", description)

    def _ask_in_notebook(self, description: dict[str, object]) -> Event:
        replies: list[str] = []
        while "question" in (event := self._server.ask_about("offer", description | {"replies": replies})):
            if threading.current_thread() is not threading.main_thread():  # Only that one has the cell's input.
                break
            introduction, _, question = event["question"].rpartition("\n")  # A notebook shows a prompt on one line.
            try:
                with self._progress.paused(leaves_line_open=False):
                    print(introduction, end="\n" if introduction else "", flush=True)
                    replies.append(input(question))
            except (EOFError, NotImplementedError):  # A tool such as nbconvert runs the notebook.
                break
        return event

    def _attach(self, place: Place, names: Iterable[str]) -> Iterator[Attachment]:
        for name in names:
            with contextlib.suppress(FileNotFoundError):  # The calls would not find it here either.
                yield self._values.put_file((place.folder / name).resolve(), name)


def _stamps(event: Event) -> Stamps:
    return [_stamp_of(os.path.join(event["dir"], name)) for name in (*event.get("listed", ()), *event.get("files", ()))]


def _stamp_of(name: str) -> tuple[int, int] | None:
    try:
        status = os.stat(name)
    except OSError:  # The next search judges it.
        return None
    return status.st_mtime_ns, status.st_ctime_ns


def _is_notebook() -> bool:
    """A kernel replaces input while a cell runs. The builtin one would take piped data for the answer."""
    return "ipykernel" in sys.modules and not inspect.isbuiltin(input)


def _script_name() -> str:
    """Return the name under which an answer is remembered. Jupyter and VS Code name each notebook in a variable."""
    in_jupyter = os.environ.get("JPY_SESSION_NAME") if "ipykernel" in sys.modules else None
    return str(getattr(sys.modules.get("__main__"), "__vsc_ipynb_file__", None) or in_jupyter or _main_script())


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
