"""Writes a job's folder, and reads the folders of its results. A PC may have written anything into those."""

import contextlib
import functools
import json
import os
import pickle
import re
import shutil
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path

from ._bytecode import RUNNER_PACKAGE, write_runner
from ._calls import Function
from ._chunks import Unit
from ._environment import Environment, write_job_file
from ._files import Attachment, files_in
from ._runner import CALLS, CHANGED_FILES, CHANGES, IN_PLACE, PACKAGES, PRINTED, PRINTED_RECORD, PRINTING, RECORD, REPORT, RESULTS
from ._runner_files import KEY_SUFFIX, FileList
from ._server import delete_scratch_file

# No call can take longer than this, including the time that it is frozen.
MAX_SECONDS = 30 * 86400
# The files of a job that hold the user's data. Sent has checked those under their own names, so gridctl must not judge them again.
CHECKED_FILES = ["wheels/*.whl", PACKAGES + "/*.zip", "*" + KEY_SUFFIX, CALLS]


def write_job(folder: Path, units: list[Unit], keys: dict[str, object], environment: Environment, trusted: bool,
              in_place: bool = False) -> tuple[Path, list[str]]:
    """Return the path of job.yaml, and the folders into which the job's links lead. in_place is for a job with an absolute path."""
    needs = [_attachments(unit) for unit in units]
    users = Counter(attachment.key for attachments in needs for attachment in attachments)
    links = {folder / name: path for name, path in environment.files.items()}
    # Equal lists of files become one object, which pickle writes once.
    shared = functools.cache(lambda items: dict(items))
    names_of = functools.cache(lambda attachments: shared(tuple(_names(attachments).items())))
    list_of = functools.cache(lambda function: names_of(tuple(part for a in function.attachments for part in (*a.members, a))))
    members_of = functools.cache(lambda attachment: names_of(attachment.members))
    for number, (unit, attachments) in enumerate(zip(units, needs)):
        own = folder / "units" / f"{number:05}"
        own.mkdir(parents=True)
        calls = [
            ((c.function.stored.key, c.function.state.key), c.arguments.data, c.function.own_modules,
             (list_of(c.function), _names(c.arguments.attachments), *(members_of(a) for a in c.arguments.attachments if a.members)),
             c.function.seeds, c.index, c.function.stdout.format)
            for c in unit.calls
        ]
        import_folders = sorted({name for call in unit.calls for name in call.function.import_folders})
        (own / CALLS).write_bytes(pickle.dumps((unit.time_limit, trusted, calls, unit.calls[0].function.start, import_folders), protocol=5))
        links.update(((own if users[a.key] == 1 else folder / "shared") / (a.key + KEY_SUFFIX), a.path) for a in attachments)
    write_runner(folder)
    for target, path in links.items():
        _link(path, target, is_ours=path.is_relative_to(folder.parent))
    keys = environment.settings | keys | {
        "command": ["python", "-m", RUNNER_PACKAGE + "._runner", "${folder}", *[IN_PLACE] * in_place],
        "units": {"folders": "units/*"},
        "inputs": [name for name in (RUNNER_PACKAGE, PACKAGES, "shared") if (folder / name).exists()],
        "outputs": [RESULTS, CHANGES],
        "max_failures": "unlimited",  # Each call has its own outcome.
    }
    return write_job_file(folder, keys), _outermost({path.parent for path in links.values()})


def _attachments(unit: Unit) -> list[Attachment]:
    functions: set[Function] = {call.function for call in unit.calls}
    lists = [function.attachments for function in functions] + [call.arguments.attachments for call in unit.calls]
    return list({file.key: file for file in files_in(attachment for attachments in lists for attachment in attachments)}.values())


def _names(attachments: Iterable[Attachment]) -> FileList:
    return {attachment.name: (attachment.key, attachment.is_executable) for attachment in attachments if attachment.name}


def _link(path: Path, target: Path, is_ours: bool) -> None:
    target.parent.mkdir(exist_ok=True)
    with contextlib.suppress(OSError):  # The file system has no links.
        if is_ours:
            return os.link(path, target)
        if os.name == "posix":  # Windows allows symbolic links only in Developer Mode.
            return os.symlink(path, target)
    shutil.copyfile(path, target)


