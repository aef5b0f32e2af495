"""Brings back what calls have left on the PCs: their files, and results that are refused. A PC may have forged any of it."""

import filecmp
import functools
import os
import re
import secrets
import shutil
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from ._calls import Function
from ._decode_objects import quote
from ._files import OUTSIDE_FOLDER, Attachment
from ._flush import flush
from ._jobfolder import Changes
from ._named import NamedMap
from ._notice import Notice, evidence
from ._progress import Progress, listing, open_keyboard
from ._server import Event, Server
from ._windows import when_unlocked

# Python, its libraries or Windows may load or run such files without being asked to. gridctl always withholds environments and settings.
_CODE = re.compile(
    r"\.(py[cwdoz]?|pth|so(\.\d+)*|dylib|dll|egg|egg-link|ipy|pkl|pickle|joblib|pt|ckpt|exe|com|bat|cmd|vb[se]|ws[fh]|lnk)$"
    r"|(^|/)(gridctl|micromamba)$", re.IGNORECASE)
# The suffixes of a database's log and its index. A database with the log of another version is damaged.
_LOG_SUFFIX = re.compile(r"(-wal|\.wal|-journal|-shm)$")

# The number of delivered files that gridctl remembers. It also keeps a request within its size limit.
MAX_UPDATED = 1000

# Returns the file that a unit got under a name, if any.
FindInput = Callable[[str], Attachment | None]


class Returned:
    """Delivers the files of an executor's units. Only the scheduler's thread uses it."""

    def __init__(self, server: Server, progress: Progress, trusted: bool, replace: bool) -> None:
        self._server, self._progress, self._trusted, self._replace = server, progress, trusted, replace
        self._may_ask = not replace
        self._delivered_at: dict[str, float] = {}  # on the monotonic clock
        self._kept = Path(".idlegrid", "_kept", f"{time.strftime('%Y%m%d-%H%M%S')}-{secrets.token_hex(2)}")
        self._count = 0

    def keep_result(self, project: Path, name: str, pickled: bytes) -> Path:
        """Save the pickle of a refused result."""
        self._count += 1
        path = project / self._kept / f"{self._count}-{name}.pickle"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(pickled)
        flush(self._server, project, path)
        return path

    def keep(self, changes: Changes, project: Path) -> str:
        """Put all files of a unit aside instead of delivering them. Return their folder, or "" if there are none."""
        self._count += 1
        self._withhold(changes.files, project, dict.fromkeys(names := _names_in(changes), ""), flush_now=False)
        return str(self._kept / str(self._count)) if names else ""

    def deliver(self, changes: Changes, function: Function, named: NamedMap | None, find_input: FindInput) -> tuple[list[str], list[Notice]]:
        """Copy a unit's files into the project's folder. Return their names, and the evidence that the folder is not as after a run here.

        function is that of the unit's first call.
        """
        project, submitted = function.folder, function.submitted
        self._count += 1
        names = _names_in(changes)
        for name in names.intersection(changes.executable):
            (changes.files / name).chmod(0o755)
        refused = {name: reason for name in names if (reason := self._refusal(changes.files / name, project, name, submitted, find_input))}
        refused |= _rest_of_databases(names, refused)
        flush_now = named is not None  # A saved call never runs again, even if a power cut has lost its files.
        found = self._withhold(changes.files, project, refused, flush_now)
        if not (names := names - refused.keys()):
            return [], found
        if named:
            named.record_written({name: (project / name, changes.files / name) for name in names})
        had = [name for name in sorted(names) if find_input(name)][:MAX_UPDATED]  # _refusal has withheld those that have changed here.
        collect = functools.partial(self._server.ask, "collect", path=str(changes.files), into=str(project), trusted=self._trusted, now=flush_now,
                                    scope=function.scope, start=function.start, had=had)
        answer = collect(replace=self._replace)
        if self._agrees_to_replace([file["path"] for file in answer["withheld"] if file["replaceable"]]):
            answer = answer | collect(replace=True)
        refused = {file["path"]: file["reason"] + _remedy_for(file, find_input) for file in answer["withheld"]}
        found += self._withhold(changes.files, project, refused, flush_now)
        if backups := answer.get("backups"):
            found.append(evidence("harmless", f"the old versions of replaced files are kept for a week in {backups}"))
        # gridctl skips a database that was only opened.
        delivered = sorted(name for name in names - refused.keys() if _is_equal(changes.files / name, project / name))
        for name in delivered:
            if self._is_contested(project / name, submitted) and (project / name).stat().st_size:
                found.append(evidence(f"repeated:{name}", f"calls in several units wrote the same contents to {quote(name)}, and one copy counts",
                                      "if they append to it, return the data instead; otherwise, write it outside the calls"))
            self._delivered_at[_key_of(project / name)] = time.monotonic()
        return delivered, found

    def _agrees_to_replace(self, clashes: list[str]) -> bool:
        """Ask on a terminal, once for each executor."""
        if not clashes or not self._may_ask:
            return False
        self._may_ask = False
        with open_keyboard() as keyboard:
            question = f"calls would overwrite other contents in {_listed(clashes)}\ncontinue with replace_files=True?"
            self._replace = keyboard is not None and self._progress.ask(question, keyboard)
        return self._replace

    def _refusal(self, source: Path, project: Path, name: str, submitted: float, find_input: FindInput) -> str:
        """Apply the rules that gridctl cannot know, because they concern Python or other units."""
        target = project / name
        if name.startswith(OUTSIDE_FOLDER + "/"):
            return "files outside the current folder are never written"
        if not self._trusted and (_CODE.search(name) or _is_among_programs(source, target, project)):
            return "it could run code from the PC on this computer; trust_results=True allows that"
        if not target.is_file() or name.endswith("-shm") or _is_equal(source, target):  # SQLite rebuilds its -shm file.
            return ""
        if self._is_contested(target, submitted):
            return "another call wrote different contents; give each call a file of its own"
        if (sent := find_input(name)) and sent.differs_from(target):
            return "it has changed here since the call was submitted"
        return ""

    def _is_contested(self, path: Path, submitted: float) -> bool:
        """Report whether another unit has delivered a file since a call was submitted."""
        return self._delivered_at.get(_key_of(path), submitted) > submitted and path.is_file()

    def _withhold(self, files: Path, project: Path, reasons: dict[str, str], flush_now: bool) -> list[Notice]:
        folder, found = self._kept / str(self._count), []
        for name, reason in sorted(reasons.items()):
            similar = f"*{Path(name).suffix}" if Path(name).suffix else name  # Other units may write other files of this kind.
            found.append(evidence(f"kept:{similar}", f"calls wrote {quote(name)}, which is kept in {folder} instead: {reason}"))
            # Programs would read their settings from hidden names, such as .git, in this folder too.
            kept = project / folder / re.sub(r"(?i)(^|/)(\.|(?=HEAD$))", r"\1_", name)
            kept.parent.mkdir(parents=True, exist_ok=True)
            (files / name).chmod((files / name).stat().st_mode & 0o666)
            when_unlocked(functools.partial(shutil.move, files / name, kept))
        if reasons:
            flush(self._server, project, project / folder, flush_now)
        return found


