"""Finds the files and variables that calls have here, but will lack on the PCs."""

import os
import posixpath
import re
import threading
import weakref
from collections.abc import Callable, Collection, Hashable, Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from ._calls import Call, Function
from ._errors import GridError, RiskError
from ._files import OUTSIDE_FOLDER, Attachment, Place, files_in
from ._notice import evidence, notice_of
from ._risks import Evidence, Lack, Risks, evidence_of
from ._scripts import Script
from ._server import Event, Server

# Code that joins or splits paths at a backslash, as ast.unparse writes it.
_JOIN_OR_SPLIT = re.compile(r"(split|partition|find|index)\('\\\\'|\+ '\\\\'|'\\\\'\.join|'\{\}\\\\\{\}'")


@dataclass(eq=False)
class _Work:
    """What the calls of one version of a function get and run."""

    place: Place
    shared: set[str] = field(default_factory=set)
    per_call: set[str] = field(default_factory=set)
    scripts: set[Script] = field(default_factory=set)
    texts: set[str] = field(default_factory=set)  # that may have the absolute path of the job's folder
    absolute_path: str = ""  # at which the calls need that folder
    offered: tuple[str, ...] = ()  # the files that send_folder=True would add
    is_checked: bool = False  # The next two fields are up to date.
    lacks: list[Evidence] = field(default_factory=list)
    mentioned: list[dict[str, str]] = field(default_factory=list)  # unsent files that the calls may only write, in gridctl's form
    # Only the scheduler's thread uses the field below.
    outputs: set[str] = field(default_factory=set)  # the mentioned names that a unit has returned

    def size(self) -> int:
        return len(self.shared) + len(self.per_call) + len(self.scripts) + len(self.texts)


class Review(NamedTuple):
    reported: list[Evidence]  # the evidence in the unit's standard error
    # Returns the evidence about the mentioned files that no unit has returned so far.
    find_unsettled: Callable[[], list[Evidence]] = list