def _outermost(folders: set[Path]) -> list[str]:
    """Return few folders that contain all the given ones, because a request has a size limit."""
    by_drive: dict[str, list[Path]] = {}
    for folder in folders:
        by_drive.setdefault(folder.anchor, []).append(folder)
    return [os.path.commonpath(paths) for paths in by_drive.values()]


@dataclass
class UnitResults:
    durations: list[float]
    outcomes: list[bytes]  # of the unit's first calls; at least one
    printed: list[bytes]  # the captured standard output of the same calls


def read_results(folder: Path, calls: int) -> UnitResults | None:
    """Read and delete a unit's results. Return None if it has none, and raise ValueError if they are malformed."""
    path = folder / "out" / RESULTS
    if not path.is_file():
        return None
    results, remaining = UnitResults([], [], []), path.stat().st_size
    with path.open("rb") as file:
        while remaining >= RECORD.size and len(results.outcomes) < calls:
            seconds, size = RECORD.unpack(file.read(RECORD.size))
            if (remaining := remaining - RECORD.size - size) < 0 or not 0 <= seconds <= MAX_SECONDS:
                raise ValueError("a record has an impossible size or duration")
            results.durations.append(seconds)
            results.outcomes.append(file.read(size))
    delete_scratch_file(path)
    if remaining or not results.outcomes:
        raise ValueError("the number of records is wrong")
    results.printed = _read_printed(folder / "out" / PRINTED, len(results.outcomes))
    return results


def _read_printed(path: Path, calls: int) -> list[bytes]:
    printed = [b""] * calls
    if not path.is_file():  # An earlier release has submitted the job.
        return printed
    remaining = path.stat().st_size
    with path.open("rb") as file:
        while remaining >= PRINTED_RECORD.size:
            position, size = PRINTED_RECORD.unpack(file.read(PRINTED_RECORD.size))
            if (remaining := remaining - PRINTED_RECORD.size - size) < 0 or position >= calls:
                raise ValueError("a record of standard output has an impossible size or position")
            printed[position] = file.read(size)
    delete_scratch_file(path)
    if remaining:
        raise ValueError("the standard output is incomplete")
    return printed


def read_last_printed(folder: Path) -> bytes:
    """Return the captured standard output of the call that was running when a unit ended."""
    path = folder / "out" / PRINTING
    return path.read_bytes() if path.is_file() else b""


@dataclass
class Changes:
    """The effects of a unit's calls."""

    files: Path  # the folder with their new and changed files; it need not exist
    renamed: dict[str, str]  # the new names of those whose own names this system cannot store
    executable: list[str] = field(default_factory=list)
    omitted: list[str] = field(default_factory=list)
    deleted: list[str] = field(default_factory=list)
    links: list[str] = field(default_factory=list)  # symbolic ones that the calls made
    folders: list[str] = field(default_factory=list)  # empty ones that the calls made
    attributes: dict[str, str] = field(default_factory=dict)  # see Function.attribute_digests


def read_changes(folder: Path) -> Changes:
    """Raise ValueError if the unit's report is malformed. A job of an earlier release has none."""
    path, renames = folder / "out" / REPORT, folder / "renamed.json"  # gridctl writes the second.
    names = json.loads(renames.read_bytes()) if renames.is_file() else {}
    renamed = {old.removeprefix(CHANGED_FILES + "/"): new.removeprefix(CHANGED_FILES + "/") for old, new in names.items()}
    try:
        report = json.loads(path.read_bytes()) if path.is_file() else {}
        changes = Changes(folder / "out" / CHANGED_FILES, renamed, **report)
    except (TypeError, RecursionError) as error:
        raise ValueError("the report has the wrong fields") from error
    lists = (changes.executable, changes.omitted, changes.deleted, changes.links, changes.folders)
    if type(changes.attributes) is not dict or not all(type(names) is list and {str}.issuperset(map(type, names)) for names in lists):
        raise ValueError("the report has the wrong fields")
    return changes


def read_position(folder: Path, calls: int) -> int | None:
    """Return the position of the call that was running when a unit ended, or None if none had started."""
    last = read_output(folder / "stdout").rstrip().rpartition("\n")[2]
    return int(last) if last.isdecimal() and len(last) < 10 and int(last) < calls else None


def read_output(path: Path) -> str:
    """Leave out the agent's line about the job's own files, which a runner with IN_PLACE has deleted."""
    return re.sub(r"(?m)^\[idlegrid effects: .*\n?", "", path.read_bytes().decode(errors="replace")) if path.is_file() else ""
