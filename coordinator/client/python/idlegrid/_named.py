"""The saved state of a named map, in .idlegrid/NAME below the current folder.

map.json identifies the calls. Each file in jobs/ has the name of a job that is not sealed yet, and lists the calls of its units.
Each file in results/ has the results of one unit. Their names have the start of the map's fingerprint, so that a process which still
runs an earlier map of this name cannot add to this one. Several processes may share a map.
Each file in written/ lists files that calls have returned, so that those do not count as changed inputs.
printed/ is like results/, with the calls' standard output. stdout.json has the text format of that output.
others.json lists the files that went with the folder at the start, if that was sent.
"""

import contextlib
import hashlib
import json
import os
import re
import secrets
import shutil
import struct
from collections import defaultdict, deque
from collections.abc import Iterator
from pathlib import Path

from ._errors import GridError
from ._runner_stdout import TextFormat
from ._windows import when_unlocked

FORMAT = 1
RECORD = struct.Struct("<QQ")  # a call's index and the size of its data


class NamedMap:
    def __init__(self, name: str) -> None:
        if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,47}", name) or name.endswith("."):
            raise ValueError(f"the name {name!r} must have up to 48 letters, digits, '.', '-' and '_', and start with a letter or digit")
        self.name = name
        self.folder = Path(".idlegrid", name).absolute()
        self._version = ""  # set by open
        self.lacks_context = False  # set by open: an earlier release started the map, and did not send all that it needs

    def open(self, fingerprint: str, items: list[str], ignore_changes: bool, group: str | None, context: str = "") -> list[int]:
        """Create the map, or check that the saved one has the same calls and group. Return the saved index of each item.

        context is the digest of the inputs that the fingerprints of earlier releases leave out, or empty if there are none.
        """
        path = self.folder / "map.json"
        restart = f"hint: use another name, or start again with idlegrid.forget({self.name!r})"
        for part in ("jobs", "results", "printed"):
            (self.folder / part).mkdir(parents=True, exist_ok=True)
        if not path.exists():
            new = {"format": FORMAT, "fingerprint": fingerprint, "items": items, "group": group, "context": context}
            _write_durably(path, json.dumps(new).encode())
        saved = self._read_json(path)
        if not isinstance(saved, dict) or saved.get("format") != FORMAT:
            raise GridError(f"{path} is not from this version of idlegrid\n{restart}", "unsupported")
        if not isinstance(saved.get("items"), list) or not re.fullmatch("[0-9a-f]{64}", str(saved.get("fingerprint"))):
            raise self._damaged(path)
        # Its running jobs keep their group, and its remaining calls must not reach other PCs. Maps of older versions record no group.
        if saved.get("group", group) != group:
            raise GridError(f"the map {self.name} was started with group={saved['group']!r}, and now has group={group!r}\n"
                            f"{restart}", "exists")
        if (before := len(saved["items"])) != len(items):
            raise GridError(f"the map {self.name} was started with {before} calls, and now has {len(items)}\n{restart}", "exists")
        self.lacks_context = bool(context) and "context" not in saved
        has_changed = saved["fingerprint"] != fingerprint or saved.get("context", context) != context
        if (has_changed or saved.get("mixed")) and not ignore_changes:
            raise GridError(f"the function, arguments, settings or files of the map {self.name} have changed since it was started\n"
                            f"{restart}; ignore_changes=True accepts the earlier results", "exists")
        if has_changed:  # From now on, results may come from either version.
            _write_durably(path, json.dumps(saved | {"mixed": True}).encode())
        self._version = saved["fingerprint"][:8]
        return _match(list(map(str, saved["items"])), items)

    def text_format(self, current: TextFormat) -> TextFormat:
        """Return the format of the map's standard output, which is that of its first run."""
        path = self.folder / "stdout.json"
        if not path.exists():
            _write_durably(path, json.dumps(current).encode())
        saved = self._read_json(path)
        if not isinstance(saved, list) or list(map(type, saved)) != [str] * 3:
            raise self._damaged(path)
        return saved[0], saved[1], saved[2]

    def first_other_files(self, current: list[str] | None) -> set[str]:
        """Return the files that went with the folder when the map started. Call this before open. None means that it is not sent."""
        path = self.folder / "others.json"
        if current is not None and not (self.folder / "map.json").exists():
            self.folder.mkdir(parents=True, exist_ok=True)
            _write_durably(path, json.dumps(current).encode())
        saved = self._read_json(path) if path.exists() else current or []
        if not isinstance(saved, list):
            raise self._damaged(path)
        return set(map(str, saved))

    def new_job(self, units: list[list[int]]) -> str:
        """Return a name for a job. It is saved before the submission, so that no interruption loses the job."""
        job = f"{self.name}-{self._version}{secrets.token_hex(3)}"
        _write_durably(self.folder / "jobs" / job, json.dumps(units).encode())
        return job

    def job_names(self) -> list[str]:
        return [path.name for path in sorted(self.folder.glob(f"jobs/{self.name}-{self._version}*"))]

    def unsealed_jobs(self, calls: int) -> dict[str, list[list[int]]]:
        """Return the units of each job by the job's name. A unit lists the indices of its calls."""
        jobs = {}
        for job in self.job_names():
            with contextlib.suppress(FileNotFoundError):  # Another executor has just ended the job.
                jobs[job] = self._units_of(job, calls)
        return jobs

    def _units_of(self, job: str, calls: int) -> list[list[int]]:
        path = self.folder / "jobs" / job
        units = self._read_json(path)
        if not isinstance(units, list) or not all(isinstance(unit, list) and unit for unit in units):
            raise self._damaged(path)
        if not all(type(index) is int and 0 <= index < calls for unit in units for index in unit):
            raise self._damaged(path)
        return units

    def remove_job(self, job: str) -> None:
        when_unlocked(lambda: (self.folder / "jobs" / job).unlink(missing_ok=True))

    def record_written(self, files: dict[str, tuple[Path, Path]]) -> None:
        """Record returned files before they are delivered. Each name has its path here, and that of the returned version."""
        entries = [[name, digest_of(new), digest_of(old) if old.is_file() else None] for name, (old, new) in files.items()]
        (self.folder / "written").mkdir(exist_ok=True)
        _write_durably(self.folder / "written" / secrets.token_hex(8), json.dumps([e for e in entries if e[1] != e[2]]).encode())

    def originals(self) -> dict[tuple[str, str], str | None]:
        """Map the name and digest of each returned file to the digest of the file that was there before, if any."""
        found = {}
        for path in self.folder.glob("written/[0-9a-f]*"):
            entries = self._read_json(path)
            if not isinstance(entries, list) or not all(isinstance(entry, list) and len(entry) == 3 for entry in entries):
                raise self._damaged(path)
            found.update({(str(name), str(new)): old and str(old) for name, new, old in entries})
        return found

    def save(self, results: dict[int, tuple[bytes, bytes]]) -> list[Path]:
        """Save the encoded result and the standard output of each index. Return the new files."""
        files = {}
        if results:
            name = f"{self._version}-{min(results)}-{len(results)}"
            printed = {index: data for index, (_, data) in results.items()}
            if any(printed.values()):
                files[self.folder / "printed" / name] = printed
            files[self.folder / "results" / name] = {index: data for index, (data, _) in results.items()}
        for path, records in files.items():
            _write_records(path, records)
        return list(files)

    def saved_results(self, calls: int) -> Iterator[tuple[int, bytes, bytes]]:
        """Yield each saved index, result and standard output. The calls whose records are damaged are left out, and so run again."""
        for path in sorted(self.folder.glob(f"results/{self._version}-*"), key=lambda path: (len(path.name), path.name)):
            output = self.folder / "printed" / path.name
            printed = dict(_read_records(output, calls)) if output.exists() else None
            for index, result in _read_records(path, calls):
                if result and (printed is None or index in printed):
                    yield index, result, printed[index] if printed else b""

    def delete(self) -> None:
        if self.folder.exists():  # An executor may still be saving a result, so the folder is moved away first.
            moved = when_unlocked(lambda: self.folder.rename(self.folder.with_name("." + secrets.token_hex(8))))
            when_unlocked(lambda: shutil.rmtree(moved))

    def _read_json(self, path: Path) -> object:
        try:
            return json.loads(path.read_bytes())
        except ValueError:
            raise self._damaged(path) from None

    def _damaged(self, path: Path) -> GridError:
        return GridError(f"{path} is damaged\nhint: delete that file, or use idlegrid.forget({self.name!r})", "corrupt")