class Unsent:
    """Gathers submissions, so that those which share a job need one search. Any thread may call add and check."""

    def __init__(self, server: Server, risks: Risks, variables: list[str], leaves_windows: bool) -> None:
        self._server, self._risks, self._variables, self._leaves_windows = server, risks, variables, leaves_windows
        self._lock, self._searching = threading.Lock(), threading.Lock()
        self._work: dict[Hashable, _Work] = {}  # by folder, function and the versions of its scripts
        self._work_of: weakref.WeakKeyDictionary[Function, _Work] = weakref.WeakKeyDictionary()

    def add(self, function: Function, calls: list[Call], scripts: Collection[Script], offered: tuple[str, ...], texts: list[str]) -> None:
        own = {attachment for call in calls for attachment in call.arguments.attachments}
        key = (place := Place(function.folder, function.start)), function.name, frozenset(script.version for script in scripts)
        with self._lock:
            work = self._work_of[function] = self._work[key] = self._work.get(key) or _Work(place)
            before, work.offered = work.size(), offered
            work.shared.update(file_names([*function.attachments, *(attachment for attachment in own if not attachment.key)]))
            work.per_call.update(file_names(attachment for attachment in own if attachment.key))
            work.scripts.update(scripts)
            work.texts.update(texts)
            work.is_checked &= work.size() == before

    def files_arrived(self, names: list[str]) -> None:
        """Check again the functions that mention one of these files, because at home their later calls would find it."""
        if words := {posixpath.basename(name) for name in names}:
            with self._lock:
                for work in self._work.values():
                    work.is_checked &= not any(words & script.words for script in work.scripts)

    def check(self, functions: Iterable[Function]) -> dict[Function, RiskError]:
        """Return the error of each function whose code needs something that is not sent."""
        work_of = {function: self._work_of[function] for function in functions}
        with self._searching:
            errors = {work: self._risks.judge(work.lacks if work.is_checked else self._search(work)) for work in set(work_of.values())}
        return {function: error for function, work in work_of.items() if (error := errors[work])}

    def absolute_path(self, functions: Iterable[Function]) -> str:
        """Return the path at which some checked functions need their folder, or ""."""
        paths = {self._work_of[function].absolute_path for function in functions} - {""}
        if len(paths) > 1:
            raise GridError(f"the calls use the absolute paths of several folders: {', '.join(sorted(paths))}\nhint: use an executor for each")
        return max(paths, default="")

    def forget(self, function: Function) -> None:
        """Judge later calls of a function without its earlier ones, because the user may have repaired those."""
        with self._lock:
            self._work = {key: work for key, work in self._work.items() if work is not self._work_of[function]}

    def review(self, calls: list[Call], written: Path, stderr: str, outcomes: list[bytes]) -> Review:
        """Return what is known of the files that a unit lacked.

        written is the folder with the unit's returned files, which are not delivered yet. A unit that has failed has no outcomes.
        """
        function, work = calls[0].function, self._work_of[calls[0].function]
        mentioned = [missing for missing in work.mentioned if outcomes and missing["name"] not in work.outputs]
        if not mentioned and not stderr:
            return Review([])
        try:
            names = [path.relative_to(written).as_posix() for path in written.rglob("*") if path.is_file()]
            answer = self._server.ask_about("review", work.place.described() | {
                "written": names, "mentioned": mentioned, "stderr": stderr, "absolute_path": work.absolute_path})
        except (OSError, GridError) as error:
            return Review([evidence("unknown", f"cannot check which files the calls lacked: {error}")])
        work.outputs.update({missing["name"] for missing in mentioned} - {missing["name"] for missing in answer.get("mentioned", ())})
        if reported := answer.get("reported", ()):
            sent = file_names(file for call in calls for file in (*call.function.attachments, *call.arguments.attachments))
            had = {path for name in (*names, *function.folder_names, *sent) for path in (Path(name), *Path(name).parents)}
            had.update(map(Path, function.references.sources))  # A warning or traceback starts with the path of the script.
            reported = [missing for missing in reported if Path(missing["name"]) not in had]
        if not any(data.startswith(b"R") for data in outcomes):  # A call that raised may not have reached its files.
            mentioned = []
        return Review(evidence_of(map(_lack_of, reported), work.offered),
                      lambda: evidence_of((_lack_of(m) for m in mentioned if m["name"] not in work.outputs), work.offered))

    def _search(self, work: _Work) -> list[Evidence]:
        with self._lock:
            size, scripts, shared, per_call = work.size(), sorted(work.scripts), list(work.shared), list(work.per_call)
            texts = list(work.texts)
        answer = self._server.ask_about("unsent", work.place.described() | {
            "values": texts, "shared": shared, "per_unit": per_call, "variables": [*self._variables, "TZ"],
            "scripts": [{"name": script.name, "text": script.text} for script in scripts],
            "set": [name for name, value in os.environ.items() if value], "leaves_windows": self._leaves_windows,
        })
        found, notices, work.absolute_path = answer["missing"], list(map(notice_of, answer.get("notices", ()))), answer.get("absolute_path", "")
        self._risks.notify(*(notice._replace(topic=notice.text) for notice in notices if not notice.name))
        lacks = [_lack_of(missing) for missing in found if "may_be_output" not in missing]
        if self._leaves_windows and any(not name.endswith(".py") for name in shared + per_call):
            lacks += [Lack("the backslash as a separator", f"in {script.name}", "spelling", "may-differ")
                      for script in scripts if _JOIN_OR_SPLIT.search(script.text)]
        work.lacks = [*evidence_of(lacks, work.offered), *(notice for notice in notices if notice.name)]
        work.mentioned = [m for m in found if "may_be_output" in m]
        with self._lock:
            work.is_checked = work.size() == size
        return work.lacks


def file_names(attachments: Iterable[Attachment]) -> Iterable[str]:
    names = (posixpath.normpath(file.name.replace(os.sep, "/")) for file in files_in(attachments) if file.name)
    return (name for name in names if not name.startswith(OUTSIDE_FOLDER + "/"))


def _lack_of(missing: Event) -> Lack:
    return Lack(**{field: missing[field] for field in Lack._fields if field in missing})