def unreturned(changes: Changes, project: Path) -> Iterator[Notice]:
    """Yield the evidence of the effects that a unit cannot return."""
    if changes.deleted:
        yield evidence("harmless", f"calls deleted {_listed(changes.deleted)}, but your own files remain")
    if changes.omitted:
        yield evidence("lost:files", f"calls wrote {_listed(changes.omitted)}, which cannot be returned",
                       "a unit returns up to 16,000 files and 1,000 MiB, without backslashes in their names")
    if changes.renamed:
        yield evidence("harmless", f"calls wrote {_listed(list(changes.renamed))}, which this system can store only as "
                       f"{_listed(list(changes.renamed.values()))}")
    if changes.links and (lost := sorted(set(changes.links) - _names_in(changes))):  # A link to a file returns as a copy.
        yield evidence("lost:files", f"calls made {_listed(lost)} as symbolic links, which cannot be returned", "make links outside the calls")
    if folders := [name for name in changes.folders if not os.path.isdir(project / name.lstrip("/\\"))]:
        yield evidence("harmless", f"calls made the empty folders {_listed(folders)}, which are not returned")


def _names_in(changes: Changes) -> set[str]:
    return {path.relative_to(changes.files).as_posix() for path in changes.files.rglob("*") if path.is_file()}


def _remedy_for(withheld: Event, find_input: FindInput) -> str:
    if not withheld["replaceable"]:
        return ""
    return "; replace_files=True overwrites it" + ", but if calls read or append to it, also add it to inputs=" * (not find_input(withheld["path"]))


def _rest_of_databases(names: set[str], refused: dict[str, str]) -> dict[str, str]:
    """Return the other files of each database that has a refused file, with the reason to withhold them."""
    databases = {_LOG_SUFFIX.sub("", name) for name in refused}
    reason = "a database and its log are delivered only together"
    return {name: reason for name in names - refused.keys() if _LOG_SUFFIX.sub("", name) in databases}


def _is_among_programs(source: Path, path: Path, project: Path) -> bool:
    """Report whether path is in a Python installation inside the project, or where programs or imported archives are found.

    The project's root also receives data. If it is on PATH, only an executable source or a replaced executable counts there.
    """
    real, root = Path(os.path.realpath(path)), project.resolve()
    prefixes = {Path(prefix).resolve() for prefix in (sys.prefix, sys.base_prefix)}
    program_folders = {Path(os.path.realpath(base / folder)) for folder in os.get_exec_path() for base in (root, Path())}
    if not any(file.is_file() and file.stat().st_mode & 0o111 for file in (source, path)):
        program_folders.discard(root)
    return (any(real.is_relative_to(prefix) and not root.is_relative_to(prefix) for prefix in prefixes)
            or real.parent in program_folders or real in [Path(os.path.abspath(entry)) for entry in sys.path])


def _is_equal(source: Path, target: Path) -> bool:
    return target.is_file() and filecmp.cmp(source, target, shallow=False)


def _key_of(path: Path) -> str:
    return str(path) if sys.platform == "linux" else str(path).casefold()


def _listed(names: list[str]) -> str:
    return listing(list(map(quote, names)))