def digest_of(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _match(saved: list[str], items: list[str]) -> list[int]:
    """Give each item the index of an equal saved one. Changed items get the remaining indices in order."""
    indices: defaultdict[str, deque[int]] = defaultdict(deque)
    for index, item in enumerate(saved):
        indices[item].append(index)
    found = [indices[item].popleft() if indices[item] else None for item in items]
    unused = iter(sorted(index for remaining in indices.values() for index in remaining))
    return [next(unused) if index is None else index for index in found]


def _write_records(path: Path, records: dict[int, bytes]) -> None:
    _write_durably(path, b"".join(RECORD.pack(index, len(data)) + data for index, data in records.items()))


def _read_records(path: Path, calls: int) -> Iterator[tuple[int, bytes]]:
    """Yield the records up to the first damaged one."""
    remaining = path.stat().st_size
    with path.open("rb") as file:
        while remaining >= RECORD.size:
            index, size = RECORD.unpack(file.read(RECORD.size))
            if (remaining := remaining - RECORD.size - size) < 0 or index >= calls:
                return
            yield index, file.read(size)


def _write_durably(path: Path, data: bytes) -> None:
    temporary = path.with_name("." + secrets.token_hex(8))
    with temporary.open("xb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    when_unlocked(lambda: temporary.replace(path))
